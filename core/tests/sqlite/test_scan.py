"""The threads of scans: their end after a cancellation, and their priority."""

import asyncio
import os
import sqlite3
import sys
import threading
from pathlib import Path
from typing import Any

import pytest
from bleepstore.metadata import Search
from bleepstore.sqlite.engine import SqliteEngine
from bleepstore.sqlite.scan import NICENESS, Scan

from tests.support.waiting import async_wait_for

pytestmark = pytest.mark.anyio


async def test_scan_that_is_cancelled_while_it_opens_leaves_no_thread(tmp_path: Path) -> None:
    """Its thread would report to an event loop that has ended."""
    may_open = threading.Event()
    opened = []

    class SlowScan(Scan):
        def _connect(self) -> Any:
            may_open.wait(60)
            opened.append(threading.current_thread())
            return sqlite3.connect(":memory:", check_same_thread=False)

    scanning = asyncio.create_task(SlowScan(tmp_path / "metadata.db").known(["a"]))
    await asyncio.sleep(0)
    await async_wait_for(lambda: threading.active_count() != 1)

    scanning.cancel()
    for _ in range(10):
        await asyncio.sleep(0)
    assert not scanning.done()

    may_open.set()
    with pytest.raises(asyncio.CancelledError):
        await scanning
    (thread,) = opened
    thread.join(60)
    assert not thread.is_alive()


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has priorities of threads")
async def test_search_runs_with_a_lower_priority_than_requests(tmp_path: Path) -> None:
    engine = SqliteEngine(tmp_path / "metadata.db", durable=False)
    await engine.start()
    priorities = []

    class WatchedScan(Scan):
        def _connect(self) -> sqlite3.Connection:
            priorities.append(os.getpriority(os.PRIO_PROCESS, threading.get_native_id()))
            return super()._connect()

    scan = WatchedScan(tmp_path / "metadata.db")
    own_priority = os.getpriority(os.PRIO_PROCESS, threading.get_native_id())
    try:
        await scan.search(1, Search(limit=1), "", 0)
        await scan.known(["a"])
    finally:
        await engine.stop()

    search_priority, known_priority = priorities
    assert search_priority == min(own_priority + NICENESS, 19)
    assert known_priority == own_priority
    assert os.getpriority(os.PRIO_PROCESS, threading.get_native_id()) == own_priority
