"""``import``, ``export`` and ``scrub`` while a server runs, and on a read-only store."""

import asyncio
import os
import shutil
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from bleepstore.app import create_app
from bleepstore.app.application import App, open_store
from bleepstore.app.plugins.discovery import discover
from bleepstore.cli.main import main
from bleepstore.settings import MetadataSettings, Settings
from bleepstore.sqlite import engine
from bleepstore.sqlite.plugin import SqliteSettings
from bleepstore.upkeep.missing_buckets import find_bucket
from bleepstore_backend_local.plugin import LocalSettings

pytestmark = pytest.mark.anyio

FILES = {"small": b"x" * 100, "big": b"y" * 300_000}


@pytest.fixture
async def app(tmp_path: Path) -> AsyncIterator[App]:
    """A running server with the data directory ``data``."""
    app = create_app(Settings(metadata=MetadataSettings(durability="relaxed")), data=tmp_path / "data")
    await app.start()
    yield app
    await app.stop()


@pytest.fixture
def tree(tmp_path: Path) -> Path:
    """The source of imports: a bucket ``photos`` with FILES."""
    (tmp_path / "tree" / "photos").mkdir(parents=True)
    for name, data in FILES.items():
        (tmp_path / "tree" / "photos" / name).write_bytes(data)
    return tmp_path / "tree"


async def run(*line: object) -> int:
    """The exit code of a command."""
    return await asyncio.to_thread(main, [str(word) for word in line])


def files(folder: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in (folder / "photos").iterdir()}


async def test_import_and_export_work_while_the_server_runs(app, tree, tmp_path, capsys):
    data = tmp_path / "data"
    assert await run("import", data, tree) == 0
    _, row = await app.services.metadata.object("photos", "big")  # visible to the server at once
    assert row is not None
    assert b"".join([piece async for piece in app.services.objects.read(row)]) == FILES["big"]
    assert await run("export", data, tmp_path / "out") == 0
    assert files(tmp_path / "out") == FILES
    assert await run("scrub", data) == 0
    assert "scrubbed 1 blob (" in capsys.readouterr().out
    assert app.services.metadata.is_writer


async def test_import_ends_in_order_when_the_server_does(app, tree, tmp_path, capsys, monkeypatch):
    monkeypatch.setattr(engine, "ROLE_TIMEOUT", 0.1)
    submit = engine.CommandClient.submit

    def submit_and_stop(client, *values):
        monkeypatch.setattr(engine.CommandClient, "submit", submit)
        asyncio.run_coroutine_threadsafe(app.stop(), loop).result()
        return submit(client, *values)

    loop = asyncio.get_running_loop()
    monkeypatch.setattr(engine.CommandClient, "submit", submit_and_stop)
    assert await run("import", tmp_path / "data", tree) == 2
    assert "the writer process has exited" in capsys.readouterr().err
    assert await run("import", tmp_path / "data", tree) == 0
    assert await run("scrub", tmp_path / "data") == 0


async def test_command_continues_with_the_next_server(tmp_path):
    settings = Settings(
        metadata=MetadataSettings(durability="relaxed"),
        sections={
            "metadata.sqlite": SqliteSettings(path=tmp_path / "metadata.db"),
            "storage.local": LocalSettings(root_dir=tmp_path / "objects"),
        },
    )
    first = create_app(settings)
    second = create_app(settings)
    await first.start()
    async with open_store(settings, discover(), shared=True) as services:
        await first.stop()
        await second.start()
        await find_bucket(services, "made", make=True)
        assert await second.services.metadata.bucket("made") is not None
        assert not services.metadata.is_writer
    await second.stop()


async def test_command_that_needs_the_store_alone_is_refused(app, tmp_path, capsys):
    assert await run("compact", tmp_path / "data") == 2
    assert await run("import", tmp_path / "data", "--claim") == 2
    assert capsys.readouterr().err.count("another BleepStore server") == 2


@pytest.mark.full
@pytest.mark.parametrize("ended", [True, False], ids=["of a stopped server", "of a running server"])
async def test_read_only_store_is_exported_and_scrubbed(app, tree, tmp_path, capsys, monkeypatch, ended):
    assert await run("import", tmp_path / "data", tree) == 0
    if ended:
        await app.stop()
    snapshot = tmp_path / "snapshot"
    shutil.copytree(tmp_path / "data", snapshot, ignore=shutil.ignore_patterns("*-socket"))
    assert (snapshot / "metadata.db-wal").exists() != ended
    access = os.access
    monkeypatch.setattr(  # root ignores file modes, so only a read-only mount stops it
        os,
        "access",
        lambda path, mode: mode != os.W_OK or (snapshot not in (path, *path.parents) and access(path, mode)),
    )

    def written() -> dict[Path, int]:
        kept = (path for path in snapshot.rglob("*") if path.is_file() and path.name != "scrubbed")
        return {path: path.stat().st_mtime_ns for path in kept}

    before = written()
    assert await run("export", snapshot, tmp_path / "out") == 0
    assert files(tmp_path / "out") == FILES
    assert await run("scrub", snapshot) == 0
    assert written() == before
    assert await run("import", snapshot, tree) == 2
    assert "nothing can be imported" in capsys.readouterr().err
    assert await run("compact", snapshot) == 2
    assert "mounted read-only" in capsys.readouterr().err
