"""The timeouts of a backend's connections measure a stall."""

import asyncio
import socket
import ssl
import sys
import threading
import time
from contextlib import nullcontext
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
import urllib3
from bleepstore.storage import _stalls
from bleepstore.storage.threads import Calls
from bleepstore.testing.storage import MIB, random_bytes
from urllib3.exceptions import HTTPError

from tests.support.certificates import Authority
from tests.support.emulators.faulty_http import Faults, holding, listening, silent
from tests.support.emulators.slow_link import slow_link

pytestmark = [pytest.mark.anyio, pytest.mark.ci]
linux_only = pytest.mark.skipif(sys.platform != "linux", reason="only Linux reports acknowledged bytes")


def put(url, body=b"", *, seconds=1.0, **options):
    with urllib3.PoolManager(timeout=seconds, retries=False, **options) as manager:
        manager.pool_classes_by_scheme = _stalls.measure_stalls(manager.pool_classes_by_scheme)
        return manager.request("PUT", url, body=body, headers={"connection": "close"}).data


@pytest.fixture
def service():
    with listening(Faults(lambda _: (200, {"connection": "close"}, b"stored"))) as service:
        yield service


@pytest.fixture
async def calls():
    calls = Calls("test", 2, lambda _: nullcontext())
    yield calls
    await calls.stop()


class Echo(BaseHTTPRequestHandler):
    def do_PUT(self):
        body = self.rfile.read(int(self.headers["content-length"]))
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


@linux_only
def test_slow_transfer_over_tls_arrives_unchanged_without_an_extension(tmp_path, monkeypatch):
    monkeypatch.setattr(_stalls, "MAX_EXTENSION", 0)
    monkeypatch.setattr(_stalls, "POLL_INTERVAL", 0.001)  # interrupts many sends and receives
    authority = Authority.issue(tmp_path)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(authority.certificate, authority.key)
    body = random_bytes(5 * MIB)

    with ThreadingHTTPServer(("127.0.0.1", 0), Echo) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.handle_request, daemon=True).start()
        with slow_link(f"https://127.0.0.1:{server.server_port}", mbit=16) as url:
            echoed = put(url, body, ca_certs=str(authority.ca))

    assert echoed == body


def test_write_that_the_service_does_not_read_fails_and_is_not_delivered_later():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        with pytest.raises(HTTPError, match="timed out"):
            put(f"http://127.0.0.1:{listener.getsockname()[1]}", bytes(2 * MIB), seconds=0.2)
        with (
            pytest.raises(ConnectionError),
            listener.accept()[0] as accepted,
            accepted.makefile("rb") as file,
        ):
            file.read()


async def test_retry_after_a_stall_gets_no_time_for_a_proxy(service, calls):
    def attempts():
        for body in (b"", bytes(40 * MIB)):
            with pytest.raises(HTTPError, match="timed out"):
                put(service.endpoint, body, seconds=0.5)

    service.arm(silent, times=2)
    began = time.monotonic()
    await calls.run("key", attempts)
    assert time.monotonic() - began < 15


@linux_only
async def test_starved_and_queued_calls_wait_while_a_slow_transfer_progresses(service, calls, monkeypatch):
    monkeypatch.setattr(_stalls, "SLOW_TRANSFER", 0.1)
    monkeypatch.setattr("bleepstore.storage.threads.START_TIMEOUT", 2.0)
    transferred = threading.Event()
    service.arm(holding(threading.Event(), transferred), target="starved")
    with slow_link(service.endpoint, mbit=8) as url:
        transfer = calls.run("large", put, url, bytes(3 * MIB), seconds=30)
        transfer.add_done_callback(lambda _: transferred.set())
        starved = calls.run("starved", put, f"{url}/starved", seconds=2)
        queued = calls.run("queued", put, url, seconds=30)
        replies = await asyncio.gather(transfer, starved, queued)

    assert replies == [b"stored"] * 3


async def test_silent_connection_fails_although_others_always_progress(service, calls, monkeypatch):
    def put_on_busy_link():
        _stalls.current_call().link.busy_at = float("inf")
        put(service.endpoint, seconds=0.1)

    monkeypatch.setattr(_stalls, "MAX_EXTENSION", 0.2)
    service.arm(silent)
    with pytest.raises(HTTPError, match="timed out"):
        await calls.run("key", put_on_busy_link)
