"""Clients use an existing cloud bucket through ``--files URL``, while another program uses it too."""

import gzip
import random
import subprocess
import sys

import pytest

from tests.modes.folders import one_bucket_kit
from tests.modes.gateways.foreign import PART, Held
from tests.modes.gateways.pins import SERVED_PINS
from tests.modes.gateways.runs import conformance, environment
from tests.modes.gateways.used_buckets import (
    AZURE,
    GOOGLE,
    INTERVALS,
    MARKER,
    ONCE,
    S3,
    in_each_cloud,
    keys_of,
    status_code,
)
from tests.modes.gateways.verdict import judge, reasons
from tests.smoke.test_smoke import aws_cli
from tests.support.accounts import FIRST, SECOND
from tests.support.emulators import aws, faulty_http
from tests.support.emulators.upstreams import BUCKET
from tests.support.waiting import PATIENCE

pytestmark = pytest.mark.system

UNTIDY = (
    "README",
    "Photos/IMG 0001.JPG",
    "user_uploads/42/img_x1080.png",
    "user_uploads/_x0041_",
    "100%/%41%2E",
    "%2E%2E/up",
    "a+b&c=d",
    "grün/\U0001f600.txt",
    "q?x=1#f",
    ".hidden/.bleepstore-not",
    f"{BUCKET}/same name",
)
REWRITTEN = ("public/../private/x", "public/./x", "../outside", "a/../.bleepstore/store", "..", "private/x/.")
REWRITTEN_BY = {
    "aws": (),
    "gcp": ("private/x\n",),
    "azure": ("private\\x", "private./x", "private/x.", ".bleepstore./store", ".bleepstore\\store"),
}


def sync(server, folder, *options):
    with aws_cli() as cli:
        command = [cli, "--endpoint-url", server.url, "s3", "sync", f"s3://{BUCKET}", str(folder), *options]
        subprocess.run(command, env={**environment(), **aws.KEYS}, check=True, timeout=PATIENCE)
    return {str(file.relative_to(folder)): file.read_bytes() for file in folder.rglob("*") if file.is_file()}


@in_each_cloud
def test_sync_gives_the_content_of_a_busy_untidy_bucket(used, churn, tmp_path):
    expected = {name: name.encode() for name in UNTIDY}
    expected["empty"] = b""
    expected["large.bin"] = random.Random(1).randbytes(2 * PART)
    for name, body in expected.items():
        used.put(name, body)
    expected["app.js"] = gzip.compress(b"alert(1);" * 100)
    used.cloud.put(
        used.prefix + "app.js", Held(expected["app.js"], "text/javascript", content_encoding="gzip")
    )
    used.put("Photos/", b"")
    used.put("", b"")
    refused = "Acme Inc./inv.pdf" if used.backend == "azure" else "a/./b"
    used.put(refused)

    server = used.served().start()
    assert sync(server, tmp_path / "down", "--exclude", "busy/*") == expected

    churn()
    assert sync(server, tmp_path / "down") == {**expected, "busy/log": b"last"}
    assert keys_of(server) == {*expected, "busy/log", "Photos/"}
    assert refused in server.run("rescan", status=1)


@pytest.mark.parametrize(
    ("emulator", "pins"),
    [pytest.param(name, name, id=name) for name in (S3, GOOGLE, AZURE)],
    indirect=["emulator"],
)
def test_basic_object_tests_of_the_kit_pass(used, pins):
    server = used.served("--as-bucket", one_bucket_kit.BUCKET, prelude=INTERVALS.format(1)).start()
    areas = "objects.py or ranges.py or deletes.py or conditions.py or copies.py or multipart.py"
    report = conformance(
        server.url, areas, first=FIRST, program=[sys.executable, "-P", one_bucket_kit.__file__]
    )
    verdict = judge(pins, report.results, SERVED_PINS[pins], whole=False)
    assert not verdict.red, "\n".join(reasons(verdict))
    assert not report.stopped
    assert len(report.results) > 100


@in_each_cloud
def test_objects_of_another_program_are_usable_without_a_row(used):
    s3 = used.served(prelude=ONCE).start().s3
    for name in ("read", "head", "copy", "delete", "batch", "kept", "matched", "replaced"):
        used.put(name)

    assert s3.get_object(Bucket=BUCKET, Key="read")["Body"].read() == b"theirs"
    etag = s3.head_object(Bucket=BUCKET, Key="head")["ETag"]
    s3.copy_object(Bucket=BUCKET, Key="Copies/x", CopySource=f"{BUCKET}/copy")
    s3.delete_object(Bucket=BUCKET, Key="delete")
    s3.delete_objects(Bucket=BUCKET, Delete={"Objects": [{"Key": "batch"}]})
    assert status_code(s3.put_object, Bucket=BUCKET, Key="kept", IfNoneMatch="*") == 412
    s3.put_object(Bucket=BUCKET, Key="matched", Body=b"ours", IfMatch=etag)
    s3.put_object(Bucket=BUCKET, Key="replaced", Body=b"ours")
    assert used.names() == {"read", "head", "copy", "Copies/x", "kept", "matched", "replaced", MARKER}
    assert used.get("kept") == b"theirs"
    assert used.get("replaced") == b"ours"

    used.put("head", b"changed again")
    used.remove("read")
    assert s3.head_object(Bucket=BUCKET, Key="head")["ContentLength"] == len(b"changed again")
    assert status_code(s3.get_object, Bucket=BUCKET, Key="read") == 404


@in_each_cloud
def test_key_that_would_be_rewritten_gets_400_in_every_operation(used):
    used.put("private/x")
    s3 = used.served().start().s3
    before = used.cloud.names("")
    for key in (*REWRITTEN, *REWRITTEN_BY[used.backend]):
        at = {"Bucket": BUCKET, "Key": key}
        for call in (
            s3.get_object,
            s3.head_object,
            s3.put_object,
            s3.delete_object,
            s3.get_object_acl,
            s3.create_multipart_upload,
        ):
            assert status_code(call, **at) == 400, (call, key)
        assert status_code(s3.upload_part, **at, UploadId="x", PartNumber=1) == 400
        assert status_code(s3.copy_object, **at, CopySource=f"{BUCKET}/private/x") == 400
        assert status_code(s3.copy_object, Bucket=BUCKET, Key="copy", CopySource=at) == 400
        deleted = s3.delete_objects(Bucket=BUCKET, Delete={"Objects": [{"Key": key}]})
        assert deleted["Errors"][0]["Code"] == "InvalidRequest"
    assert used.cloud.names("") == before
    assert used.get("private/x") == b"theirs"


@in_each_cloud
def test_similar_keys_do_not_reach_another_object(used):
    used.prefix = ""
    used.put("private/x")
    s3 = used.served(prelude=ONCE).start().s3
    for key in (
        "/private/x",
        "private//x",
        "private/x/",
        "private%2Fx",
        "private/%78",
        "private/x?a",
        "private/x#a",
        "private/x ",
        "a/%2E%2E/private/x",
        "/.bleepstore/store",
    ):
        assert status_code(s3.get_object, Bucket=BUCKET, Key=key) in (400, 404), key
        assert status_code(s3.put_object, Bucket=BUCKET, Key=key, Body=b"ours") in (200, 400), key
        assert status_code(s3.delete_object, Bucket=BUCKET, Key=key) in (204, 400), key
        assert used.get("private/x") == b"theirs", key
    assert MARKER in used.names()


def test_read_only_gateway_returns_no_object_that_the_service_takes_for_the_key(used):
    def merge_slashes(request):
        # The signature covers the path, so the request for the other name is signed again.
        client = aws.Endpoint(used.endpoint, 0).client()
        answer = client.head_object(Bucket=BUCKET, Key=f"{used.prefix}private/x")
        request.answer(200, answer["ResponseMetadata"]["HTTPHeaders"])

    used.put("private/x")
    with faulty_http.faulty(used.endpoint) as proxy:
        s3 = used.served("--read-only", endpoint=proxy.endpoint, prelude=ONCE).start().s3
        proxy.arm(merge_slashes, times=9, method="HEAD", target="private//x")
        assert status_code(s3.head_object, Bucket=BUCKET, Key="private//x") == 404


@pytest.mark.parametrize("emulator", ["aws(seaweedfs)"], indirect=True)
def test_read_only_gateway_does_not_believe_a_listing_that_repeats_the_requested_name(used):
    used.put("private/x")
    server = used.served("--read-only", prelude=ONCE).start()
    for key in ("private//x", "private\\x", "private/x/", "/private/x"):
        assert status_code(server.s3.get_object, Bucket=BUCKET, Key=key) in (400, 404), key
        assert server.s3.list_objects_v2(Bucket=BUCKET, Prefix=key)["KeyCount"] == 0, key
    assert keys_of(server) == {"private/x"}


@pytest.mark.parametrize("emulator", ["aws(minio)"], indirect=True)
def test_internal_name_of_a_folder_marker_in_minio_gets_400(used):
    used.put("private/")
    s3 = used.served("--read-only").start().s3
    assert status_code(s3.get_object, Bucket=BUCKET, Key="private__XLDIR__") == 400


@in_each_cloud
def test_read_only_gateway_serves_a_key_with_an_empty_segment(used):
    used.put("a//b")
    s3 = used.served("--read-only").start().s3
    assert s3.list_objects_v2(Bucket=BUCKET, Prefix="a//")["KeyCount"] == 1
    assert s3.get_object(Bucket=BUCKET, Key="a//b")["Body"].read() == b"theirs"


def test_private_objects_are_hidden_and_protected(used):
    server = used.served().start()
    marker = used.get(MARKER)
    at = {"Bucket": BUCKET, "Key": MARKER}
    assert keys_of(server) == set()
    assert status_code(server.s3.get_object, **at) == 404
    assert status_code(server.s3.copy_object, Bucket=BUCKET, Key="copy", CopySource=at) == 404
    assert status_code(server.s3.put_object, **at) == 400
    assert status_code(server.s3.delete_object, **at) == 400
    assert server.s3.delete_objects(Bucket=BUCKET, Delete={"Objects": [{"Key": MARKER}]})["Errors"]
    assert used.get(MARKER) == marker


def test_denied_request_causes_no_call_to_the_cloud(used):
    with faulty_http.faulty(used.endpoint) as proxy:
        server = used.served(endpoint=proxy.endpoint, prelude=ONCE).start()
        used.put("secret")
        assert status_code(server.client(SECOND).get_object, Bucket=BUCKET, Key="secret") == 403
        assert [request for request in proxy.seen if "secret" in request.target] == []


@pytest.mark.parametrize("emulator", [GOOGLE], indirect=True)
def test_object_with_metadata_that_no_header_can_hold_is_served(used):
    metadata = {"Owner": "Jürgen \U0001f600", "two words": "x", "note": "a\r\nx-injected: 1", "größe": "1"}
    used.cloud.put(
        used.prefix + "odd", Held(b"theirs", "text/plain", "\U0001f600\r\nx-injected: 1", metadata)
    )
    server = used.served().start()
    reply = server.s3.get_object(Bucket=BUCKET, Key="odd")
    assert reply["Body"].read() == b"theirs"
    assert reply["Metadata"]["two%20words"] == "x"
    assert "x-injected" not in reply["ResponseMetadata"]["HTTPHeaders"]
    assert "clean" in server.run("rescan", then=["--verify"])


def test_object_that_could_only_be_listed_gets_its_headers_once_it_is_readable(used):
    used.put("denied")
    with faulty_http.faulty(used.endpoint) as proxy:
        s3 = used.served(endpoint=proxy.endpoint).start().s3
        proxy.arm(faulty_http.refused(403), times=100, method="HEAD", target="denied")
        assert "ContentType" not in s3.head_object(Bucket=BUCKET, Key="denied")
        proxy.disarm()
        reply = s3.get_object(Bucket=BUCKET, Key="denied")
        assert reply["Body"].read() == b"theirs"
        assert reply.get("ContentType") == "text/plain"


def test_other_buckets_and_expiring_rules_are_refused(used):
    s3 = used.served().start().s3
    assert status_code(s3.create_bucket, Bucket="other") == 400
    assert status_code(s3.delete_bucket, Bucket=BUCKET) == 400
    put_rules = s3.put_bucket_lifecycle_configuration
    expiring = {"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1}}
    aborting = {
        "Status": "Enabled",
        "Filter": {},
        "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 1},
    }
    assert status_code(put_rules, Bucket=BUCKET, LifecycleConfiguration={"Rules": [expiring]}) == 403
    assert status_code(put_rules, Bucket=BUCKET, LifecycleConfiguration={"Rules": [aborting]}) == 200
