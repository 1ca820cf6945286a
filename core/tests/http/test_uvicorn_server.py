"""uvicorn's server with our connections. It takes nothing from the environment, and changes no logging."""

import asyncio
import logging
import signal
import socket
from typing import Any

import pytest
from bleepstore.client.pages import page_options
from bleepstore.http.connections.uvicorn_server import UvicornServer
from bleepstore.settings import Settings

pytestmark = pytest.mark.anyio


async def echo_scheme_and_client(scope: Any, receive: Any, send: Any) -> None:
    body = f"{scope['scheme']} {scope['client'][0]}".encode()
    headers = [(b"content-length", b"%d" % len(body))]
    await send({"type": "http.response.start", "status": 200, "headers": headers})
    await send({"type": "http.response.body", "body": body})


def new_server(grace: float = 60) -> UvicornServer:
    return UvicornServer(echo_scheme_and_client, grace=grace, tls=None, **page_options(Settings()))


async def test_proxy_headers_and_variables_of_uvicorn_change_no_reply(monkeypatch):
    monkeypatch.setenv("FORWARDED_ALLOW_IPS", "*")
    monkeypatch.setenv("WEB_CONCURRENCY", "not a number")
    listening = socket.create_server(("127.0.0.1", 0))

    async with new_server().listening([listening]):
        reader, writer = await asyncio.open_connection(*listening.getsockname())
        writer.write(b"GET / HTTP/1.1\r\nHost: h\r\nConnection: close\r\n")
        writer.write(b"X-Forwarded-For: 192.0.2.7\r\nX-Forwarded-Proto: https\r\n\r\n")
        head, _, body = (await reader.read()).partition(b"\r\n\r\n")
        writer.close()

    assert body == b"http 127.0.0.1"
    names = [line.partition(b":")[0] for line in head.split(b"\r\n")[1:]]
    assert names == [b"Date", b"Content-Length", b"Connection"]


async def test_server_keeps_signal_handlers_and_loggers_and_closes_its_socket(caplog):
    def handlers_and_loggers() -> list[object]:
        loggers = [logging.getLogger(name) for name in ("uvicorn", "uvicorn.error")]
        handlers = [signal.getsignal(number) for number in (signal.SIGINT, signal.SIGTERM)]
        return [*handlers, *((logger.level, logger.propagate, list(logger.handlers)) for logger in loggers)]

    before = handlers_and_loggers()
    listening = socket.create_server(("127.0.0.1", 0))
    async with new_server(grace=0).listening([listening]):
        assert handlers_and_loggers() == before
    assert listening.fileno() == -1
    assert [record for record in caplog.records if record.levelno >= logging.WARNING] == []


async def test_socket_that_cannot_listen_raises_before_the_block():
    with socket.socket(type=socket.SOCK_DGRAM) as datagrams, pytest.raises(ValueError, match="Stream Socket"):
        async with new_server().listening([datagrams]):
            pytest.fail("the block ran")


async def test_application_that_returns_after_a_failed_write_logs_no_error(caplog):
    stopped = asyncio.Event()

    async def download(scope: Any, receive: Any, send: Any) -> None:
        await send({"type": "http.response.start", "status": 200, "headers": []})
        client.close()
        try:
            while True:
                await send({"type": "http.response.body", "body": b"piece", "more_body": True})
        except OSError:
            stopped.set()

    server = UvicornServer(download, grace=60, tls=None, **page_options(Settings()))
    listening = socket.create_server(("127.0.0.1", 0))
    async with server.listening([listening]):
        with socket.create_connection(listening.getsockname()) as client:
            client.sendall(b"GET / HTTP/1.1\r\nHost: h\r\n\r\n")
            await stopped.wait()
    assert [record.message for record in caplog.records if record.levelno >= logging.ERROR] == []
