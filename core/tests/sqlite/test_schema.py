"""Opening a database: files that are not a database of this version are refused and left unchanged."""

import asyncio
import sqlite3
import threading
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from bleepstore.metadata import MetadataFailed, MetadataUnavailable
from bleepstore.metadata.commands import CountUsage, FollowEvents, PutBucketDocument
from bleepstore.settings import MetadataSettings, Settings
from bleepstore.sqlite import checkpoints, scan, schema
from bleepstore.sqlite.plugin import SqliteSettings, build
from bleepstore.sqlite.schema import connect
from bleepstore.storage import Damaged

from core.tests.sqlite.engine_store import store_of

pytestmark = [pytest.mark.anyio, pytest.mark.ci]


def execute(path: Path, *statements: str) -> None:
    connection = sqlite3.connect(path, isolation_level=None)
    for statement in statements:
        connection.execute(statement)
    connection.close()


async def refusal(start_engine: Any) -> str:
    """Start an engine, check that this fails with one line, and return this line."""
    with pytest.raises(MetadataFailed) as caught:
        await start_engine()
    assert "\n" not in str(caught.value)
    return str(caught.value)


async def test_fresh_database_has_our_application_id(start_engine: Any, tmp_path: Path) -> None:
    engine = await start_engine(tmp_path / "new" / "folder" / "metadata.db")
    connection = connect(tmp_path / "new" / "folder" / "metadata.db", read_only=True)
    assert connection.execute("PRAGMA application_id").fetchone() == (schema.APPLICATION_ID,)
    assert connection.execute("PRAGMA user_version").fetchone() == (schema.SCHEMA_VERSION,)
    assert connection.execute("PRAGMA journal_mode").fetchone() == ("wal",)
    connection.row_factory = sqlite3.Row
    state = connection.execute("SELECT * FROM state").fetchone()
    assert state["store_id"] == engine.store_id
    assert state["feature_level"] == schema.FIRST_LEVEL
    assert state["seq"] == 0
    assert state["applied_index"] == 0
    connection.close()


@pytest.mark.parametrize(
    ("options", "synchronous"),
    [pytest.param({}, 2, id="default"), pytest.param({"durability": "relaxed"}, 1, id="relaxed")],
)
async def test_durable_engine_syncs_every_commit(tmp_path: Path, options: Any, synchronous: int) -> None:
    """SQLite makes the calls. On macOS, only ``fullfsync`` reaches the disk: https://sqlite.org/pragma.html."""
    settings = Settings(metadata=MetadataSettings(**options))
    context: Any = SimpleNamespace(settings=settings, section=SqliteSettings(path=tmp_path / "metadata.db"))
    for database in ("new", "existing"):
        engine: Any = build(context)
        await engine.start()
        try:
            for connection, name, value in [
                (engine._writing, "synchronous", synchronous),
                (engine._writing, "fullfsync", 1),
                (engine._writing, "checkpoint_fullfsync", 1),
                (engine._checkpoints._connection, "synchronous", 1),
                (engine._checkpoints._connection, "checkpoint_fullfsync", 1),
            ]:
                assert connection.execute(f"PRAGMA {name}").fetchone() == (value,), (database, name)
        finally:
            await engine.stop()


@pytest.mark.parametrize("content", ["", "PRAGMA journal_mode = WAL"], ids=["new", "cut off"])
async def test_fresh_database_gives_free_pages_back(start_engine: Any, tmp_path: Path, content: str) -> None:
    """The first start may have been interrupted: SQLite ignores the setting in a file with content."""
    execute(tmp_path / "metadata.db", content)
    await start_engine()
    connection = connect(tmp_path / "metadata.db", read_only=True)
    assert connection.execute("PRAGMA auto_vacuum").fetchone() == (2,)
    connection.close()


async def test_deletions_do_not_write_the_deleted_data_to_the_log(start_engine: Any, tmp_path: Path) -> None:
    """Some builds of SQLite do so by default, and a full disk has no space for it."""
    engine = await start_engine()
    store = store_of(engine)
    bucket = await store.make_bucket()
    await asyncio.gather(*(store.put(bucket, f"{index:03}", data=bytes(30_000)) for index in range(100)))
    engine._checkpoints.empty_log()
    await asyncio.gather(*(store.delete(bucket, f"{index:03}") for index in range(100)))
    _, pages, _ = engine._writing.execute("PRAGMA wal_checkpoint(PASSIVE)").fetchone()
    assert pages * 4096 < 100 * 30_000 // 5


async def test_database_of_another_program_is_refused_and_unchanged(
    start_engine: Any, tmp_path: Path
) -> None:
    path = tmp_path / "metadata.db"
    execute(path, "CREATE TABLE songs (title TEXT)", "INSERT INTO songs VALUES ('Blackbird')")
    before = path.read_bytes()
    message = await refusal(start_engine)
    assert "not a BleepStore database" in message
    assert path.read_bytes() == before


@pytest.mark.parametrize(
    ("change", "facts"),
    [
        pytest.param(
            "PRAGMA user_version = 3",
            ["schema version 3", "reads version 2", "newer release"],
            id="newer schema",
        ),
        pytest.param("UPDATE state SET feature_level = 99", ["needs feature level 99"], id="newer features"),
        pytest.param("DELETE FROM state", ["is damaged"], id="no state row"),
        pytest.param("DROP TABLE state", ["no such table: state"], id="no state table"),
        pytest.param("DROP TABLE sinks", ["no such table: sinks"], id="no sinks table"),
    ],
)
async def test_database_of_another_version_is_refused(
    start_engine: Any, tmp_path: Path, change: str, facts: list[str]
) -> None:
    engine = await start_engine()
    await engine.stop()
    execute(tmp_path / "metadata.db", change)

    message = await refusal(start_engine)

    for fact in facts:
        assert fact in message


@pytest.mark.parametrize(
    "content",
    [b"no database at all, but a text that is longer than its header is" * 100, b"\0" * 8192],
    ids=["text", "zeros"],
)
async def test_file_that_is_not_a_database_is_refused(
    start_engine: Any, tmp_path: Path, content: bytes
) -> None:
    (tmp_path / "metadata.db").write_bytes(content)
    message = await refusal(start_engine)
    assert "not a database" in message


async def test_refused_database_can_be_opened_after_its_repair(start_engine: Any, tmp_path: Path) -> None:
    """The failed start leaves no lock and no open connection."""
    engine = await start_engine()
    await engine.stop()
    execute(tmp_path / "metadata.db", "PRAGMA user_version = 3")
    await refusal(start_engine)
    execute(tmp_path / "metadata.db", f"PRAGMA user_version = {schema.SCHEMA_VERSION}")
    engine = await start_engine()
    assert engine.is_writer


OLD_TABLES = {
    "uploads": ("handle",),
    "garbage": ("handle", "bucket", "key"),
    "state": ("counted", "gains"),
    "history": ("since",),
    "events": ("version", "origin"),
}
"""Columns that version 1 did not have."""


def make_version_1(path: Path) -> None:
    """A database of version 1, with rows in every table that has changed since."""
    statements = [
        f"ALTER TABLE {table} DROP COLUMN {name}" for table, names in OLD_TABLES.items() for name in names
    ]
    execute(path, *statements, "DROP TABLE intents", "DROP TABLE usage", "PRAGMA user_version = 1")


def shape(path: Path) -> dict[str, set[tuple[Any, ...]]]:
    """The schema version, the indexes, and the columns of each table."""
    connection = sqlite3.connect(path)
    parts = {
        "version": set(connection.execute("PRAGMA user_version")),
        "indexes": set(connection.execute("SELECT name, sql FROM sqlite_master WHERE type = 'index'")),
    }
    columns = 'SELECT name, type, "notnull", dflt_value, pk FROM pragma_table_info(?)'
    for (table,) in connection.execute("SELECT name FROM sqlite_master WHERE type = 'table'").fetchall():
        parts[table] = set(connection.execute(columns, (table,)))
    connection.close()
    return parts


async def test_older_database_is_migrated_with_all_its_content(start_engine: Any, tmp_path: Path) -> None:
    path = tmp_path / "metadata.db"
    engine = await start_engine()
    store = store_of(engine)
    bucket = await store.make_bucket()
    await store.put(bucket, "k", blob="old")
    await store.put(bucket, "k", blob="new")
    upload = await store.begin(bucket, "m")
    await store.part(upload, 1, blob="part")
    before = await store.everything(bucket)
    current_shape = shape(path)
    counted = await engine.usage(bucket.owner, bucket.id)
    await engine.stop()
    make_version_1(path)
    assert shape(path) != current_shape

    engine = await start_engine()
    store.engine = engine

    assert await store.everything(bucket) == before
    assert await store.upload(bucket, upload) == replace(upload, generation=1)
    assert list(await engine.intents(10)) == []
    assert await engine.usage(bucket.owner, bucket.id) == counted
    await store.complete(bucket, upload, (1, 1))
    await engine.stop()
    assert shape(path) == current_shape


async def test_database_from_before_versions_keeps_its_feature_level_until_versioning_is_turned_on(
    start_engine: Any, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    path = tmp_path / "metadata.db"
    engine = await start_engine()
    store = store_of(engine)
    bucket = await store.make_bucket()
    await store.put(bucket, "k", blob="old")
    await engine.stop()
    current_shape = shape(path)
    execute(
        path,
        "DROP TABLE locks",
        "DROP INDEX history_null",
        "ALTER TABLE history DROP COLUMN since",
        "ALTER TABLE events DROP COLUMN version",
        "ALTER TABLE events DROP COLUMN origin",
        "UPDATE state SET feature_level = 2",
    )

    engine = await start_engine()
    store.engine = engine
    assert shape(path) == current_shape

    def level() -> int:
        return engine._writing.execute("SELECT feature_level FROM state").fetchone()[0]

    await store.put(bucket, "k", blob="new")
    await store.apply(PutBucketDocument, bucket=bucket.id, name="tagging", body=b"<Tagging/>")
    await store.apply(PutBucketDocument, bucket=bucket.id, name="lifecycle", body=None)
    await store.apply(FollowEvents, sinks=("kit",), followers=("kit",))
    await store.apply(CountUsage, bucket=bucket.id)
    assert level() == 2

    await store.apply(PutBucketDocument, bucket=bucket.id, name="versioning", body=b"Enabled")
    assert level() == 3
    (message,) = caplog.messages
    assert "feature level 3" in message
    assert "0.8" in message.split()  # the oldest release to which the store can be downgraded


async def test_writes_of_an_older_version_are_counted_at_the_next_start(
    start_engine: Any, tmp_path: Path
) -> None:
    """An older version does not count usage, and can open the database until a quota is set."""
    path = tmp_path / "metadata.db"
    engine = await start_engine()
    store = store_of(engine)
    bucket = await store.make_bucket()
    deleted_bucket = await store.make_bucket("gone")
    await store.put(bucket, "k", size=10)
    await engine.stop()
    execute(
        path,
        "INSERT INTO current SELECT bucket_id, x'6c', 99, version, 5, etag, modified, owner, attributes, "
        "acl, tags, 'other', token, inline, segments, parts FROM current",
        f"DELETE FROM buckets WHERE id = {deleted_bucket.id}",
        "UPDATE state SET seq = 99",
    )

    engine = await start_engine()

    used = await engine.usage(bucket.owner, bucket.id)
    assert used.objects == 2
    assert used.bytes == 15
    assert await engine.is_counted(bucket)
    used = await engine.usage(bucket.owner)
    assert used.objects == 2
    assert used.bytes == 15


async def test_interrupted_migration_changes_nothing(
    start_engine: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    engine = await start_engine()
    await engine.stop()
    make_version_1(tmp_path / "metadata.db")
    before = shape(tmp_path / "metadata.db")
    monkeypatch.setitem(schema.MIGRATIONS, 1, schema.MIGRATIONS[1] + "SELECT * FROM absent;")

    message = await refusal(start_engine)
    assert "no such table: absent" in message
    assert shape(tmp_path / "metadata.db") == before

    monkeypatch.undo()
    engine = await start_engine()
    assert engine.is_writer


@pytest.mark.parametrize("name", ["metadata.db", "metadata.db-server", "metadata.db-readers"])
async def test_path_that_cannot_be_opened_is_refused(start_engine: Any, tmp_path: Path, name: str) -> None:
    if name.endswith("readers"):
        (tmp_path / name).touch()
    else:
        (tmp_path / name).mkdir()
    message = await refusal(start_engine)
    assert str(tmp_path) in message


async def test_folder_that_is_a_file_is_refused(start_engine: Any, tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    with pytest.raises(MetadataFailed, match="file"):
        await start_engine(tmp_path / "file" / "metadata.db")
    with pytest.raises(MetadataFailed, match="file"):
        await start_engine(tmp_path / "file" / "folder" / "metadata.db")


async def test_sqlite_without_update_from_is_refused(start_engine: Any, monkeypatch: Any) -> None:
    monkeypatch.setattr(sqlite3, "sqlite_version_info", (3, 32, 3))
    with pytest.raises(MetadataFailed, match=r"SQLite 3\.33 or newer"):
        await start_engine()


# --- damage ------------------------------------------------------------------------------------------------


async def damaged(start_engine: Any, path: Path, table: str) -> Any:
    """An engine over a database in which the pages of one table are overwritten."""
    engine = await start_engine()
    bucket = await store_of(engine).make_bucket()
    await store_of(engine).put(bucket, "k", data=b"small")
    await engine.stop()
    connection = sqlite3.connect(path)
    (page,) = connection.execute("SELECT rootpage FROM sqlite_master WHERE name = ?", (table,)).fetchone()
    (size,) = connection.execute("PRAGMA page_size").fetchone()
    connection.close()
    with path.open("r+b") as file:
        file.seek((page - 1) * size)
        file.write(b"\xa5" * size)
    return await start_engine()


async def test_damaged_database_raises_instead_of_reporting_absence(
    start_engine: Any, tmp_path: Path
) -> None:
    engine = await damaged(start_engine, tmp_path / "metadata.db", "current")
    store = store_of(engine)
    bucket = await engine.bucket("bucket")
    for read in (
        engine.object("bucket", "k"),
        engine.list_objects(bucket.id, prefix="", delimiter="", after="", limit=10),
        engine.known(["blob"]),
    ):
        with pytest.raises(MetadataUnavailable, match="malformed"):
            await read
    with pytest.raises(MetadataUnavailable, match="malformed"):
        await store.put(bucket, "k")

    another = await store.make_bucket("another")
    assert another.name == "another"


async def test_damaged_database_is_reported_in_one_line_at_start(start_engine: Any, tmp_path: Path) -> None:
    with pytest.raises(MetadataFailed, match="malformed") as caught:
        await damaged(start_engine, tmp_path / "metadata.db", "state")
    assert "\n" not in str(caught.value)


async def test_inline_bytes_are_checked(start_engine: Any, tmp_path: Path) -> None:
    """Damaged bytes are never returned."""
    engine = await start_engine()
    store = store_of(engine)
    bucket = await store.make_bucket()
    await store.put(bucket, "k", data=b"small", blob="b")
    execute(tmp_path / "metadata.db", "UPDATE inline SET data = x'736d616c6d'")
    with pytest.raises(Damaged):
        await engine.object("bucket", "k", data=True)
    with pytest.raises(Damaged):
        await engine.inline_data("b")
    assert (await store.object(bucket, "k")).size == 5
    execute(tmp_path / "metadata.db", "DELETE FROM inline")
    with pytest.raises(Damaged):
        await engine.object("bucket", "k", data=True)


async def test_listings_do_not_wait_for_upkeep_that_looks_at_every_row(
    start_engine: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Such a scan takes seconds with ten million keys."""
    engine = await start_engine()
    bucket = await store_of(engine).make_bucket()
    may_connect = threading.Event()

    def connect_later(*arguments: Any, **options: Any) -> sqlite3.Connection:
        may_connect.wait(30)
        return connect(*arguments, **options)

    monkeypatch.setattr(scan, "connect", connect_later)
    scanning = asyncio.create_task(engine.known(["blob"]))
    try:
        page = await engine.list_objects(bucket.id, prefix="", delimiter="", after="", limit=10)
        assert not page.entries
        assert not scanning.done()
    finally:
        may_connect.set()
    assert await scanning == set()


@pytest.mark.parametrize("stopped", [False, True], ids=["cancelled", "engine stopped"])
async def test_interrupted_long_read_ends_its_thread(
    start_engine: Any, monkeypatch: pytest.MonkeyPatch, stopped: bool
) -> None:
    engine = await start_engine()
    begun = threading.Event()

    def connect_with_signal(*arguments: Any, **options: Any) -> sqlite3.Connection:
        connection = connect(*arguments, **options)
        connection.create_function("begun", 0, lambda: begun.set() or 0)
        return connection

    monkeypatch.setattr(scan, "connect", connect_with_signal)
    monkeypatch.setattr(
        scan,
        "_KNOWN",
        "WITH RECURSIVE n (x) AS (SELECT begun() UNION ALL SELECT x + 1 FROM n) SELECT ?1 FROM n WHERE x < 0",
    )
    reading = asyncio.create_task(engine.known(["blob"]))
    async with asyncio.timeout(60):
        await asyncio.to_thread(begun.wait, 60)
        (thread,) = [thread for thread in threading.enumerate() if "_connection_worker" in thread.name]
        if stopped:
            await engine.stop()
            with pytest.raises(MetadataUnavailable):
                await reading
        else:
            reading.cancel()
            await asyncio.wait((reading,))
            assert reading.cancelled()
        await asyncio.to_thread(thread.join)


# --- the write-ahead log -----------------------------------------------------------------------------------


async def test_log_is_bounded_during_continuous_short_reads(
    start_engine: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It is reset after a limited number of pages."""
    monkeypatch.setattr(checkpoints, "LOG_PAGES", 500)
    monkeypatch.setattr(checkpoints, "INTERVAL", 0.01)
    engine = await start_engine()
    worker = await start_engine()
    store = store_of(engine)
    bucket = await store.make_bucket()
    done = False

    async def read(reader: Any) -> None:
        while not done:
            await reader.object("bucket", "k")
            await reader.list_objects(bucket.id, prefix="", delimiter="/", after="", limit=100)

    readers = [asyncio.create_task(read(reader)) for reader in (engine, worker)]
    written = 0
    async with asyncio.timeout(60):
        while written < 4 * (tmp_path / "metadata.db-wal").stat().st_size:
            await asyncio.gather(
                *(store.put(bucket, f"{written}-{index}", data=bytes(20_000)) for index in range(20))
            )
            written += 20 * 20_000
    done = True
    await asyncio.gather(*readers)


async def test_log_shrinks_after_a_long_read_has_ended(
    start_engine: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(schema, "LOG_BYTES", 1_000_000)
    monkeypatch.setattr(checkpoints, "LOG_PAGES", 500)
    monkeypatch.setattr(checkpoints, "INTERVAL", 0.01)
    engine = await start_engine()
    store = store_of(engine)
    bucket = await store.make_bucket()
    log = tmp_path / "metadata.db-wal"
    long_reader = connect(tmp_path / "metadata.db", read_only=True)
    long_reader.execute("BEGIN")
    long_reader.execute("SELECT * FROM buckets").fetchall()
    for number in range(30):
        await asyncio.gather(
            *(store.put(bucket, f"{number}-{index}", data=bytes(20_000)) for index in range(20))
        )
    assert log.stat().st_size > 10_000_000
    long_reader.close()
    async with asyncio.timeout(60):
        while log.stat().st_size > 1_000_000:
            await store.put(bucket, "after", data=bytes(1000))


def test_reader_cannot_write(new_database: Callable[[], sqlite3.Connection], tmp_path: Path) -> None:
    schema.open_writer(tmp_path / "metadata.db", durable=False, new_store_id=lambda: "id").close()
    connection = connect(tmp_path / "metadata.db", read_only=True)
    with pytest.raises(sqlite3.OperationalError, match="readonly"):
        connection.execute("DELETE FROM state")
    connection.close()


async def test_store_counts_as_new_until_its_first_write(
    start_engine: Any, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level("INFO", "bleepstore")
    engine = await start_engine()
    (message,) = caplog.messages
    assert str(tmp_path / "metadata.db") in message
    assert "new and empty" in message

    await store_of(engine).make_bucket()
    await engine.stop()
    caplog.clear()
    await start_engine()
    assert caplog.messages == []
