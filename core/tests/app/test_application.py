"""The ASGI application: its start and stop, also under another server."""

import asyncio
import contextlib
import os
import socket
import sqlite3
from collections.abc import AsyncIterator
from typing import Any

import httpx
import pytest
import uvicorn
from bleepstore.app import App, create_app
from bleepstore.app.application import StartFailed, new_id, open_store
from bleepstore.app.plugins.discovery import discover
from bleepstore.exchange import Services
from bleepstore.metadata import MetadataFull, MetadataUnavailable
from bleepstore.secret import Secret
from bleepstore.server.http_server import serve
from bleepstore.server.sockets import bind
from bleepstore.settings import MetricsSettings, ServerSettings, Settings
from bleepstore.storage import BackendFailed
from bleepstore.terminal import CommandFailed
from bleepstore_features.lifecycle.metrics import ACTIONS

from core.tests.app.small_application import settings, started, url
from tests.support.waiting import async_wait_for

pytestmark = pytest.mark.anyio


# --- start and stop ---------------------------------------------------------------------------------


async def test_objects_exist_after_a_restart(tmp_path):
    app = create_app(settings(tmp_path, buckets=("bucket",)))
    async with started(app) as client:
        assert (await client.put(url("PUT", "bucket", "key"), content=b"bytes")).status_code == 200
    async with started(app) as client:  # start the same object again
        assert (await client.get(url("GET", "bucket", "key"))).content == b"bytes"
    async with started(create_app(settings(tmp_path))) as client:
        assert (await client.get(url("GET", "bucket", "key"))).content == b"bytes"


async def test_metrics_of_an_embedded_server_count_damaged_reads_and_lifecycle_actions(tmp_path):
    app = create_app(settings(tmp_path, buckets=("bucket",), metrics=MetricsSettings(token=Secret("token"))))

    async def counts() -> list[float]:
        lines = (
            await client.get("/_bleepstore/metrics", headers={"authorization": "Bearer token"})
        ).text.splitlines()
        names = ("bleepstore_damaged_reads_total", 'bleepstore_lifecycle_actions_total{action="expire"}')
        return [sum(float(line.split()[1]) for line in lines if line.startswith(name)) for name in names]

    async with started(app) as client:
        damaged, expired = await counts()
        await client.put(url("PUT", "bucket", "key"), content=bytes(100_000))
        (blob,) = (path for path in (tmp_path / "objects" / "blobs").rglob("*") if path.is_file())
        blob.write_bytes(b"\1" * blob.stat().st_size)
        assert (await client.get(url("GET", "bucket", "key"))).status_code == 500
        ACTIONS.add(app.services, "expire", count=2)  # as the lifecycle task does after a bucket
        assert await counts() == [damaged + 1, expired + 2]


async def test_stop_is_idempotent_and_allowed_before_start(tmp_path):
    app = create_app(settings(tmp_path))
    await app.stop()
    await app.start()
    await app.stop()
    await app.stop()


async def test_two_applications_in_one_process_share_nothing(tmp_path):
    one, two = (create_app(settings(tmp_path / name, buckets=(f"in-{name}",))) for name in ("one", "two"))
    async with started(one) as first, started(two) as second:
        await first.put(url("PUT", "in-one", "key"), content=b"1")
        await second.put(url("PUT", "in-two", "key"), content=b"2")
        assert (await first.get(url("GET", "in-one", "key"))).content == b"1"
        assert (await first.get(url("GET", "in-two", "key"))).status_code == 404
        assert one.services is not two.services
        assert one.services.metadata.store_id != two.services.metadata.store_id
    assert (tmp_path / "one" / "metadata.db").exists()


async def test_two_applications_on_one_directory_are_refused(tmp_path):
    async with started(create_app(settings(tmp_path))) as client:
        with pytest.raises(StartFailed, match="another BleepStore server"):
            await create_app(settings(tmp_path)).start()
        assert (await client.get("/")).status_code == 403


@pytest.mark.parametrize(
    "fault", [BackendFailed("a folder\nis gone"), MetadataUnavailable("malformed"), MetadataFull()]
)
async def test_engine_failure_during_command_is_reported_in_one_line(tmp_path, fault):
    with pytest.raises(CommandFailed) as caught:
        async with open_store(settings(tmp_path), discover(), create=True):
            raise fault
    assert str(caught.value) == (" ".join(str(fault).splitlines()) or "MetadataFull")
    async with open_store(settings(tmp_path), discover()):
        pass  # it was closed


async def test_ids_rise_with_time_and_are_32_hex_digits():
    ids = [new_id() for _ in range(100)]
    assert len(set(ids)) == 100
    assert [one[:12] for one in ids] == sorted(one[:12] for one in ids)
    assert all(len(one) == 32 and int(one, 16) >= 0 for one in ids)


async def test_application_without_directory_uses_and_logs_the_default_of_serve(
    tmp_path, monkeypatch, caplog
):
    """Programs for f5aed7d call ``create_app(Settings())``. They must find their store again."""
    monkeypatch.chdir(tmp_path)
    folder = tmp_path / "bleepstore-data"
    async with started(create_app(Settings())):
        assert (folder / "metadata.db").exists()
        assert (folder / "objects").is_dir()
    assert [path.name for path in tmp_path.iterdir()] == [folder.name]
    named = [record.getMessage() for record in caplog.records if "create_app(settings, data=" in record.msg]
    assert [text.partition(":")[0] for text in named] == ["metadata.sqlite.path", "storage.local.root_dir"]
    assert str(folder / "metadata.db") in named[0]


async def test_application_stores_data_in_the_given_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for configured in (Settings(), settings(tmp_path / "configured")):
        async with started(create_app(configured, data="data")):
            assert (tmp_path / "data" / "metadata.db").exists()
            assert (tmp_path / "data" / "objects").is_dir()
    assert [path.name for path in tmp_path.iterdir()] == ["data"]


# --- under another server ---------------------------------------------------------------------------


@contextlib.asynccontextmanager
async def plain_uvicorn(app: App) -> AsyncIterator[str]:
    """Unmodified uvicorn with its own protocol class and lifespan."""
    with socket.create_server(("127.0.0.1", 0)) as listening:
        server = uvicorn.Server(uvicorn.Config(app, lifespan="on", log_config=None))  # type: ignore[arg-type]
        serving = asyncio.create_task(server.serve([listening]))
        await async_wait_for(lambda: server.started or serving.done())
        try:
            yield f"http://127.0.0.1:{listening.getsockname()[1]}"
        finally:
            server.should_exit = True
            await serving


@pytest.mark.full
async def test_plain_uvicorn_runs_the_application(tmp_path):
    app = create_app(settings(tmp_path, buckets=("bucket",)))
    async with plain_uvicorn(app) as endpoint, httpx.AsyncClient(timeout=60) as client:
        body = os.urandom(300_000)
        assert (await client.put(url("PUT", "bucket", "k", endpoint), content=body)).status_code == 200
        assert (await client.get(url("GET", "bucket", "k", endpoint))).content == body
        assert (await client.get(f"{endpoint}/_bleepstore/health/ready")).json() == {"status": "ready"}
    async with started(create_app(settings(tmp_path))):
        pass  # its lifespan closed everything


async def lifespan(app: App) -> list[dict[str, Any]]:
    """The answer of the application to the event for the start."""
    sent: list[dict[str, Any]] = []

    async def receive() -> dict[str, Any]:
        return {"type": "lifespan.startup"}

    async def send(message: Any) -> None:
        sent.append(message)

    await app({"type": "lifespan"}, receive, send)
    return sent


async def test_failed_start_is_reported_to_the_asgi_server(tmp_path):
    app = create_app(settings(tmp_path, buckets=("No",)))
    (event,) = await lifespan(app)
    assert event.keys() == {"type", "message"}
    assert event["type"] == "lifespan.startup.failed"
    assert event["message"].startswith("bucket 'No': ")
    assert "not valid" in event["message"]


async def test_unexpected_failure_of_the_start_is_reported_to_the_asgi_server(tmp_path, monkeypatch, caplog):
    app = create_app(settings(tmp_path))

    async def broken() -> Services:
        raise sqlite3.DatabaseError("something else")

    monkeypatch.setattr(app, "_open_engines", broken)
    assert await lifespan(app) == [{"type": "lifespan.startup.failed", "message": "something else"}]
    assert "the application cannot start" in caplog.text


# --- serve ------------------------------------------------------------------------------------------


class Ends:
    """Servers in this process. Each stops when its pipe is closed, like a worker after the death of its
    supervisor."""

    def __init__(self) -> None:
        self.life, self._death = os.pipe()

    def end(self) -> None:
        os.close(self._death)


@pytest.mark.full
async def test_two_servers_in_one_process_stop_independently(tmp_path):
    plugins = discover()
    running = []
    for name in ("one", "two"):
        ends = Ends()
        ready = asyncio.Event()
        sockets = bind("127.0.0.1", 0)
        port = sockets[0].getsockname()[1]
        configured = settings(tmp_path / name, server=ServerSettings(port=port), buckets=(f"in-{name}",))
        task = asyncio.create_task(
            serve(configured, plugins, sockets, ready.set, parent=ends.life, exit_timeout=None)
        )
        await asyncio.wait_for(ready.wait(), 60)
        running.append((f"http://127.0.0.1:{port}", ends, task))
    (first, first_ends, first_task), (second, second_ends, second_task) = running
    async with httpx.AsyncClient(timeout=60) as client:
        for endpoint, name in ((first, "one"), (second, "two")):
            put = await client.put(url("PUT", f"in-{name}", "key", endpoint), content=name.encode())
            assert put.status_code == 200
        first_ends.end()
        await asyncio.wait_for(first_task, 60)
        assert (await client.get(url("GET", "in-two", "key", second))).content == b"two"
        with pytest.raises(httpx.ConnectError):
            await client.get(first)
    second_ends.end()
    await asyncio.wait_for(second_task, 60)
    for _, ends, _ in running:
        os.close(ends.life)


async def test_serve_raises_the_reason_of_a_failed_start(tmp_path):
    bad = settings(tmp_path, buckets=("No",))
    sockets = bind("127.0.0.1", 0)
    with pytest.raises(StartFailed, match="bucket 'No'"):
        await serve(bad, discover(), sockets, exit_timeout=None)
    sockets[0].close()
