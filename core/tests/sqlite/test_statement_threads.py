"""Statements in threads, and callers that are cancelled."""

import asyncio
import sqlite3
import threading
from pathlib import Path

import pytest
from bleepstore.sqlite.schema import connect
from bleepstore.sqlite.statement_threads import in_thread

pytestmark = pytest.mark.anyio
ENDLESS = "WITH RECURSIVE n(i) AS (SELECT begun() UNION ALL SELECT i FROM n) SELECT count(*) FROM n"


async def test_cancelled_caller_interrupts_the_statement_and_waits_for_its_end(tmp_path: Path) -> None:
    connection = connect(tmp_path / "a.db", read_only=False)
    begun = threading.Event()
    errors = []
    connection.create_function("begun", 0, lambda: begun.set() or 1)

    def work() -> None:
        try:
            connection.execute(ENDLESS).fetchone()
        except sqlite3.OperationalError as error:
            errors.append(str(error))

    caller = asyncio.create_task(in_thread(connection, work))
    await asyncio.to_thread(begun.wait)
    caller.cancel()
    with pytest.raises(asyncio.CancelledError):
        await caller
    assert errors == ["interrupted"]
    connection.close()


async def test_result_and_failure_come_from_the_thread(tmp_path: Path) -> None:
    connection = connect(tmp_path / "a.db", read_only=False)
    cursor = await in_thread(connection, connection.execute, "SELECT 7")
    assert cursor.fetchone() == (7,)
    with pytest.raises(sqlite3.OperationalError, match="no such table"):
        await in_thread(connection, connection.execute, "SELECT * FROM missing")
    connection.close()
