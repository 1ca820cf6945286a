"""The log in a real PostgreSQL with unusual defaults, with TLS, and with the parameters of libpq."""

import asyncio
import contextlib
import itertools
import socket
from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote

import pytest
from bleepstore_metadata_raft.log.postgres.postgres_log import PostgresLog

from tests.support.certificates import Authority
from tests.support.cluster.pgbouncer_process import pgbouncer
from tests.support.cluster.postgres_process import PostgresProcess
from tests.support.waiting import async_wait_for

pytestmark = [pytest.mark.anyio, pytest.mark.system]

NUMBERS = itertools.count()
HOSTILE = {
    "default_transaction_isolation": "serializable",
    "default_transaction_read_only": "on",
    "default_transaction_deferrable": "on",
    "statement_timeout": "20ms",
    "idle_session_timeout": "500ms",
    "search_path": "",
}


@pytest.fixture(autouse=True)
def patient_log(monkeypatch: pytest.MonkeyPatch) -> None:
    """These tests make each call once, so the server must not be given up on a busy machine."""
    monkeypatch.setattr("bleepstore_metadata_raft.log.postgres.postgres_log.TIMEOUT", 3600)


@pytest.fixture(scope="module")
def authority(tmp_path_factory: pytest.TempPathFactory) -> Authority:
    return Authority.issue(tmp_path_factory.mktemp("authority"))


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory, authority: Authority) -> Iterator[PostgresProcess]:
    process = PostgresProcess(tmp_path_factory.mktemp("log") / "postgres")
    try:
        process.start()
        process.configure("ssl_cert_file", str(authority.certificate))
        process.configure("ssl_key_file", str(authority.key))
        process.configure("ssl", "on")
        yield process
    finally:
        process.kill()


@dataclass
class Role:
    """An unprivileged role that owns a database of the same name."""

    server: PostgresProcess
    name: str

    @property
    def dsn(self) -> str:
        return f"postgresql://{self.name}@127.0.0.1:{self.server.port}/{self.name}"

    async def set_default(self, name: str, value: str) -> None:
        await asyncio.to_thread(self.server.ask, f"ALTER ROLE {self.name} SET {name} = '{value}'")


@pytest.fixture
def role(server: PostgresProcess) -> Role:
    name = f"role{next(NUMBERS)}"
    server.ask(f"CREATE ROLE {name} LOGIN")
    server.ask(f"CREATE DATABASE {name} OWNER {name}")
    return Role(server, name)


@contextlib.asynccontextmanager
async def started(dsn: str) -> AsyncIterator[PostgresLog]:
    log = PostgresLog(dsn)
    await log.start()
    try:
        yield log
    finally:
        await log.stop()


@contextlib.asynccontextmanager
async def connected(dsn: str) -> AsyncIterator[PostgresLog]:
    async with started(dsn) as log:
        await async_wait_for(lambda: log.connections, "a connection")
        yield log


async def append_concurrently(dsn: str) -> None:
    async def append(log: PostgresLog) -> None:
        for _ in range(20):
            await log.propose("", b"entry")

    async with connected(dsn) as first, connected(dsn) as second:
        await asyncio.gather(append(first), append(second))
        assert (await first.status()).last == 40
        await first._fetch("SELECT pg_sleep(0.7)")
        assert (first.connections, second.connections) == (1, 1)


async def test_concurrent_appends_succeed_with_repeatable_read(role: Role) -> None:
    await role.set_default("default_transaction_isolation", "repeatable read")
    await append_concurrently(role.dsn)


async def test_defaults_of_role_are_replaced_behind_pgbouncer(role: Role, tmp_path: Path) -> None:
    for name, value in HOSTILE.items():
        await role.set_default(name, value)
    with pgbouncer(tmp_path / "pgbouncer", role.server, target=f"user={role.name} dbname={role.name}") as dsn:
        await append_concurrently(dsn)


async def test_table_is_found_after_default_search_path_changes(role: Role) -> None:
    async with connected(role.dsn) as log:
        await log.propose("", b"entry")
        await log._fetch("CREATE SCHEMA other")
    await role.set_default("search_path", "other")

    async with connected(role.dsn) as log:
        assert await log.entry(1) == b"entry"
    for query in "search_path=other", "options=-c%20search_path%3Dother":
        async with connected(f"{role.dsn}?{query}") as log:
            assert await log.entry(1) is None


async def test_read_only_server_is_not_written(role: Role, caplog: pytest.LogCaptureFixture) -> None:
    role_of_test = "ALTER ROLE bleepstore SET default_transaction_read_only = off"
    await asyncio.to_thread(role.server.ask, role_of_test)
    async with connected(role.dsn):
        await asyncio.to_thread(role.server.ask, "ALTER SYSTEM SET default_transaction_read_only = on")
        await asyncio.to_thread(role.server.ask, "SELECT pg_reload_conf()")
    try:
        async with started(role.dsn):
            await async_wait_for(lambda: "default_transaction_read_only = on" in caplog.text)
    finally:
        await asyncio.to_thread(role.server.ask, "ALTER SYSTEM RESET default_transaction_read_only")
        await asyncio.to_thread(role.server.ask, "SELECT pg_reload_conf()")


async def test_parameters_of_libpq_take_effect(role: Role) -> None:
    query = (
        "connect_timeout=10&channel_binding=prefer&gssencmode=disable&application_name=node-1&ssl=true"
        "&keepalives_interval=7&tcp_user_timeout=9000&client_encoding=auto&work_mem=5MB"
    )
    async with connected(f"{role.dsn}?{query}") as log:
        (row,) = await log._fetch("SELECT current_setting('application_name'), current_setting('work_mem')")
        assert tuple(row) == ("node-1", "5MB")
        session, *_ = log._connection._sessions._open
        connection = session._transport.get_extra_info("socket")
        assert connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL) == 7


async def test_connect_timeout_replaces_default(role: Role) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        dsn = role.dsn.replace("@", f"@127.0.0.1:{silent.getsockname()[1]},")
        async with connected(f"{dsn}?connect_timeout=1") as log:
            assert (await log.status()).last == 0


async def test_system_authorities_verify_server(
    role: Role, authority: Authority, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    dsn = f"{role.dsn}?sslrootcert=system"
    async with started(dsn):
        await async_wait_for(lambda: "certificate verify failed" in caplog.text)

    monkeypatch.setenv("SSL_CERT_FILE", str(authority.ca))
    async with connected(dsn) as log:
        assert (await log.status()).last == 0
    # The same address, under a name that the certificate lacks.
    async with started(dsn.replace("127.0.0.1", "127.1")):
        await async_wait_for(lambda: "mismatch" in caplog.text)


async def test_only_remote_connection_without_tls_is_a_risk(
    role: Role, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def risks(dsn: str) -> list[str]:
        async with connected(dsn) as log:
            return [risk.name for risk in await log.risks()]

    assert await risks(f"{role.dsn}?sslmode=disable") == []

    monkeypatch.setattr("bleepstore_metadata_raft.log.postgres.postgres_dsn.is_loopback", lambda ip: False)
    assert await risks(f"{role.dsn}?sslmode=disable") == ["NOT_ENCRYPTED"]
    assert await risks(f"{role.dsn}?sslmode=prefer") == []
    assert await risks(role.dsn.replace("127.0.0.1", quote(str(role.server.directory), safe=""))) == []
    # Only the pooler's own connection is encrypted.
    with pgbouncer(tmp_path / "pgbouncer", role.server, server_tls_sslmode="require") as dsn:
        assert await risks(f"{dsn}?sslmode=prefer") == ["NOT_ENCRYPTED"]
