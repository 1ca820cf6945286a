"""Many uploads at once: how much of the server's memory they take, and that it is free again afterwards."""

import re
import socket
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from urllib.parse import urlsplit

import boto3
import pytest
from bleepstore.auth.signatures.presign import presign

from tests.support.accounts import FIRST
from tests.support.linux_only import needs_proc
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE, wait_for

pytestmark = needs_proc

UPLOADS = 300
BODY = bytes(2 * 1024 * 1024)
KEYS = {"access_key": FIRST.access_key, "secret_key": FIRST.secret_key}


@pytest.fixture
def server(tmp_path: Path) -> Iterator[ServerProcess]:
    process = ServerProcess(tmp_path, forked=False).start()
    yield process
    process.stop()


def megabytes(server: ServerProcess, field: str) -> int:
    assert server.process is not None
    status = Path(f"/proc/{server.process.pid}/status").read_text()
    return int(re.findall(rf"{field}:\s+(\d+)", status)[0]) // 1024


def begin_upload(server: ServerProcess, key: str) -> socket.socket:
    """Send all but the last byte."""
    url = urlsplit(presign("PUT", "bucket", key, endpoint=server.url, **KEYS))
    connection = socket.create_connection(("127.0.0.1", server.port), PATIENCE)
    head = f"PUT {url.path}?{url.query} HTTP/1.1\r\nHost: {url.netloc}\r\nContent-Length: {len(BODY)}\r\n\r\n"
    connection.sendall(head.encode() + BODY[1:])
    return connection


def finish_upload(connection: socket.socket) -> bytes:
    connection.sendall(BODY[:1])
    return connection.recv(12)


@pytest.mark.full
def test_uploads_that_wait_for_their_clients_take_bounded_memory(server: ServerProcess) -> None:
    s3 = boto3.client(
        "s3",
        endpoint_url=server.url,
        region_name=server.region,
        aws_access_key_id=FIRST.access_key,
        aws_secret_access_key=FIRST.secret_key,
    )
    s3.create_bucket(Bucket="bucket")
    before = megabytes(server, "VmRSS")
    with ExitStack() as stack:
        uploads = [stack.enter_context(begin_upload(server, f"key-{n}")) for n in range(UPLOADS)]
        with begin_upload(server, "another") as one:
            assert finish_upload(one) == b"HTTP/1.1 200"
        assert {finish_upload(upload) for upload in uploads} == {b"HTTP/1.1 200"}
    assert megabytes(server, "VmHWM") - before < 300
    wait_for(lambda: megabytes(server, "VmRSS") - before <= 50)
