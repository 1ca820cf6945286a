"""Free pages are returned to the disk."""

import asyncio
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from bleepstore.sqlite import shrinking
from bleepstore.sqlite.shrinking import Shrinking

from core.tests.sqlite.engine_store import store_of
from tests.support.waiting import async_wait_for

pytestmark = pytest.mark.anyio


@pytest.fixture(autouse=True)
def _shrink_soon(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(shrinking, "INTERVAL", 0.01)
    monkeypatch.setattr(shrinking, "REST", 0)
    monkeypatch.setattr(shrinking, "SPARE_PAGES", 50)


@pytest.mark.parametrize("has_ample_space", [True, False])
async def test_database_shrinks_after_objects_are_deleted(
    start_engine: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, has_ample_space: bool
) -> None:
    """If the disk has little free space, a small database is rebuilt instead, which takes less time."""
    monkeypatch.setattr(Shrinking, "_has_ample_space", lambda _: has_ample_space)
    engine = await start_engine()
    store = store_of(engine)
    bucket = await store.make_bucket()
    await asyncio.gather(*(store.put(bucket, f"{number:03}", data=bytes(30_000)) for number in range(100)))
    engine._checkpoints.empty_log()
    size = (tmp_path / "metadata.db").stat().st_size
    assert size > 3_000_000

    await asyncio.gather(*(store.delete(bucket, f"{number:03}") for number in range(99)))

    await async_wait_for(lambda: (tmp_path / "metadata.db").stat().st_size <= 50 * 4096 + 500000)
    remaining = await store.object(bucket, "099")
    assert remaining.size == 30_000
    if has_ample_space:
        assert shrinking.free_pages(engine._writing) >= 50


async def test_file_is_truncated_after_a_reader_has_delayed_the_checkpoint(
    start_engine: Any, tmp_path: Path
) -> None:
    """A commit during the checkpoint has the same effect. No further write of a client follows."""
    engine = await start_engine()
    path = tmp_path / "metadata.db"
    store = store_of(engine)
    bucket = await store.make_bucket()
    await asyncio.gather(*(store.put(bucket, f"{number:03}", data=bytes(30_000)) for number in range(30)))
    checkpoints = engine._checkpoints
    checkpoints.empty_log()
    size = path.stat().st_size

    with closing(sqlite3.connect(path, isolation_level=None)) as reader:
        reader.execute("BEGIN")
        reader.execute("SELECT seq FROM state").fetchall()
        await asyncio.gather(*(store.delete(bucket, f"{number:03}") for number in range(30)))
        commits_after_deletion = checkpoints._commits
        await async_wait_for(lambda: checkpoints._folded >= commits_after_deletion + 2)
        assert path.stat().st_size == size

    await async_wait_for(lambda: path.stat().st_size < size)
