"""A flipped bit in a key puts a row out of order, and then hides other rows as the table changes.

Each command must still fail, or do the same as in a database without the flip.
"""

import contextlib
import random
import sqlite3
from itertools import islice

import pytest
from bleepstore.metadata import ObjectProperties, Refused
from bleepstore.metadata.bucket_copies import DropRows
from bleepstore.metadata.commands import (
    CommitObject,
    Content,
    CountUsage,
    CreateBucket,
    PutBucketDocument,
    SetQuota,
)
from bleepstore.metadata.rehearsal_commands import AgeBucket
from bleepstore.sqlite import schema
from bleepstore.sqlite.apply.machine import State
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED
from bleepstore.sqlite.integrity import is_damage

from core.tests.sqlite.conftest import Database
from core.tests.sqlite.copy_histories import Commands
from tests.support.runs.chance import SEED, rounds

PAGE = 512
"""With small pages, few rows make a deep tree."""
TABLES = ("bucket_documents", "current", "history", "locks", "blobs", "segments", "parts", "annotations")
LEFT_OUT = AgeBucket, CountUsage, SetQuota
"""The first is only for tests. The others count rows for the usage, which has no checksums."""
INTERIOR = 2
FIRST_SEED = 1000 * int(SEED or 0)
SEEDS = range(FIRST_SEED, FIRST_SEED + rounds(10, 200))
FAILED_ONCE = (
    *(136, 170, 4242127, 4242190, 7000563, 7000671, 8000073, 8000123, 8000287, 8000528, 8000732),
    *(12338821139, 13415244041),
)


def database(image=None):
    db = sqlite3.connect(":memory:", isolation_level=None, factory=Database, check_same_thread=False)
    if image is None:
        state = "INSERT INTO state VALUES (1, 'store', 1, 0, 0, 0, '[]')"
        db.executescript(f"PRAGMA page_size = {PAGE}; {schema.DDL} {state}")
    else:
        db.deserialize(image)
    return db


def key_offsets(image, number):
    """Where the first value of each row of a tree begins: https://www.sqlite.org/fileformat2.html."""
    page = image[(number - 1) * PAGE : number * PAGE]
    is_interior = page[0] == INTERIOR
    if is_interior:
        yield from key_offsets(image, int.from_bytes(page[8:12]))
    for index in range(int.from_bytes(page[3:5])):
        cell = int.from_bytes(page[8 + 4 * is_interior + 2 * index :][:2])
        if is_interior:
            yield from key_offsets(image, int.from_bytes(page[cell : cell + 4]))
        record = cell + 4 * is_interior + (2 if page[cell + 4 * is_interior] & 0x80 else 1)
        yield (number - 1) * PAGE + record + page[record]


def with_flipped_key(db, chance):
    """A copy of the database, and the table with the flip."""
    image = bytearray(db.serialize())
    filled = [table for table in TABLES if db.execute(f"SELECT 1 FROM {table}").fetchone()]
    table = chance.choice(filled)
    (root,) = db.execute("SELECT rootpage FROM sqlite_master WHERE name = ?", (table,)).fetchone()
    offset = chance.choice(list(key_offsets(image, root))) + chance.randrange(2)
    image[offset] ^= 1 << chance.randrange(7)
    return database(image), table


def result_of(state, command):
    state.connection.execute("BEGIN")
    try:
        result = state.apply(command)
    except Refused as refused:
        result = refused.reason
    except sqlite3.Error:
        state.connection.execute("ROLLBACK")
        state.load()
        raise
    state.save()
    state.connection.execute("COMMIT")
    return result


def checksums_of(db):
    return {(table, *row) for table in CHECKSUMMED for row in db.execute(f"SELECT * FROM {table}_seals")}


@pytest.mark.parametrize("damaged_bucket", range(2, 9))
def test_new_document_keeps_the_other_documents_of_a_bucket_after_a_flipped_key(damaged_bucket):
    state = State(database())
    stamp = {"id": "0", "at": 1}
    for bucket in range(1, 10):
        documents = {"a": b"%d" % bucket}
        result_of(state, CreateBucket(**stamp, name=f"b{bucket}", owner="o", region="r", documents=documents))

    # Flip a bit in the bucket id of one document. Its row consists of this id, the name and the body.
    image = state.connection.serialize()
    row = b"%ca%d" % (damaged_bucket, damaged_bucket)
    assert image.count(row) == 1
    flipped_row = b"%ca%d" % (damaged_bucket ^ 64, damaged_bucket)
    state = State(database(image.replace(row, flipped_row)))

    for name in "bcd":
        for bucket in range(1, 10):
            with contextlib.suppress(sqlite3.DatabaseError):
                result_of(state, PutBucketDocument(**stamp, bucket=bucket, name=name, body=b""))

    document_lists = [names for (names,) in state.connection.execute("SELECT documents FROM buckets")]
    assert {names[:1] for names in document_lists} == {"a"}
    assert any(len(names) > 1 for names in document_lists), "no new document was stored"


def test_dropped_bucket_releases_no_blob_of_a_row_that_its_deletion_would_miss():
    state = State(database())
    stamp = {"id": "0", "at": 1}
    result_of(state, CreateBucket(**stamp, name="fork", owner="o", region="r"))
    for number in range(5):
        content = Content(size=1, blob=f"blob-{number}")
        values = {"content": content, "etag": "e", "properties": ObjectProperties(owner="o")}
        result_of(state, CommitObject(**stamp, bucket=1, key=f"key-{number}", **values))
    state.connection.execute("UPDATE buckets SET name = '@1'")  # the name of a dropped bucket

    # The last row is intact, but a search for its key turns back at the damaged one in the middle.
    image = bytearray(state.connection.serialize())
    (root,) = state.connection.execute("SELECT rootpage FROM sqlite_master WHERE name = 'current'").fetchone()
    image[image.index(b"key-2", (root - 1) * PAGE)] = ord("z")
    damaged = State(database(image))

    with pytest.raises(sqlite3.DatabaseError) as raised:
        result_of(damaged, DropRows(**stamp, target=1, rows=1))
    assert is_damage(raised.value)
    assert damaged.connection.execute("SELECT blob FROM garbage").fetchall() == []


@pytest.mark.parametrize(
    "seed",
    [
        *(pytest.param(seed, marks=pytest.mark.ci) for seed in FAILED_ONCE),
        *(pytest.param(seed, marks=pytest.mark.full) for seed in SEEDS if seed not in FAILED_ONCE),
    ],
)
def test_command_after_a_flipped_key_fails_or_does_the_same(seed):
    intact = State(database())
    commands = Commands(intact.connection, seed)
    for command in commands.prelude():
        result_of(intact, command)
    history = (command for command in iter(commands.next, None) if not isinstance(command, LEFT_OUT))
    for command in islice(history, 200):
        result_of(intact, command)
    copy, table = with_flipped_key(intact.connection, random.Random(seed))
    damaged = State(copy)
    damaged.applied = intact.applied = 1  # like a node, which skips no row
    for step, command in enumerate(islice(history, 200)):
        try:
            result = result_of(damaged, command)
        except sqlite3.Error as error:
            if not is_damage(error):
                raise
            continue
        expected = result_of(intact, command)
        assert result == expected, (table, command)
        if step % 20 == 19:
            assert checksums_of(copy) == checksums_of(intact.connection), (table, step)
