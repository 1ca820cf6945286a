"""A gateway refuses services on which it would lose or hide objects."""

import pytest

from tests.modes.gateways.used_buckets import MARKER, in_each_cloud, printed_command, refusal
from tests.support.commands import run
from tests.support.emulators import faulty_http

pytestmark = pytest.mark.system

ENTRY = "<Contents><Key>{}</Key><Size>0</Size></Contents>"
MULTI_REGION = "arn:aws:s3::123456789012:accesspoint/mfzwi23gnjvgw.mrap"


@pytest.mark.parametrize(
    ("bucket", "reason"),
    [
        ("photos--usw2-az1--x-s3", "directory bucket"),
        ("photos--usw2-az1--xa-s3", "directory bucket"),
        ("mfzwi23gnjvgw.mrap", "Multi-Region Access Point"),
        (MULTI_REGION, "Multi-Region Access Point"),
    ],
)
def test_special_bucket_of_amazon_is_refused_before_any_request(used, bucket, reason):
    with faulty_http.faulty(used.endpoint) as proxy:
        assert reason in refusal(used.gateway(bucket=bucket, endpoint_url=proxy.endpoint))
        option = ("--files", f"s3://{bucket}/folder", "--read-only")
        assert reason in refusal(used.served(*option, endpoint=proxy.endpoint))
        assert proxy.seen == []


@in_each_cloud
def test_two_workers_test_the_order_and_leave_no_objects(used):
    used.served("--workers", "2").start()
    assert used.names() == {MARKER}


@pytest.mark.parametrize("emulator", ["aws(seaweedfs)"], indirect=True)
def test_service_without_order_is_not_served_writable_but_can_be_imported(used, tmp_path):
    used.put("photos/a.csv")
    used.put("photos/a/x")
    server = used.served()
    text = refusal(server)
    assert "does not list keys in order" in text
    assert used.names() == {"photos/a.csv", "photos/a/x"}
    assert not (server.data / "metadata.db").exists()

    command = [tmp_path / "local" if word == "DIR" else word for word in printed_command(text, "import")]
    assert "2 imported" in run(*command, environ=used.upstream.environ)
    used.served("--read-only", name="reader").start()

    many_buckets = used.gateway("many")
    many_buckets.run("import")
    s3 = many_buckets.start().s3
    assert s3.list_objects_v2(Bucket="photos")["KeyCount"] == 2

    # SeaweedFS keeps empty folders, which must not count as objects.
    s3.delete_objects(Bucket="photos", Delete={"Objects": [{"Key": "a.csv"}, {"Key": "a/x"}]})
    s3.delete_bucket(Bucket="photos")
    s3.create_bucket(Bucket="photos")


def test_existing_store_is_refused_if_only_pages_with_a_delimiter_are_out_of_order(used):
    def list_folder_first(request):
        folder = request.query["prefix"]
        if "continuation-token" in request.query:
            entries = ENTRY.format(f"{folder}a.csv") + ENTRY.format(f"{folder}a0")
            entries += "<IsTruncated>false</IsTruncated>"
        else:
            entries = (
                ENTRY.format(f"{folder}B") + f"<CommonPrefixes><Prefix>{folder}a/</Prefix></CommonPrefixes>"
            )
            entries += "<IsTruncated>true</IsTruncated><NextContinuationToken>2</NextContinuationToken>"
        request.answer(200, {}, f"<ListBucketResult>{entries}</ListBucketResult>".encode())

    with faulty_http.faulty(used.endpoint) as proxy:
        server = used.served(endpoint=proxy.endpoint)
        server.start().stop()
        proxy.arm(list_folder_first, times=100, target="delimiter=/")
        assert "[B, a/, a.csv, a0]" in refusal(server)
    assert used.names() == {MARKER}
