"""The load generator sends the requests that the rows of ``bench_sdk.py`` name, and notices wrong replies."""

import base64
import hashlib
import json
import re
import runpy
import ssl
import subprocess
import threading
import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import pytest

from tests.protocol.clients.endpoint import TOOLS
from tests.support.certificates import Authority

pytestmark = pytest.mark.system

PROGRAM = TOOLS / "go" / "bin" / "load"
DEFINED = runpy.run_path(str(Path(__file__).with_name("sdk_requests.py")))
REQUESTS = {row.name: row for row in DEFINED["REQUESTS"]}
SIZE = 2 * 65536 + 100
SIGNED_CHUNKS = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"


class Recorder(ThreadingHTTPServer):
    """Records method, headers and body of each request."""

    request_queue_size = 32

    def __init__(self, authority: Authority | None, status: int, length: int) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.authority = authority
        self.status = status
        self.length = length
        self.requests: list[tuple[str, Any, bytes]] = []
        self.paths: list[str] = []
        if authority:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(authority.certificate, authority.key)
            self.socket = context.wrap_socket(self.socket, server_side=True)

    def receive(self, name: str, count: int = 1) -> dict[str, Any]:
        """Let the generator send the requests of a row, and return its result."""
        row = REQUESTS[name]
        command = [str(PROGRAM), f"-endpoint={'https' if row.tls else 'http'}://127.0.0.1:{self.server_port}"]
        command += ["-access-key=access", "-secret-key=secret", f"-operation={row.operation}"]
        command += [f"-kind={row.kind}", f"-size={SIZE}", "-seconds=0", f"-requests={count}"]
        command += [f"-certificate={self.authority.ca}"] if self.authority else []
        return json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True, timeout=120).stdout)


class Handler(BaseHTTPRequestHandler):
    server: Recorder

    def answer(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.headers.get("Transfer-Encoding") == "chunked":
            while length := int(self.rfile.readline(), 16):
                body += self.rfile.read(length + 2)[:-2]
            while self.rfile.readline().strip():
                pass
        self.server.requests.append((self.command, self.headers, body))
        self.server.paths.append(self.path)
        length = self.server.length if self.command == "GET" else 0
        self.send_response(self.server.status)
        self.send_header("Content-Length", str(length))
        self.send_header("ETag", '"etag"')
        self.send_header("Last-Modified", self.date_time_string())
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(bytes(length))

    do_GET = do_PUT = answer

    def log_message(self, *_: object) -> None: ...


@contextmanager
def recording(
    authority: Authority | None = None, status: int = 200, length: int = SIZE
) -> Iterator[Recorder]:
    with Recorder(authority, status, length) as recorder:
        threading.Thread(target=recorder.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield recorder
        finally:
            recorder.shutdown()


def crc32(content: bytes) -> str:
    return base64.b64encode(zlib.crc32(content).to_bytes(4)).decode()


def decode_chunks(body: bytes) -> tuple[bytes, int, str]:
    """The content of an aws-chunked body, its number of chunk signatures, and its trailer."""
    content = b""
    signatures = 0
    while True:
        line, _, body = body.partition(b"\r\n")
        length, _, signature = line.partition(b";chunk-signature=")
        signatures += len(signature) == 64
        if not (count := int(length, 16)):
            return content, signatures, body.decode().strip()
        content = content + body[:count]
        body = body[count + 2 :]


@pytest.mark.parametrize("name", REQUESTS)
def test_request_on_the_wire_matches_the_name_of_its_row(name: str, tmp_path: Path) -> None:
    with recording(Authority.issue(tmp_path) if "HTTPS" in name else None) as recorder:
        result = recorder.receive(name)
    assert result["requests"] == 1, result["told"]
    assert result["errors"] == 0, result["told"]
    [(method, headers, body)] = recorder.requests
    assert headers["Authorization"].startswith("AWS4-HMAC-SHA256 Credential=access/")
    assert method == name.partition(",")[0]
    if method != "PUT":
        return
    payload = headers["X-Amz-Content-Sha256"]
    checksums = {key.lower(): value for key, value in headers.items() if "checksum-crc" in key.lower()}
    if name == "PUT, signed hash and CRC32":
        assert len(body) == SIZE
        assert payload == hashlib.sha256(body).hexdigest()
        assert checksums == {"x-amz-checksum-crc32": crc32(body)}
        return
    if name == "PUT, unsigned":
        assert len(body) == SIZE
        assert payload == "UNSIGNED-PAYLOAD"
        return
    content, signatures, trailer = decode_chunks(body)
    assert len(content) == SIZE
    assert checksums == {}
    expected = {
        "PUT, signed chunks": (SIGNED_CHUNKS, 4, ""),
        "PUT, HTTPS and trailing CRC32": (
            "STREAMING-UNSIGNED-PAYLOAD-TRAILER",
            0,
            f"x-amz-checksum-crc32:{re.escape(crc32(content))}",
        ),
    }[name]
    assert (payload, signatures) == expected[:2]
    assert re.fullmatch(expected[2], trailer)


def test_uploads_have_different_bodies() -> None:
    with recording() as recorder:
        recorder.receive("PUT, signed hash and CRC32", 30)
    bodies = {body for _, _, body in recorder.requests}
    assert len(bodies) == 30


def test_cold_load_reads_each_object_once_and_ends() -> None:
    with recording() as recorder:
        assert recorder.receive("GET, cold", 150)["requests"] == 100  # the default of -objects
    assert len(set(recorder.paths)) == len(recorder.paths) == 100


@pytest.mark.parametrize(
    ("name", "status", "length"),
    [("GET", 200, SIZE - 1), ("GET", 404, 0), ("PUT, signed chunks", 503, 0)],
)
def test_wrong_reply_counts_as_error_and_is_not_retried(name: str, status: int, length: int) -> None:
    with recording(status=status, length=length) as recorder:
        result = recorder.receive(name, 3)
    assert result["requests"] == 0
    assert result["errors"] == 3
    assert len(recorder.requests) == 3
    assert result["told"]
