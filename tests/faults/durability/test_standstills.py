"""Processes of a server that stand still for a while: what was acknowledged meanwhile is never replaced."""

import os
import signal
import socket
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.support.accounts import FIRST
from tests.support.server import ServerProcess
from tests.support.wire.raw_http import Connection, request_bytes
from tests.support.wire.sigv4_by_hand import Signer

KEYS = 40
GIVE_UP = 1.0
"""Seconds after which a client of the older writes has had enough."""


@pytest.fixture
def server(tmp_path: Path) -> Iterator[ServerProcess]:
    server = ServerProcess(tmp_path / "server", workers=3, settings={"buckets": ["kept"]})
    try:
        yield server.start()
        assert server.stop() == 0
    finally:
        server.kill()


def workers(server: ServerProcess) -> tuple[int, list[int]]:
    """The worker that writes, and the others."""
    assert server.process is not None
    pid = server.process.pid
    every = [int(child) for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]
    role = (server.directory / "data" / "metadata.db-writer").stat().st_ino
    locks = [line.split() for line in Path("/proc/locks").read_text().splitlines()]
    (writer,) = (int(lock[4]) for lock in locks if lock[1] == "FLOCK" and lock[5].endswith(f":{role}"))
    return writer, [worker for worker in every if worker != writer]


def put(server: ServerProcess, key: int, body: bytes) -> bytes:
    """The bytes of a request."""
    host = f"127.0.0.1:{server.port}"
    target = Signer(FIRST.access_key, FIRST.secret_key).presign("PUT", host, f"/kept/{key}")
    return request_bytes("PUT", target, {"Host": host, "Content-Length": str(len(body))}, body)


def get(server: ServerProcess, key: int) -> bytes:
    host = f"127.0.0.1:{server.port}"
    target = Signer(FIRST.access_key, FIRST.secret_key).presign("GET", host, f"/kept/{key}")
    with Connection(server.port) as connection:
        connection.send(request_bytes("GET", target, {"Host": host}))
        reply = connection.reply()
        assert reply.status == 200
        return reply.body


def open_connection(server: ServerProcess) -> socket.socket:
    """A connection that one of the workers has accepted."""
    connection = socket.create_connection(("127.0.0.1", server.port), timeout=60)
    connection.sendall(request_bytes("GET", "/_bleepstore/health/live", {"Host": "localhost"}))
    assert connection.recv(65536).startswith(b"HTTP/1.1 200")
    return connection


@pytest.mark.parametrize("which", ["writer", "another worker"])
def test_write_that_its_client_gave_up_does_not_replace_a_newer_one(
    server: ServerProcess, which: str
) -> None:
    writer, others = workers(server)
    stopped = writer if which == "writer" else others[0]
    connections = [open_connection(server) for _ in range(KEYS)]

    def give_up(key: int) -> bool:
        """Whether the older write was given up."""
        with connections[key] as connection:
            connection.settimeout(GIVE_UP)
            connection.sendall(put(server, key, b"old" * 10_000))
            try:
                return not connection.recv(65536)
            except TimeoutError:
                return True

    def replace(key: int) -> int:
        """Retry after 503, as SDKs do. A request gets this status if a standstill is too long."""
        status = 503
        while status == 503:
            with Connection(server.port) as connection:
                connection.send(put(server, key, b"new"))
                status = connection.reply().status
        return status

    os.kill(stopped, signal.SIGSTOP)
    try:
        with ThreadPoolExecutor(KEYS) as pool:
            given_up = [key for key, gone in enumerate(pool.map(give_up, range(KEYS))) if gone]
            assert given_up
            newer = [pool.submit(replace, key) for key in given_up]
            if which != "writer":  # the newer ones are answered while it still stands
                assert {answer.result() for answer in newer} == {200}
            os.kill(stopped, signal.SIGCONT)
            assert {answer.result() for answer in newer} == {200}
    finally:
        os.kill(stopped, signal.SIGCONT)
    assert server.stop() == 0  # after which nothing is on its way
    server.start()
    assert {get(server, key) for key in given_up} == {b"new"}
