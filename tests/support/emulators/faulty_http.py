"""An HTTP server between a client and a service that simulates faults.

Tests arm a fault for a number of matching requests. All other requests are forwarded with their signed
headers to another server, or to a function of the tests.
"""

import http.client
import socket
import struct
import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, TypeAlias, TypeVar
from urllib.parse import parse_qsl, unquote, urlsplit

Answer: TypeAlias = tuple[int, dict[str, str], bytes]
"""Status, headers, body."""


@dataclass
class Request:
    """A received request, and methods to respond."""

    method: str
    target: str
    headers: dict[str, str]
    """Headers with lower-case names."""
    body: bytes
    handler: BaseHTTPRequestHandler
    faults: "Faults"

    @property
    def query(self) -> dict[str, str]:
        return dict(parse_qsl(urlsplit(self.target).query, keep_blank_values=True))

    def answer(self, status: int, headers: Mapping[str, str], body: bytes = b"") -> None:
        self.handler.send_response(status)
        for name, value in ({"content-length": str(len(body))} | dict(headers)).items():
            self.handler.send_header(name, value)
        self.handler.end_headers()
        if self.method != "HEAD":
            self.handler.wfile.write(body)

    def forward(self) -> Answer:
        """Forward the request and return the response."""
        return self.faults.behind(self)

    def cut(self) -> None:
        """Reset the connection."""
        linger = struct.pack("ii", 1, 0)
        self.handler.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, linger)
        self.handler.connection.close()
        self.handler.close_connection = True


Act: TypeAlias = Callable[[Request], None]
"""What a fault does with a request instead of forwarding it."""


@dataclass
class Faults:
    """The armed faults and the received requests."""

    behind: Callable[[Request], Answer]
    """Responds to requests without an armed fault."""
    upstream: str = ""
    """Host and port of the other server, if there is one."""
    endpoint: str = ""
    seen: list[Request] = field(default_factory=list)
    connections: list[socket.socket] = field(default_factory=list)
    """All connections since the start."""
    released: threading.Event = field(default_factory=threading.Event)
    _armed: list[tuple[Act, list[int], dict[str, str]]] = field(default_factory=list)
    _lock: threading.Lock = field(default_factory=threading.Lock)

    def arm(self, act: Act, *, times: int = 1, **like: str) -> None:
        """Apply ``act`` to the next requests with this ``method``, ``target`` or ``header``."""
        self._armed.append((act, [times], like))

    def disarm(self) -> None:
        """Remove all armed faults."""
        self._armed.clear()

    def take(self, request: Request) -> Act:
        with self._lock:
            self.seen.append(request)
            for act, times, like in self._armed:
                if times[0] and _fits(request, **like):
                    times[0] -= 1
                    return act
        return passed_on


def _fits(request: Request, method: str = "", target: str = "", header: str = "") -> bool:
    return (
        (not method or request.method == method)
        and target in unquote(request.target)
        and (not header or header in request.headers)
    )


# --- faults -----------------------------------------------------------------------------------------


def passed_on(request: Request) -> None:
    request.answer(*request.forward())


def refused(status: int, code: str = "", **headers: str) -> Act:
    """Respond with an error in XML, as S3 and Azure do."""
    answer = error_of(status, code, **headers)
    return lambda request: request.answer(*answer)


def error_of(status: int, code: str = "", **headers: str) -> Answer:
    """An error in XML. Without a code, the response has no body, like that of a proxy."""
    if not code:
        return status, {}, b""
    body = f"<?xml version='1.0'?><Error><Code>{code}</Code><Message>so armed</Message></Error>"
    return status, {"content-type": "application/xml", **_named(headers)}, body.encode()


def reset(request: Request) -> None:
    request.cut()


def lost(request: Request) -> None:
    """Forward the request, but send no response."""
    request.forward()
    request.cut()


def silent(request: Request) -> None:
    """Do not respond."""
    request.faults.released.wait(3600)
    request.cut()


def cut_off(request: Request) -> None:
    """Send half of the response body, then reset the connection."""
    _half(request)
    request.cut()


def cut_in_headers(request: Request) -> None:
    """Send the headers without their end and without Content-Type, then close the connection."""
    status, headers, _ = request.forward()
    lines = [f"{name}: {value}\r\n" for name, value in headers.items() if name != "content-type"]
    request.handler.wfile.write(f"HTTP/1.1 {status} OK\r\n{''.join(lines)}".encode())
    request.handler.close_connection = True


def stalled(request: Request) -> None:
    """Send half of the response body, then nothing."""
    _half(request)
    silent(request)


def _half(request: Request) -> None:
    status, headers, body = request.forward()
    request.answer(status, {"content-length": str(len(body)), **headers}, body[: len(body) // 2])
    request.handler.wfile.flush()


def after(first: Callable[[], object]) -> Act:
    """Call ``first``, then forward the request."""

    def act(request: Request) -> None:
        first()
        passed_on(request)

    return act


def then(second: Callable[[], object], *, act: Act = lost) -> Act:
    """Apply ``act`` to the request, then call ``second``."""

    def both(request: Request) -> None:
        act(request)
        second()

    return both


def holding(come: threading.Event, go: threading.Event) -> Act:
    """Set ``come`` when a request arrives, and forward it after ``go`` is set."""

    def act(request: Request) -> None:
        come.set()
        go.wait(30)
        passed_on(request)

    return act


def said(body: Callable[[bytes], bytes] = bytes, status: int = 0, **headers: str) -> Act:
    """Forward the request and change the response, for example ``etag='"0"'``."""

    def act(request: Request) -> None:
        found, others, content = request.forward()
        changed = body(content)
        if changed != content:
            others["content-length"] = str(len(changed))
        request.answer(status or found, {**others, **_named(headers)}, changed)

    return act


def _named(headers: Mapping[str, str]) -> dict[str, str]:
    return {name.replace("_", "-"): value for name, value in headers.items()}


# --- the server -------------------------------------------------------------------------------------


@contextmanager
def closed_port() -> Iterator[int]:
    """A port of 127.0.0.1 that refuses connections: this process holds it, and does not listen."""
    with socket.socket() as held:
        held.bind(("127.0.0.1", 0))
        yield held.getsockname()[1]


F = TypeVar("F", bound=Faults)


@contextmanager
def faulty(endpoint: str) -> Iterator[Faults]:
    """Start the proxy before another server."""
    place = urlsplit(endpoint)
    with listening(Faults(ask, place.netloc), place.path) as faults:
        yield faults


def ask(request: Request) -> Answer:
    """Forward a request unchanged."""
    upstream = http.client.HTTPConnection(request.faults.upstream, timeout=30)
    try:
        upstream.request(request.method, request.target, request.body, _kept(request.headers, "expect"))
        response = upstream.getresponse()
        headers = {name.lower(): value for name, value in response.getheaders()}
        return response.status, _kept(headers), response.read()
    finally:
        upstream.close()


def _kept(headers: Mapping[str, str], *others: str) -> dict[str, str]:
    """Remove headers that are valid for one connection only."""
    return {
        name: value
        for name, value in headers.items()
        if name not in ("transfer-encoding", "connection", *others)
    }


@contextmanager
def listening(faults: F, path: str = "") -> Iterator[F]:
    """Start the server. Its endpoint has this path."""

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        disable_nagle_algorithm = True  # headers and body are sent separately

        def serve(self) -> None:
            length = int(self.headers.get("Content-Length", 0))
            body = self.rfile.read(length)
            if len(body) < length and faults.released.is_set():
                return  # the proxy is ending, and the other server would wait for the rest
            headers = {name.lower(): value for name, value in self.headers.items()}
            request = Request(self.command, self.path, headers, body, self, faults)
            faults.take(request)(request)

        do_GET = do_PUT = do_HEAD = do_DELETE = do_POST = do_PATCH = serve

        def log_message(self, *_: object) -> None:
            pass

    class Server(ThreadingHTTPServer):
        daemon_threads = False  # they end with the server, so that tests count only their own connections
        request_queue_size = 64

        def get_request(self) -> tuple[socket.socket, Any]:
            connection, address = super().get_request()
            faults.connections.append(connection)
            return connection, address

        def handle_error(self, *_: object) -> None:
            """Ignore closed connections, which some tests cause."""

    with Server(("127.0.0.1", 0), Handler) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        faults.endpoint = f"http://127.0.0.1:{server.server_port}{path}"
        try:
            yield faults
        finally:
            faults.released.set()
            server.shutdown()
            thread.join()
            for connection in faults.connections:
                with suppress(OSError):
                    connection.shutdown(socket.SHUT_RDWR)
