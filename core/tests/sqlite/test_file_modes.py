"""Permissions of an existing database."""

import os
import shutil
import stat
from pathlib import Path
from typing import Any

import pytest

from core.tests.sqlite.engine_store import store_of

pytestmark = pytest.mark.anyio

FILES = ("metadata.db", "metadata.db-wal", "metadata.db-shm")


@pytest.fixture
async def killed(start_engine: Any, tmp_path: Path) -> Path:
    """A folder with the files of a store whose server was killed. All users may read it and its files."""
    engine = await start_engine()
    store = store_of(engine)
    bucket = await store.make_bucket()
    await store.put(bucket, "key", data=b"small")
    folder = tmp_path / "killed"
    folder.mkdir()
    folder.chmod(0o755)
    for name in FILES:
        shutil.copyfile(tmp_path / name, folder / name)
        (folder / name).chmod(0o644)
    return folder


def modes(folder: Path) -> list[int]:
    return [stat.S_IMODE((folder / name).stat().st_mode) for name in FILES]


async def test_start_makes_an_older_database_and_its_log_private(start_engine: Any, killed: Path) -> None:
    engine = await start_engine(killed / "metadata.db")
    assert modes(killed) == [0o600] * 3
    assert stat.S_IMODE(killed.stat().st_mode) == 0o755
    _, record = await engine.object("bucket", "key")
    assert record.size == 5


async def test_file_of_another_user_keeps_its_mode(
    start_engine: Any, killed: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: killed.stat().st_uid + 1)
    await start_engine(killed / "metadata.db")
    assert modes(killed) == [0o644] * 3


async def test_mode_that_cannot_be_changed_does_not_stop_a_start(
    start_engine: Any, killed: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: object, **__: object) -> None:
        raise PermissionError

    monkeypatch.setattr(Path, "chmod", refuse)
    engine = await start_engine(killed / "metadata.db")
    assert engine.is_writer
