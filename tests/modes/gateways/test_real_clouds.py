"""Gateways in front of stand-ins for the ways in which real clouds differ from their emulators."""

import gzip

import pytest

from tests.modes.gateways.foreign import Held
from tests.modes.gateways.used_buckets import AZURE, GOOGLE, status_code
from tests.support.commands import run_command
from tests.support.emulators import azure_faults
from tests.support.emulators.faulty_http import faulty, passed_on, refused
from tests.support.emulators.upstreams import BUCKET
from tests.support.shell import environment

pytestmark = pytest.mark.system

ALWAYS = 10_000
AT = {"Bucket": BUCKET, "Key": "a"}
KEY = "alias/aws/s3"
ENCRYPTION = "x-amz-server-side-encryption"


@pytest.fixture
def proxy(used):
    with faulty(used.endpoint) as faults:
        yield faults


def serve(used, proxy, **settings):
    return used.gateway(as_bucket=BUCKET, **{used.endpoint_setting: proxy.endpoint}, **settings).start()


def test_error_that_is_not_about_the_object_keeps_its_row(used, proxy):
    s3 = serve(used, proxy, attempts=1).s3
    s3.put_object(**AT, Body=b"ours", Tagging="kept=yes")

    for status, code in ((400, "TokenRefreshRequired"), (404, "NoSuchBucket")):
        proxy.arm(refused(status, code, x_amz_request_id="1"), times=ALWAYS)
        assert status_code(s3.get_object, **AT) == 403
        proxy.disarm()

    assert s3.get_object_tagging(**AT)["TagSet"] == [{"Key": "kept", "Value": "yes"}]


def decompress_like_r2(request):
    status, headers, body = request.forward()
    if headers.get("content-encoding") != "gzip" or "gzip" in request.headers.get("accept-encoding", ""):
        request.answer(status, headers, body)
        return
    request.handler.send_response(200)
    for name in ("content-type", "last-modified"):
        request.handler.send_header(name, headers[name])
    request.handler.send_header("etag", f"W/{headers['etag']}")
    request.handler.send_header("connection", "close")
    request.handler.end_headers()
    if request.method == "GET":
        request.handler.wfile.write(b"the decompressed bytes")


def test_gzip_object_of_r2_is_served_as_stored(used, proxy):
    stored = gzip.compress(b"text" * 100)
    used.cloud.put(f"{used.prefix}a", Held(stored, "text/plain", content_encoding="gzip"))
    proxy.arm(decompress_like_r2, times=ALWAYS)
    s3 = serve(used, proxy, read_only=True).s3

    reply = s3.get_object(**AT)
    assert reply["ContentEncoding"] == "gzip"
    assert reply["Body"].read() == stored
    assert s3.get_object(**AT, Range="bytes=2-5")["Body"].read() == stored[2:6]


def test_read_only_gateway_does_not_take_another_services_etag_for_an_md5(used, proxy):
    used.put("a")
    md5 = used.cloud.etag(f"{used.prefix}a")

    def reverse_etag(request):
        status, headers, body = reply_of(request)
        headers = {name: value.replace(md5, md5[::-1]) for name, value in headers.items()}
        request.answer(status, headers, body.replace(md5.encode(), md5[::-1].encode()))

    def reply_of(request):
        if request.method == "GET" and request.target.endswith("/a"):
            # The signature covers If-Match, so the changed request cannot be forwarded.
            return 200, {"etag": f'"{md5}"'}, b"theirs"
        return request.forward()

    proxy.arm(reverse_etag, times=ALWAYS)
    server = serve(used, proxy, read_only=True)
    assert server.s3.get_object(**AT)["Body"].read() == b"theirs"

    arguments = (server.data, "--config", server.configure(), "--verify")
    rescan = run_command("rescan", *arguments, env=environment() | used.upstream.environ)
    assert rescan.returncode == 0, rescan.stdout + rescan.stderr


def test_every_write_has_the_encryption_that_the_bucket_policy_demands(used, proxy):
    def demand_kms(request):
        # UploadPart and CompleteMultipartUpload have no such header.
        creates_object = request.method in ("PUT", "POST") and "uploadId" not in request.query
        if creates_object and request.headers.get(f"{ENCRYPTION}-aws-kms-key-id") != KEY:
            refused(403, "AccessDenied")(request)
        else:
            passed_on(request)

    proxy.arm(demand_kms, times=ALWAYS)
    server = serve(used, proxy, server_side_encryption="aws:kms", kms_key_id=KEY, part_mib=5)
    s3 = server.s3
    large = bytes(6 << 20)
    s3.put_object(**AT, Body=b"small")
    s3.put_object(Bucket=BUCKET, Key="large", Body=large)
    for key in ("a", "large"):
        s3.copy_object(Bucket=BUCKET, Key=f"{key}-copy", CopySource=f"{BUCKET}/{key}")

    assert s3.get_object(Bucket=BUCKET, Key="large-copy")["Body"].read() == large
    # An object that counted as SSE-KMS would be closed to anonymous clients.
    assert "ServerSideEncryption" not in s3.head_object(Bucket=BUCKET, Key="a-copy")
    assert s3.put_object(**AT, ServerSideEncryption="aws:kms")["ServerSideEncryption"] == "aws:kms"
    assert status_code(s3.put_object, **AT, ServerSideEncryption="AES256") == 403


@pytest.mark.parametrize("emulator", [AZURE], indirect=True)
def test_copy_over_archived_blob_gets_400(used, proxy):
    used.put("a")
    used.put("source")
    s3 = serve(used, proxy, block_mib=1).s3
    proxy.arm(azure_faults.refused(409, "BlobArchived"), times=ALWAYS, header="x-ms-copy-source")

    assert status_code(s3.put_object, **AT, Body=bytes(2 << 20)) == 400
    assert status_code(s3.copy_object, **AT, CopySource=f"{BUCKET}/source") == 400


@pytest.mark.parametrize(
    ("emulator", "names", "served"),
    [
        (GOOGLE, ["Author", "original name"], ["author", "original%20name"]),
        (AZURE, ["Author", "size_x1080", "r_x1080_y720"], ["author", "size_x1080", "r_x1080_y720"]),
    ],
    indirect=["emulator"],
)
def test_copy_keeps_the_metadata_names_in_the_cloud(used, names, served):
    used.cloud.put(f"{used.prefix}a", Held(b"theirs", "text/plain", metadata=dict.fromkeys(names, "old")))
    s3 = used.gateway(as_bucket=BUCKET).start().s3
    copy = {"Bucket": BUCKET, "CopySource": f"{BUCKET}/a"}

    s3.copy_object(**copy, Key="copy")
    s3.copy_object(**copy, Key="edited", Metadata=dict.fromkeys(served, "new"), MetadataDirective="REPLACE")

    assert used.cloud.get(f"{used.prefix}copy").metadata == dict.fromkeys(names, "old")
    assert used.cloud.get(f"{used.prefix}edited").metadata == dict.fromkeys(names, "new")
    assert s3.head_object(**AT)["Metadata"] == dict.fromkeys(served, "old")
