"""Each kind of upload is written past the page cache, and the commands can use such files."""

import base64
import zlib
from contextlib import contextmanager

import httpx
import pytest

from tests.faults.disks.disk_server import content, files_on, root_of
from tests.faults.durability.upload_styles import LOW_DIRECT_SIZE
from tests.support.encryption import MODES, to_read
from tests.support.server import ServerProcess
from tests.support.stored_versions import BEHIND_PROXY, SMALL_PARTS, Command
from tests.support.waiting import wait_for
from tests.support.wire.s3_client import Lost, S3Client
from tests.support.wire.sigv4_by_hand import Signer

pytestmark = pytest.mark.system

DATA = content("data", 2_500_001)
"""It is received in several pieces."""
SETTINGS = {"server": BEHIND_PROXY, **LOW_DIRECT_SIZE}


@pytest.fixture(scope="module")
def server(counted, tmp_path_factory):
    folder = tmp_path_factory.mktemp("direct") / "server"
    server = ServerProcess(folder, warm=counted, settings=SETTINGS, prelude=SMALL_PARTS, buckets=["files"])
    try:
        yield server.start()
        assert server.log_lines("Traceback") + server.log_lines("refuses direct writes") == []
    finally:
        server.kill()


@contextmanager
def directly(counters):
    before = counters.direct_writes()
    yield
    assert counters.direct_writes() > before


def put_with_trailer(server, key, checksum):
    account = server.accounts[0]
    payload = "STREAMING-UNSIGNED-PAYLOAD-TRAILER"
    headers = {
        "Host": f"127.0.0.1:{server.port}",
        "x-amz-decoded-content-length": str(len(DATA)),
        "x-amz-trailer": "x-amz-checksum-crc32",
    }
    signed = Signer(account.access_key, account.secret_key).sign("PUT", f"/files/{key}", headers, payload)
    trailer = b"x-amz-checksum-crc32:" + base64.b64encode(checksum.to_bytes(4))
    body = b"%x\r\n%s\r\n0\r\n%s\r\n\r\n" % (len(DATA), DATA, trailer)
    return httpx.put(f"{server.url}/files/{key}", content=body, headers=signed.headers, trust_env=False)


@pytest.mark.parametrize("mode", ["plain", "s3", "customer"])
def test_object_and_parts_are_written_directly(server, counters, mode):
    at = {"Bucket": "files", "Key": mode}
    parts = []
    with directly(counters):
        server.s3.put_object(**at, Body=DATA, **MODES[mode])
    assert server.read("files", mode, **to_read(mode)) == DATA
    at["UploadId"] = server.s3.create_multipart_upload(**at, **MODES[mode])["UploadId"]
    for number, part in enumerate((DATA[:200_001], DATA[200_001:]), 1):
        with directly(counters):
            reply = server.s3.upload_part(**at, PartNumber=number, Body=part, **to_read(mode))
        parts.append({"PartNumber": number, "ETag": reply["ETag"]})
    server.s3.complete_multipart_upload(**at, MultipartUpload={"Parts": parts}, **to_read(mode))
    assert server.read("files", mode, **to_read(mode)) == DATA


def test_form_is_written_directly(server, counters):
    form = server.s3.generate_presigned_post("files", "form")
    with directly(counters):
        httpx.post(form["url"], data=form["fields"], files={"file": DATA}, trust_env=False).raise_for_status()
    assert server.read("files", "form") == DATA


def test_body_with_trailing_checksum_is_written_directly(server, counters):
    with directly(counters):
        put_with_trailer(server, "trailer", zlib.crc32(DATA)).raise_for_status()
    assert server.read("files", "trailer") == DATA


def test_wrong_digest_and_disconnect_after_direct_writes_leave_nothing(server, counters):
    files = files_on(root_of(server))

    def interrupted():
        before = counters.direct_writes()
        yield DATA
        wait_for(lambda: counters.direct_writes() > before)
        raise ConnectionAbortedError

    with directly(counters):
        assert "BadDigest" in put_with_trailer(server, "failed", 0).text
    with S3Client(server.port) as client:
        with directly(counters):
            answer = client.ask("PUT", "/files/failed", DATA, {"Content-MD5": "A" * 22 + "=="})
        assert answer.code == "BadDigest"
        with pytest.raises(Lost):
            client.ask("PUT", "/files/failed", interrupted(), {"Content-Length": str(2 * len(DATA))})
    wait_for(lambda: not any((root_of(server) / "tmp").iterdir()))
    assert files_on(root_of(server)) <= files
    assert "failed" not in server.keys("files")


@pytest.mark.full
def test_rekeyed_object_survives_scrub_backup_and_restore(server, counters, counted, tmp_path):
    server.s3.put_object(Bucket="files", Key="secret", Body=DATA, **MODES["s3"])
    Command(server, "key", "rotate").finish()
    with directly(counters):
        Command(server, "rekey", warm=counted).finish()
    Command(server, "scrub").finish()
    Command(server, "backup", then=[tmp_path / "backup"]).finish()
    restored = ServerProcess(tmp_path / "restored", settings=SETTINGS)
    Command(restored, "restore", then=[tmp_path / "backup"]).finish()
    try:
        assert restored.start().read("files", "secret") == DATA
    finally:
        restored.kill()
