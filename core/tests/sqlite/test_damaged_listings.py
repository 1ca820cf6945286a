"""After a flipped bit in a key, a listing is right or fails. It is never wrong or short."""

import contextlib
import random
import sqlite3

import pytest
from bleepstore.metadata import MetadataDamaged, Search
from bleepstore.metadata.version_ids import place_id
from bleepstore.sqlite.checksums.row_checksums import begin_checksums
from bleepstore.sqlite.concurrency.read_horizon import ReadHorizon
from bleepstore.sqlite.listings import key_listing, upload_listing

from core.tests.sqlite.test_checked_reads import EngineWithoutWriter
from tests.support.runs.chance import rounds

pytestmark = [pytest.mark.anyio, pytest.mark.ci]

KEYS = [f"key-{top:02}{rest}" for top in range(14) for rest in ("", "/a/1", "/a/2", "/b")[top % 2 :]]
PADDING = "x" * 500  # so that the trees have interior pages, whose keys direct each search
ATTRIBUTES = f'[{{}},{{"padding":"{PADDING}"}},"STANDARD",null]'
BUCKET = 2


def fill(db):
    begin_checksums(db)
    for number, key in enumerate(KEYS, 1):
        for table, seq in (("history", 3 * number), ("history", 3 * number + 1), ("current", 3 * number + 2)):
            db.execute(
                f"INSERT INTO {table} (bucket_id, key, seq, version, size, etag, modified, owner, "
                "attributes) VALUES (?, ?, ?, ?, 1, 'e', 1, 'o', ?)",
                (BUCKET, key.encode(), seq, place_id(seq), ATTRIBUTES),
            )
        db.execute(
            "INSERT INTO uploads (id, bucket_id, key, owner, initiator, created, attributes, generation, "
            "segments) VALUES (?, ?, ?, 'o', 'i', 1, ?, 0, 1)",
            (f"{number:03}{PADDING}", BUCKET, key.encode(), ATTRIBUTES),
        )
    for number in range(1, 9):
        db.execute(
            "INSERT INTO buckets (id, name, owner, region, created) VALUES (?, ?, ?, 'r', 1)",
            (number, f"name-{number}", f"owner-{number % 2}"),
        )


@pytest.fixture
def database(new_database):
    db = new_database()
    fill(db)
    return db


@pytest.fixture
def opened(tmp_path):
    """Returns a context with an engine that reads a database with this content."""

    @contextlib.contextmanager
    def opened(content):
        path = tmp_path / "metadata.db"
        path.write_bytes(content)
        engine = EngineWithoutWriter(path, horizon)
        with contextlib.closing(engine._reader):
            yield engine

    with contextlib.closing(ReadHorizon(tmp_path / "readers", "test")) as horizon:
        yield opened


def name_of(entry):
    if isinstance(entry, str):
        return entry
    return getattr(entry, "key", None) or entry.name


def page_listings(method, markers, *arguments):
    """Listings of one kind with prefixes, delimiters and markers. Each returns its names and its end."""

    def listing(**page):
        async def read(engine):
            result = await getattr(engine, method)(BUCKET, *arguments, **page)
            is_truncated = result.after is not None if method == "objects_at" else result.truncated
            return [name_of(entry) for entry in result.entries], is_truncated

        return read

    start, middle = markers
    return [
        listing(prefix="", delimiter="", after=start, limit=1000),
        listing(prefix="", delimiter="/", after=start, limit=1000),
        listing(prefix="key-", delimiter="0", after=start, limit=1000),
        listing(prefix="", delimiter="", after=middle, limit=7),
        listing(prefix="", delimiter="/", after=middle, limit=4),
        *(listing(prefix=f"key-{top:02}/", delimiter="/", after=start, limit=9) for top in range(0, 14, 3)),
    ]


def bucket_listings():
    def listing(owner, after):
        async def read(engine):
            if owner is None:
                page = await engine.all_buckets(after=after, limit=3)
            else:
                page = await engine.list_buckets(owner, prefix="name", after=after, limit=3)
            return [bucket.name for bucket in page.entries], page.truncated

        return read

    return [listing(owner, after) for owner in (None, "owner-0", "owner-1") for after in ("", "name-4")]


async def search(engine):
    found = await engine.search(BUCKET, Search(text="/a/", prefix="key-0", limit=1000), seconds=60)
    return [one.key for one in found.objects]


async def inventory(engine):
    file = engine._reader._path.with_name("inventory.db")
    file.unlink(missing_ok=True)
    await engine.copy_versions(BUCKET, file, prefix="key-0", older=True)
    with contextlib.closing(sqlite3.connect(file)) as copy:
        return copy.execute("SELECT key, seq FROM versions").fetchall()


LISTINGS = {
    "objects": (b"key-", page_listings("list_objects", ("", "key-06/a/1"))),
    "versions": (b"key-", page_listings("list_versions", (("", ""), ("key-06", place_id(67))))),
    "uploads": (b"key-", page_listings("list_uploads", (("", ""), ("key-06", f"022{PADDING}")))),
    "past": (b"key-", page_listings("objects_at", ("", "key-06/a/1"), 5)),
    "buckets": (b"name-", bucket_listings()),
    "search": (b"key-", [search]),
    "inventory": (b"key-", [inventory]),
}


def flipped(content, text, count):
    """Yield copies of a database with one flipped bit in a key that begins with ``text``, or before it."""
    chance = random.Random(0)
    places = [at for at in range(len(content)) if content.startswith(text, at)]
    for _ in range(count):
        damaged = bytearray(content)
        damaged[chance.choice(places) + chance.randrange(-1, 6)] ^= 1 << chance.randrange(8)
        yield damaged


@pytest.mark.parametrize("kind", LISTINGS)
async def test_listing_after_a_flipped_bit_is_right_or_fails(database, opened, monkeypatch, kind):
    monkeypatch.setattr(upload_listing, "MAX_SCANNED", 0)  # as in a large store
    monkeypatch.setattr(key_listing, "MAX_SHORT_BLOCKS", 2)
    text, listings = LISTINGS[kind]
    content = database.serialize()
    with opened(content) as engine:
        expected = [await read(engine) for read in listings]

    failures = 0
    for damaged in flipped(content, text, rounds(80, 300)):
        with opened(damaged) as engine:
            for read, right in zip(listings, expected, strict=True):
                try:
                    assert await read(engine) == right
                except MetadataDamaged:
                    failures += 1
    assert failures


@pytest.mark.parametrize("complete_tables", [0, 6])
@pytest.mark.parametrize("kind", LISTINGS)
async def test_listing_works_while_the_checksums_are_being_added(database, opened, kind, complete_tables):
    _, listings = LISTINGS[kind]
    with opened(database.serialize()) as engine:
        expected = [await read(engine) for read in listings]

    database.execute("UPDATE seal_progress SET tables = ?", (complete_tables,))
    database.execute("DELETE FROM history_seals WHERE seq % 2")
    if complete_tables == 0:
        database.execute("DELETE FROM current_seals WHERE key > CAST('key-03' AS BLOB)")
        database.execute("DELETE FROM buckets_seals")

    with opened(database.serialize()) as engine:
        assert [await read(engine) for read in listings] == expected


async def test_listing_of_another_prefix_works_despite_a_damaged_key(database, opened):
    database.execute("DELETE FROM current_seals WHERE key = CAST('key-02/b' AS BLOB)")

    with opened(database.serialize()) as engine:
        page = await engine.list_objects(BUCKET, prefix="key-03/", delimiter="", after="", limit=10)

    assert len(page.entries) == 3


@pytest.mark.parametrize("table", ["current", "history"])
async def test_listing_of_versions_without_a_history_notices_a_lost_folder(database, opened, table):
    database.execute("DELETE FROM history")
    database.execute("DELETE FROM current WHERE instr(key, '/') = 0")
    columns, values = ("key, seq", "?, 1") if table == "history" else ("key", "?")
    database.execute(
        f"INSERT INTO {table}_seals (bucket_id, {columns}) VALUES (?, {values})", (BUCKET, b"key-05-lost/1")
    )

    with opened(database.serialize()) as engine, pytest.raises(MetadataDamaged):
        await engine.list_versions(BUCKET, prefix="", delimiter="/", after=("", ""), limit=1000)
