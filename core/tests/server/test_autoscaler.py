"""The autoscaler starts workers on the same sockets under load, and stops them with the server."""

import asyncio
import contextlib
import errno
import os
import shutil
import socket
import subprocess
import sys
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import Any

import bleepstore
import pytest
from bleepstore.app.plugins.discovery import discover
from bleepstore.backoff import Backoff
from bleepstore.server import autoscaler as autoscaling
from bleepstore.server import rebalancer, worker
from bleepstore.server.autoscaler import Autoscaler
from bleepstore.server.rebalancer import Rebalancer
from bleepstore.server.sockets import bind
from bleepstore.server.worker import exit_when_idle
from bleepstore.settings import ServerSettings, Settings
from bleepstore.sqlite.directory_locks import TOKEN
from bleepstore.sqlite.plugin import SqliteSettings
from bleepstore.storage.processor_count import processors
from bleepstore_backend_local.plugin import LocalSettings

from tests.support.waiting import PATIENCE, async_wait_for

pytestmark = pytest.mark.anyio


@pytest.fixture
def anyio_backend() -> str:
    return "asyncio"


class Server:
    """Replaces the HTTP server of the first process."""

    draining = False
    connections = 0
    drained = False
    surplus = 0

    def shed(self, connections: int) -> None:
        self.surplus = connections

    def drain(self) -> None:
        self.drained = True


@pytest.fixture
def listening() -> Iterator[list[socket.socket]]:
    sockets = bind("127.0.0.1", 0)
    yield sockets
    for one in sockets:
        one.close()


@pytest.fixture
async def autoscaler(
    tmp_path: Path, listening: list[socket.socket], monkeypatch: pytest.MonkeyPatch
) -> AsyncIterator[Autoscaler]:
    """An autoscaler that always finds its process busy. Only its workers answer requests."""
    monkeypatch.setenv(TOKEN, "token")
    monkeypatch.setattr(autoscaling, "BUSY", -1.0)
    monkeypatch.setattr(autoscaling, "POLL_INTERVAL", 0.01)
    sections = {
        "metadata.sqlite": SqliteSettings(path=tmp_path / "metadata.db"),
        "storage.local": LocalSettings(root_dir=tmp_path / "objects"),
    }
    settings = Settings(sections=sections, server=ServerSettings(shutdown_grace=60))
    autoscaler = Autoscaler(settings, discover(), listening, 2)
    yield autoscaler
    for process in autoscaler.workers:
        process.kill()
        process.wait()


async def ask(listening: list[socket.socket]) -> bytes:
    """Send a request to the shared socket. Returns the first line of the response."""
    reader, writer = await asyncio.open_connection(*listening[0].getsockname())
    writer.write(b"GET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
    async with asyncio.timeout(PATIENCE):
        answer = await reader.readline()
    writer.close()
    return answer


async def test_busy_process_starts_a_worker_and_stops_it_at_its_end(
    autoscaler: Autoscaler, listening: list[socket.socket]
) -> None:
    beside = asyncio.create_task(autoscaler.run(Server()))
    assert (await ask(listening)).startswith(b"HTTP/1.1 403")
    (worker,) = autoscaler.workers
    assert worker.poll() is None
    beside.cancel()
    with contextlib.suppress(asyncio.CancelledError):
        await asyncio.wait_for(beside, PATIENCE)
    assert worker.returncode == 0


@pytest.mark.full
async def test_busy_process_moves_connections_to_its_worker(
    autoscaler: Autoscaler, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(rebalancer, "BUSY", 0.01)
    monkeypatch.setattr(rebalancer, "MIN_DIFFERENCE", -100.0)
    server = Server()
    server.connections = 8
    beside = asyncio.create_task(autoscaler.run(server))
    async with asyncio.timeout(PATIENCE):
        while not server.surplus:
            await asyncio.sleep(0)
    assert autoscaler.workers
    server.draining = True
    await asyncio.wait_for(beside, PATIENCE)


async def test_busy_forked_worker_moves_connections_to_an_idle_one(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(rebalancer, "BUSY", 0.01)
    monkeypatch.setattr(rebalancer, "POLL_INTERVAL", 0.01)
    server = Server()
    server.connections = 8
    pausing = "import signal; print(flush=True); signal.pause()"
    idle = subprocess.Popen([sys.executable, "-c", pausing], stdout=subprocess.PIPE)
    assert idle.stdout is not None
    idle.stdout.readline()
    balancing = asyncio.create_task(Rebalancer(lambda: [os.getpid(), idle.pid]).run(server))
    async with asyncio.timeout(PATIENCE):
        while not server.surplus:
            await asyncio.sleep(0)  # busy all the time
    balancing.cancel()
    idle.kill()
    idle.communicate()
    assert server.surplus == 4


@pytest.mark.full
async def test_number_of_workers_stays_within_the_configured_maximum(
    autoscaler: Autoscaler, listening: list[socket.socket]
) -> None:
    server = Server()
    beside = asyncio.create_task(autoscaler.run(server))
    for _ in range(3):
        await ask(listening)
    assert len(autoscaler.workers) == 1
    server.draining = True
    await asyncio.wait_for(beside, PATIENCE)
    assert autoscaler.workers == []


@pytest.mark.full
async def test_killed_worker_is_replaced_while_the_server_is_busy(
    autoscaler: Autoscaler, listening: list[socket.socket], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(autoscaling, "MAX_RESTART_DELAY", 0.0)
    server = Server()
    beside = asyncio.create_task(autoscaler.run(server))
    await ask(listening)
    (first,) = autoscaler.workers
    first.kill()
    await async_wait_for(lambda: first not in autoscaler.workers)
    assert (await ask(listening)).startswith(b"HTTP/1.1 403")
    (second,) = autoscaler.workers
    assert second.pid != first.pid
    server.draining = True
    await asyncio.wait_for(beside, PATIENCE)


@pytest.mark.full
async def test_failed_start_of_a_worker_is_retried(
    autoscaler: Autoscaler, listening: list[socket.socket], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(autoscaler, "_backoff", Backoff(0.01, 1))
    real = subprocess.Popen
    refusals = iter([BlockingIOError(errno.EAGAIN, "no process"), RuntimeError("no thread")])

    def refused_twice(*arguments: Any, **options: Any) -> subprocess.Popen[bytes]:
        if error := next(refusals, None):
            raise error
        return real(*arguments, **options)

    monkeypatch.setattr(subprocess, "Popen", refused_twice)
    server = Server()
    beside = asyncio.create_task(autoscaler.run(server))
    assert (await ask(listening)).startswith(b"HTTP/1.1 403")
    server.draining = True
    await asyncio.wait_for(beside, PATIENCE)


async def test_restart_delay_grows_to_a_minute(autoscaler: Autoscaler) -> None:
    expected = [f"next attempt in {seconds} s" for seconds in (1, 2, 4, 8, 16, 32, 60, 60)]
    assert [autoscaler._postpone() for _ in range(8)] == expected


@pytest.mark.full
async def test_worker_with_upgraded_code_exits_before_it_opens_a_file(
    autoscaler: Autoscaler, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    upgraded = tmp_path / "upgraded" / "bleepstore"
    shutil.copytree(Path(bleepstore.__file__).parent, upgraded, ignore=shutil.ignore_patterns("__pycache__"))
    commands = upgraded / "metadata/commands/bucket_commands.py"
    text = commands.read_text()
    changed = text.replace(
        "class DeleteBucket(Command):\n", "class DeleteBucket(Command):\n    forced: bool = False\n"
    )
    assert changed != text
    commands.write_text(changed)
    monkeypatch.setenv("PYTHONPATH", str(upgraded.parent))
    server = Server()
    beside = asyncio.create_task(autoscaler.run(server))
    await async_wait_for(lambda: autoscaler._not_before)
    assert autoscaling.UPGRADED_TEXT in caplog.text
    assert autoscaler.workers == []
    assert not (tmp_path / "metadata.db").exists()
    server.draining = True
    await asyncio.wait_for(beside, PATIENCE)


async def test_idle_process_starts_no_worker(autoscaler: Autoscaler, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(autoscaling, "BUSY", 100.0)
    looks = 0
    pause = asyncio.sleep

    async def counted(seconds: float) -> None:
        nonlocal looks
        looks += 1
        server.draining = looks > 5 * autoscaling.BUSY_POLLS
        await pause(0)

    server = Server()
    monkeypatch.setattr(asyncio, "sleep", counted)
    await autoscaler.run(server)
    assert looks > autoscaling.BUSY_POLLS
    assert autoscaler.workers == []


async def test_scan_of_a_folder_with_one_connection_starts_no_worker(autoscaler: Autoscaler) -> None:
    autoscaler._settings.storage.backend = "files"
    started = []
    autoscaler._start_worker = lambda: started.append(True)  # type: ignore[method-assign]
    server = Server()
    server.connections = 1
    beside = asyncio.create_task(autoscaler.run(server))
    for _ in range(4 * autoscaling.BUSY_POLLS):
        await asyncio.sleep(autoscaling.POLL_INTERVAL)
    server.draining = True
    await asyncio.wait_for(beside, PATIENCE)
    assert not started


async def test_worker_exits_without_connections(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(worker, "IDLE_TIMEOUT", 0.05)
    server = Server()
    await asyncio.wait_for(exit_when_idle(server), PATIENCE)
    assert server.drained


async def test_worker_with_a_connection_does_not_exit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(worker, "IDLE_TIMEOUT", 0.02)
    server = Server()
    server.connections = 1
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(exit_when_idle(server), 0.5)
    assert not server.drained


@pytest.mark.parametrize(
    ("quota", "count"), [("max 100000\n", None), ("100000 100000\n", 1), ("50000 100000\n", 1), ("?", None)]
)
def test_number_of_processors_respects_the_control_group(tmp_path: Path, quota: str, count: Any) -> None:
    file = tmp_path / "cpu.max"
    file.write_text(quota)
    available = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count()
    assert processors(file) == (count or available)
