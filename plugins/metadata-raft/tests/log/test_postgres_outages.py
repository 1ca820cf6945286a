"""The log in a real PostgreSQL whose hosts are silent, whose standby is missing, or behind PgBouncer."""

import asyncio
import contextlib
import os
import signal
import socket
import struct
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from pathlib import Path
from typing import Any, TypeAlias

import pytest
from bleepstore_metadata_raft.log.log_contract import Log, LogRisk, LogUnavailable
from bleepstore_metadata_raft.log.postgres import postgres_log
from bleepstore_metadata_raft.log.postgres.postgres_log import PostgresLog

from tests.support.cluster.pgbouncer_process import pgbouncer
from tests.support.cluster.postgres_pair import PostgresPair
from tests.support.cluster.postgres_process import PostgresProcess
from tests.support.waiting import PATIENCE, async_wait_for

pytestmark = pytest.mark.anyio

Connect: TypeAlias = Callable[[str], Awaitable[Log]]
SESSIONS = "FROM pg_stat_activity WHERE application_name = 'bleepstore'"


@pytest.fixture(autouse=True)
def impatient(monkeypatch: pytest.MonkeyPatch) -> None:
    """These tests wait for timeouts, and repeat what fails."""
    monkeypatch.setattr(postgres_log, "TIMEOUT", 1.0)


@pytest.fixture
def postgres(tmp_path: Path) -> Iterator[PostgresProcess]:
    server = PostgresProcess(tmp_path / "postgres")
    server.start()
    yield server
    server.kill()


@pytest.fixture
def pair(tmp_path: Path) -> Iterator[PostgresPair]:
    servers = PostgresPair(tmp_path)
    try:
        servers.start()
        yield servers
    finally:
        servers.kill()


@pytest.fixture
async def connect() -> AsyncIterator[Connect]:
    """Starts clients of the log, which stop after the test."""
    async with contextlib.AsyncExitStack() as ending:

        async def start(dsn: str) -> Log:
            log = PostgresLog(dsn)
            await log.start()
            ending.push_async_callback(log.stop)
            return log

        yield start


async def ask(server: PostgresProcess, query: str) -> Any:
    return await asyncio.to_thread(server.ask, query)


async def succeeds(call: Awaitable[object]) -> bool:
    try:
        await call
    except LogUnavailable:
        return False
    return True


async def insist(log: Log, entry: bytes) -> None:
    await async_wait_for(lambda: succeeds(log.propose("", entry)), f"the entry {entry!r}")


@contextlib.asynccontextmanager
async def following(log: Log) -> AsyncIterator[list[bytes]]:
    """Yield a list that collects the entries that a node would apply."""
    applied: list[bytes] = []

    async def follow() -> None:
        async for entries in log.follow(0):
            applied.extend(entry for _, entry in entries)

    task = asyncio.create_task(follow())
    try:
        yield applied
    finally:
        task.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await task


async def wait_for_message(sender: Log, receiver: Log) -> None:
    received: list[bytes] = []
    receiver.set_receiver(received.append)

    async def has_arrived() -> bool:
        await sender.send(b"message")
        return bool(received)

    await async_wait_for(has_arrived, "a message")


# --- several hosts ------------------------------------------------------------------------------------------


@pytest.mark.system
async def test_missing_synchronous_standby_is_a_risk_for_unprivileged_role_after_failover(
    pair: PostgresPair, connect: Connect
) -> None:
    async def wait_for_risks(*expected: LogRisk) -> None:
        async def has_them() -> bool:
            return await succeeds(log.status()) and await log.risks() == [*expected]

        await async_wait_for(has_them, f"the risks {expected}")

    await ask(pair.primary, "CREATE ROLE plain LOGIN")
    await ask(pair.primary, "ALTER DATABASE postgres OWNER TO plain")
    log = await connect(pair.dsn.replace("bleepstore@", "plain@"))
    await wait_for_risks()

    await asyncio.to_thread(pair.primary.configure, "synchronous_standby_names", "")
    await wait_for_risks(LogRisk.NO_SYNCHRONOUS_STANDBY)
    alone = await connect(pair.primary.dsn)
    await insist(alone, b"entry")
    assert await alone.risks() == []

    pair.silence_primary()
    assert await log.risks() == [LogRisk.NO_SYNCHRONOUS_STANDBY]
    await asyncio.to_thread(pair.promote)
    await wait_for_risks(LogRisk.NO_SYNCHRONOUS_STANDBY)
    await asyncio.to_thread(pair.rebuild_standby)
    await wait_for_risks()


@pytest.mark.system
async def test_log_continues_on_promoted_standby_while_first_host_is_silent(
    pair: PostgresPair, connect: Connect
) -> None:
    running = await connect(pair.dsn)
    await insist(running, b"before")

    pair.silence_primary()
    await asyncio.to_thread(pair.promote)
    starting = await connect(pair.dsn)

    await insist(running, b"after")
    await wait_for_message(starting, running)
    async with following(starting) as applied:
        await async_wait_for(lambda: b"after" in applied)
    assert applied[0] == b"before"


@pytest.mark.system
@pytest.mark.full
async def test_silent_first_host_is_not_tried_for_further_sessions(
    postgres: PostgresProcess, connect: Connect
) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        ports = f"{silent.getsockname()[1]},{postgres.port}"
        log = await connect(f"postgresql://bleepstore@/postgres?host=127.0.0.1,127.0.0.1&port={ports}")
        await insist(log, b"first")
        silent.setblocking(False)
        with contextlib.suppress(BlockingIOError):
            while True:
                silent.accept()[0].close()

        await ask(postgres, f"SELECT count(pg_terminate_backend(pid, 10000)) {SESSIONS}")
        await insist(log, b"second")

        with pytest.raises(BlockingIOError):
            silent.accept()


@pytest.mark.system
@pytest.mark.full
async def test_messages_arrive_again_after_listening_session_goes_silent(
    postgres: PostgresProcess, connect: Connect
) -> None:
    log = await connect(postgres.dsn)
    await wait_for_message(log, log)
    listener = await ask(postgres, f"SELECT pid {SESSIONS} AND query LIKE 'LISTEN%'")

    os.kill(listener, signal.SIGSTOP)
    try:
        await wait_for_message(log, log)
    finally:
        os.kill(listener, signal.SIGCONT)


@pytest.mark.parametrize("password", ["hunter2/x", "x@hunter2:y", "hunter2"])
async def test_password_is_not_logged(
    password: str, connect: Connect, caplog: pytest.LogCaptureFixture
) -> None:
    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        log = await connect(f"postgresql://user:{password}@127.0.0.1:{refusing.getsockname()[1]}/db")
        await async_wait_for(lambda: "cluster.dsn" in caplog.text)

    assert "hunter2" not in caplog.text
    assert "cluster.dsn" in log.outage


# --- a missing standby --------------------------------------------------------------------------------------


@pytest.mark.system
async def test_sessions_do_not_pile_up_while_standby_is_missing(pair: PostgresPair, connect: Connect) -> None:
    log = await connect(pair.dsn)
    await insist(log, b"before")
    pair.standby.kill()

    for _ in range(5):
        assert not await succeeds(log.propose("", b"during"))

    async def no_session_waits_for_lock() -> bool:
        return not await ask(pair.primary, f"SELECT count(*) {SESSIONS} AND wait_event_type = 'Lock'")

    await async_wait_for(no_session_waits_for_lock)
    assert await ask(pair.primary, f"SELECT count(*) {SESSIONS} AND wait_event = 'SyncRep'") == 1
    await wait_for_message(log, await connect(pair.dsn))
    await async_wait_for(lambda: "standby" in log.outage)

    await asyncio.to_thread(pair.standby.start)
    await insist(log, b"after")


@pytest.mark.system
async def test_entry_of_cancelled_commit_is_neither_acknowledged_nor_read_before_standby_has_it(
    pair: PostgresPair, connect: Connect, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(postgres_log, "TIMEOUT", PATIENCE)
    writer = await connect(pair.dsn)
    reader = await connect(pair.dsn)
    await insist(writer, b"before")
    waiting = f"{SESSIONS} AND wait_event = 'SyncRep'"
    async with following(reader) as applied:
        await async_wait_for(lambda: applied)
        pair.standby.kill()

        proposal = asyncio.create_task(succeeds(writer.propose("", b"unreplicated")))
        await async_wait_for(lambda: ask(pair.primary, f"SELECT pg_cancel_backend(pid) {waiting}"))
        assert not await proposal

        async def has_seen_entry() -> bool:
            return len(applied) > 1 or bool(await ask(pair.primary, f"SELECT count(*) {waiting}"))

        await async_wait_for(has_seen_entry)
        assert applied == [b"before"]

        await asyncio.to_thread(pair.standby.start)
        await async_wait_for(lambda: applied == [b"before", b"unreplicated"])


@pytest.mark.system
async def test_lock_of_node_that_went_silent_before_its_commit_is_released(
    postgres: PostgresProcess, connect: Connect
) -> None:
    """https://www.postgresql.org/docs/current/protocol-message-formats.html"""

    def message(kind: bytes, body: bytes) -> bytes:
        return kind + struct.pack("!i", len(body) + 4) + body

    log = await connect(postgres.dsn)
    await insist(log, b"before")
    login = b"\0\3\0\0user\0bleepstore\0database\0postgres\0application_name\0bleepstore\0\0"
    parse = message(b"P", b"\0UPDATE bleepstore_log SET last = last WHERE index = 0\0\0\0")
    bind_and_execute = message(b"B", bytes(8)) + message(b"E", bytes(5))
    with socket.create_connection(("127.0.0.1", postgres.port)) as silent:
        silent.sendall(message(b"", login) + parse + bind_and_execute)  # but no Sync, which would commit
        await async_wait_for(lambda: ask(postgres, f"SELECT count(backend_xid) {SESSIONS}"))

        await insist(log, b"after")


# --- PgBouncer ----------------------------------------------------------------------------------------------


@pytest.mark.system
@pytest.mark.parametrize(
    ("default", "used"), [("off", "on"), ("remote_write", "on"), ("remote_apply", "remote_apply")]
)
async def test_commits_are_synchronous_behind_pgbouncer(
    postgres: PostgresProcess, connect: Connect, tmp_path: Path, default: str, used: str
) -> None:
    await asyncio.to_thread(postgres.configure, "synchronous_commit", default)
    with pgbouncer(tmp_path / "pgbouncer", postgres) as dsn:
        log = await connect(dsn)
        await wait_for_message(log, log)  # a message turns the setting off, but only for its transaction
        column = "ALTER TABLE bleepstore_log ADD mode text DEFAULT current_setting('synchronous_commit')"
        await ask(postgres, column)

        await insist(log, b"entry")

        assert await ask(postgres, "SELECT mode FROM bleepstore_log WHERE index = 1") == used


@pytest.mark.system
async def test_transaction_pooling_is_refused_with_its_cause(
    postgres: PostgresProcess, connect: Connect, tmp_path: Path
) -> None:
    with pgbouncer(tmp_path / "pgbouncer", postgres, pool_mode="transaction") as dsn:
        log = await connect(dsn)

        await async_wait_for(lambda: "pool_mode = session" in log.outage, lambda: log.outage)

        assert not await succeeds(log.propose("", b"entry"))
