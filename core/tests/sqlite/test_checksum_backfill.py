"""The rows of an older release get their checksums in steps, while clients write."""

import random
import sqlite3
from contextlib import closing

import pytest
from bleepstore.metadata import MetadataDamaged
from bleepstore.problems import Problems
from bleepstore.sqlite import engine
from bleepstore.sqlite.checksums import backfill
from bleepstore.sqlite.checksums.backfill import FillChecksums
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED
from bleepstore.sqlite.integrity import damaged_metadata
from bleepstore.testing.metadata import Store
from bleepstore_testing.kits.metadata.version_tests import set_versioning

pytestmark = [pytest.mark.anyio, pytest.mark.ci]

DROP_CHECKSUMS = "".join(f"DROP TABLE {table}_seals;" for table in CHECKSUMMED) + "DROP TABLE seal_progress"


@pytest.fixture
async def store(tmp_path, monkeypatch):
    """A store with many versions of one key. Only the test's own commands add missing checksums."""

    async def no_filling(*_):
        pass

    monkeypatch.setattr(engine, "fill_in_background", no_filling)
    monkeypatch.setattr(backfill, "ROWS", 4)
    store = Store(lambda: engine.SqliteEngine(tmp_path / "metadata.db", durable=False, token="one"))
    await store.open()
    store.bucket = await store.make_bucket()
    await set_versioning(store, store.bucket)
    for key in "abcdefgh" + "d" * 30:
        await store.put(store.bucket, key)
    yield store
    await store.close()


async def run_older_release(store, tmp_path, script):
    await store.close()
    with closing(sqlite3.connect(tmp_path / "metadata.db")) as database:
        database.executescript(f"UPDATE state SET gains = rtrim(gains); {script}")
    await store.open()


async def progress(store):
    (value,) = (
        measure.value
        for measure in await store.engine.measures()
        if measure.name == "checksum_progress_ratio"
    )
    return value


@pytest.mark.parametrize(
    "script",
    [
        pytest.param(DROP_CHECKSUMS, id="no checksums"),
        pytest.param(
            "UPDATE current SET modified = 5; UPDATE history SET since = 5", id="outdated checksums"
        ),
    ],
)
async def test_fill_during_writes_and_restarts_gives_every_row_a_checksum(store, tmp_path, script):
    await run_older_release(store, tmp_path, script)
    chance = random.Random(1)
    ratios = []
    while (ratio := await progress(store)) < 1:
        ratios.append(ratio)
        await store.apply(FillChecksums, total=40)
        key = chance.choice("abcddddefghij")
        if chance.random() < 0.6:
            await store.put(store.bucket, key)
        else:
            await store.delete(store.bucket, key)
        if len(ratios) % 5 == 0:
            await store.reopen()
        assert not await store.engine.find_damage()
    assert ratios == sorted(ratios)
    assert ratios[0] == 0
    assert ratios[-1] > 0

    # Every row has a checksum now, so every change is found.
    with closing(sqlite3.connect(tmp_path / "metadata.db")) as database, database:
        changed = database.execute("UPDATE history SET modified = 1").rowcount
    assert len(await store.engine.find_damage()) == changed


async def test_old_row_with_invalid_text_does_not_stop_the_fill(store, tmp_path):
    damage = "UPDATE current SET etag = CAST(x'ff' AS TEXT) WHERE key = CAST('b' AS BLOB)"
    await run_older_release(store, tmp_path, f"{damage}; {DROP_CHECKSUMS}")
    while await progress(store) < 1:
        await store.apply(FillChecksums)
    (finding,) = await store.engine.find_damage()
    assert finding.startswith("bucket/b (version ")
    await store.object(store.bucket, "a")
    with pytest.raises(MetadataDamaged):
        await store.object(store.bucket, "b")


async def test_first_fill_and_its_restart_hide_no_reported_damage(store, tmp_path):
    Problems(tmp_path).record(damaged_metadata("a broken page"))
    await run_older_release(store, tmp_path, DROP_CHECKSUMS)
    await store.apply(FillChecksums)
    await store.reopen()
    assert not Problems(tmp_path).recorded("hidden-damage")
