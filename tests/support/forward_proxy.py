"""An HTTP proxy for tests of the setting ``proxy``. It connects only to 127.0.0.1, whatever host is named."""

from __future__ import annotations

import socket
import socketserver
import threading
from base64 import b64encode
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from urllib.parse import quote, urlsplit

USER = "proxy-user"
PASSWORD = "p@ss/w0rd"
AUTHORIZATION = b"Basic " + b64encode(f"{USER}:{PASSWORD}".encode())


class ForwardProxy(socketserver.ThreadingTCPServer):
    """Needs :data:`USER` and :data:`PASSWORD`."""

    daemon_threads = True
    request_queue_size = 64

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.address = f"127.0.0.1:{self.server_address[1]}"
        self.url = f"http://{USER}:{quote(PASSWORD, safe='')}@{self.address}"
        self.requests: list[str] = []
        """Method and target of all accepted requests, such as ``CONNECT localhost:443``."""
        self.moved_ports: dict[int, int] = {}
        """Requests for one of these ports are sent to its value instead."""


class _Handler(socketserver.StreamRequestHandler):
    server: ForwardProxy

    def handle(self) -> None:
        with suppress(OSError), socket.socket() as upstream:
            replies = None
            try:
                while (request := self._read_head()) is not None:
                    method, target, headers = request
                    if headers.pop(b"proxy-authorization", None) != AUTHORIZATION:
                        self.wfile.write(b"HTTP/1.1 407 Who is it\r\ncontent-length: 0\r\n\r\n")
                        return
                    self.server.requests.append(f"{method} {target}")
                    url = urlsplit(f"//{target}" if method == "CONNECT" else target)
                    if replies is None:
                        port = self.server.moved_ports.get(url.port, url.port)
                        if upstream.connect_ex(("127.0.0.1", port)):
                            self.wfile.write(b"HTTP/1.1 502 Bad Gateway\r\ncontent-length: 0\r\n\r\n")
                            return
                        replies = threading.Thread(target=self._pass_replies, args=[upstream], daemon=True)
                        replies.start()
                    if method == "CONNECT":
                        self.wfile.write(b"HTTP/1.1 200 Connection established\r\n\r\n")
                        self._pass_body(upstream, 2**62)
                        return
                    lines = [f"{method} {target.removeprefix(f'http://{url.netloc}')} HTTP/1.1".encode()]
                    upstream.sendall(b"\r\n".join([*lines, *map(b": ".join, headers.items()), b"", b""]))
                    self._pass_body(upstream, int(headers.get(b"content-length", 0)))
            finally:
                if replies is not None:
                    upstream.shutdown(socket.SHUT_RDWR)
                    replies.join()

    def _read_head(self) -> tuple[str, str, dict[bytes, bytes]] | None:
        if not (first := self.rfile.readline()):
            return None
        headers = {}
        while line := self.rfile.readline().strip():
            name, _, value = line.partition(b":")
            headers[name.lower()] = value.strip()
        method, target, _ = first.decode().split()
        return method, target, headers

    def _pass_body(self, upstream: socket.socket, size: int) -> None:
        while size and (piece := self.rfile.read1(min(size, 65536))):  # type: ignore[attr-defined]
            upstream.sendall(piece)
            size -= len(piece)

    def _pass_replies(self, upstream: socket.socket) -> None:
        with suppress(OSError):
            while piece := upstream.recv(65536):
                self.connection.sendall(piece)
            self.connection.shutdown(socket.SHUT_RDWR)


@contextmanager
def forward_proxy() -> Iterator[ForwardProxy]:
    """A running proxy."""
    with ForwardProxy() as proxy:
        thread = threading.Thread(target=proxy.serve_forever, args=[0.02])
        thread.start()
        try:
            yield proxy
        finally:
            proxy.shutdown()
            thread.join()
