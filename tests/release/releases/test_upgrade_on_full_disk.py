"""The store of an earlier release opens although its rows cannot get their checksums."""

import os
import re
from contextlib import closing

import pytest
from bleepstore.metadata.commands import DeleteObject
from bleepstore.sqlite import schema
from bleepstore.sqlite.checksums.row_checksums import checksummed_tables, has_checksum_tables
from bleepstore.sqlite.copying import first_damage
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED
from bleepstore.sqlite.engine import SqliteEngine
from bleepstore.sqlite.snapshot import SnapshotEngine

from tests.support.releases.archives import archive_of, unpack
from tests.support.waiting import async_wait_for

pytestmark = pytest.mark.anyio

PLAIN_OBJECTS = """SELECT name, CAST(key AS TEXT) FROM current JOIN buckets ON id = bucket_id
    WHERE version IS NULL AND name NOT GLOB '*@*'"""


@pytest.fixture
def anyio_backend():
    return "asyncio"


def database_of(release, folder):
    return unpack(archive_of(release), folder, "data") / "data/metadata.db"


def ask(database, question):
    with closing(schema.connect(database, read_only=True)) as connection:
        return question(connection)


def fill_disk(monkeypatch):
    statvfs = os.statvfs
    monkeypatch.setattr(
        os, "statvfs", lambda path: os.statvfs_result((*statvfs(path)[:3], 30, 30, *statvfs(path)[5:]))
    )


def use_up_quota(monkeypatch):
    begin_checksums = schema.begin_checksums

    def without_new_pages(connection):
        connection.execute("VACUUM")
        connection.execute("PRAGMA max_page_count = 1")
        try:
            begin_checksums(connection)
        finally:
            connection.execute("PRAGMA max_page_count = 1000000")

    monkeypatch.setattr(schema, "begin_checksums", without_new_pages)


@pytest.mark.parametrize("take_room", [fill_disk, use_up_quota])
async def test_full_store_deletes_objects_and_gets_checksums_at_the_next_start(
    take_room, tmp_path, monkeypatch, caplog
):
    database = database_of("75fe60f", tmp_path)  # the last release without checksums of rows
    engine = SqliteEngine(database, durable=False)
    with monkeypatch.context() as patch:
        take_room(patch)
        await engine.start()
    try:
        assert re.search("disk is full.* checksums", caplog.text)
        for number, (name, key) in enumerate(
            ask(database, lambda db: db.execute(PLAIN_OBJECTS).fetchmany(20))
        ):
            bucket, _ = await engine.object(name, key)
            await engine.apply(DeleteObject(id=f"{number:032}", at=1, bucket=bucket.id, key=key))
            assert (await engine.object(name, key))[1] is None
        assert not ask(database, has_checksum_tables)
    finally:
        await engine.stop()
    await seal_all(database)


async def seal_all(database):
    engine = SqliteEngine(database, durable=False)
    await engine.start()
    try:
        await async_wait_for(lambda: ask(database, checksummed_tables) == [*CHECKSUMMED])
    finally:
        await engine.stop()
    assert first_damage(database) is None


@pytest.mark.parametrize("release", ["f5aed7d", "e4efe20", "d012972", "bc53116", "75fe60f"])
async def test_read_only_store_is_read_and_its_reader_uses_checksums_that_come_later(release, tmp_path):
    database = database_of(release, tmp_path)
    name, key = ask(database, lambda db: db.execute(PLAIN_OBJECTS).fetchone())
    database.with_name("metadata.db-server").unlink(missing_ok=True)
    engine = SnapshotEngine(database, "read-only")
    await engine.attach()
    try:
        _, before = await engine.object(name, key)
        assert not await engine.find_damage()
        assert not ask(database, has_checksum_tables)
        await seal_all(database)
        assert (await engine.object(name, key))[1] == before
    finally:
        await engine.stop()
