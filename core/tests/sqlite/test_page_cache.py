"""Reads that wait for the disk: which thread waits, and how long the threads prefetch afterwards."""

import resource
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from bleepstore.sqlite.concurrency import page_cache as module
from bleepstore.sqlite.concurrency.page_cache import PagePrefetcher

from core.tests.sqlite.engine_store import store_of

pytestmark = pytest.mark.anyio


@pytest.fixture
def disk(monkeypatch: pytest.MonkeyPatch) -> SimpleNamespace:
    """Simulates the bytes that this thread reads from the disk, and the time."""
    disk = SimpleNamespace(ru_inblock=0, now=1000.0)
    monkeypatch.setattr(resource, "RUSAGE_THREAD", 1, raising=False)  # macOS lacks it
    monkeypatch.setattr(resource, "getrusage", lambda who: disk)
    monkeypatch.setattr(module, "monotonic", lambda: disk.now)
    return disk


def test_slow_disk_read_starts_prefetching_for_a_hundred_times_as_long(
    disk: SimpleNamespace, tmp_path: Path
) -> None:
    prefetcher = PagePrefetcher(tmp_path / "metadata.db")
    assert not prefetcher.likely
    disk.ru_inblock = 8
    prefetcher.took(0.01)
    disk.now += 0.99
    assert prefetcher.likely
    disk.now += 0.02
    assert not prefetcher.likely
    prefetcher.close()


def test_waiting_for_a_processor_does_not_start_prefetching(disk: SimpleNamespace, tmp_path: Path) -> None:
    prefetcher = PagePrefetcher(tmp_path / "metadata.db")
    prefetcher.took(0.5)
    assert not prefetcher.likely
    prefetcher.close()


async def test_row_prefetched_by_a_thread_is_read_unchanged(
    start_engine: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    fetched: list[Any] = []
    read = PagePrefetcher._read

    def watched(prefetcher: PagePrefetcher, sql: str, values: tuple[Any, ...]) -> None:
        read(prefetcher, sql, values)
        fetched.append(values[1])

    monkeypatch.setattr(PagePrefetcher, "_read", watched)
    engine = await start_engine()
    store = store_of(engine)
    bucket = await store.make_bucket()
    await store.put(bucket, "k", data=b"small", blob="b")
    engine._reader.prefetcher.until = float("inf")

    _, record = await engine.object("bucket", "k", data=True)
    _, missing_record = await engine.object("bucket", "none")
    in_missing_bucket = await engine.object("nowhere", "k")

    assert record.data == b"small"
    assert missing_record is None
    assert in_missing_bucket == (None, None)
    assert fetched == [b"k", b"none"]
