"""After a flipped bit in a key, SQLite inserts intact rows at wrong places. Salvage keeps all of them."""

from __future__ import annotations

import contextlib
import hashlib
import json
import random
import shutil
import sqlite3
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from bleepstore.metadata import ObjectProperties, Refused
from bleepstore.metadata import commands as c
from bleepstore.sqlite.apply.machine import State
from bleepstore.sqlite.integrity import is_damage
from bleepstore.sqlite.salvaging.page_file import PageFile
from bleepstore.sqlite.salvaging.page_trees import PageTrees
from bleepstore.sqlite.salvaging.tree_pages import tree_page
from bleepstore.sqlite.schema import open_writer

from tests.faults.salvage.database_damage import PAGE, all_rows, flip_bit
from tests.faults.salvage.sample_store import AT, SampleStore
from tests.support.commands import run_command
from tests.support.runs.chance import SEED, rounds

pytestmark = pytest.mark.full
TABLES = ("current", "history", "bucket_documents", "locks", "iam", "segments", "blobs")
LOCKED = {"versioning": b"Enabled", "object-lock": b""}
DAMAGED = "damaged"


class Writes:
    """Random commands that fit the rows of an intact database. Long names give the tables several pages."""

    def __init__(self, database: sqlite3.Connection, seed: str) -> None:
        self._db = database
        self._chance = random.Random(seed)

    def _stamp(self) -> dict[str, Any]:
        return {"id": self._chance.randbytes(16).hex(), "at": AT}

    def _name(self) -> str:
        return self._chance.choice("bdhpx") + str(self._chance.randrange(60)) + "-" * 100

    def _any(self, query: str) -> Any:
        return self._chance.choice(self._db.execute(query).fetchall() or [None])

    def _content(self) -> dict[str, Any]:
        data = self._chance.randbytes(20)
        blob = f"{AT:012x}{self._chance.randbytes(10).hex()}"
        return {"content": c.Content(size=20, blob=blob, data=data), "etag": hashlib.md5(data).hexdigest()}

    def buckets(self) -> Iterator[c.Command]:
        (owner,) = self._any("SELECT owner FROM buckets WHERE name = 'many'")
        for number, documents in enumerate(({}, LOCKED, LOCKED)):
            values = {"name": f"busy-{number}", "owner": owner, "region": "us-east-1"}
            yield c.CreateBucket(**self._stamp(), **values, documents=documents)

    def step(self) -> Iterator[c.Command]:
        bucket, owner = self._any("SELECT id, owner FROM buckets WHERE name GLOB 'busy-*'")
        place = {"bucket": bucket, "key": self._name()}
        properties = ObjectProperties(owner=owner)
        table = self._chance.choice(("current", "history"))
        body = self._chance.choice((None, b"a", b"b"))
        yield c.CommitObject(**self._stamp(), **place, **self._content(), properties=properties)
        yield c.PutBucketDocument(**self._stamp(), bucket=bucket, name=self._name(), body=body)
        yield c.PutIamDocuments(**self._stamp(), documents={self._name(): body}, unchanged={})
        if self._chance.random() < 0.5:
            yield from self._upload(place | {"key": self._name()}, properties)
        query = f"SELECT key, version, seq, etag FROM {table} WHERE bucket_id = {bucket} AND size"
        if (row := self._any(query)) is None:
            return
        old = {"bucket": bucket, "key": row[0].decode()}
        version = row[1] or "null"
        source = c.Source(**old, version=version, seq=row[2], etag=row[3])
        yield c.CopyObject(**self._stamp(), **place, source=source, etag=row[3], properties=properties)
        yield c.LockVersion(**self._stamp(), **old, version=row[1], seq=row[2], hold=False)
        if self._chance.random() < 0.5:
            yield c.DeleteObject(**self._stamp(), **old, version=self._chance.choice((None, version)))

    def _upload(self, place: dict[str, Any], properties: ObjectProperties) -> Iterator[c.Command]:
        place["upload"] = self._chance.randbytes(16).hex()
        yield c.CreateUpload(**self._stamp(), **place, properties=properties, initiator=properties.owner)
        yield c.CommitPart(**self._stamp(), **place, number=1, **(part := self._content()))
        if row := self._any(f"SELECT generation FROM uploads WHERE id = '{place['upload']}'"):
            etag = f"{hashlib.md5(bytes.fromhex(part['etag'])).hexdigest()}-1"
            values = {"generation": row[0], "parts": ((1, 1),), "size": 20, "etag": etag, "checksum": None}
            yield c.CompleteUpload(**self._stamp(), **place, **values)


@contextlib.contextmanager
def writing(database: Path) -> Iterator[State]:
    with contextlib.closing(open_writer(database, durable=False, new_store_id=str)) as connection:
        connection.execute("BEGIN")
        yield State(connection)
        connection.execute("COMMIT")


def result_of(state: State, command: c.Command) -> Any:
    """A command that finds damage is rolled back, as in a server."""
    state.connection.execute("SAVEPOINT command")
    try:
        try:
            result = state.apply(command)
        except Refused as refused:
            result = refused.reason
        state.save()
    except sqlite3.Error as error:
        if not is_damage(error):
            raise
        state.connection.execute("ROLLBACK TO command")
        state.load()
        result = DAMAGED
    state.connection.execute("RELEASE command")
    return result


def flip_key(database: Path, table: str, chance: random.Random) -> None:
    """Flip a bit near the start of a key column. About half of the pieces are cells of interior pages."""
    with contextlib.closing(PageFile(database)) as file:
        tree = PageTrees(file).trees[table]
        piece = chance.choice(tree.pieces)
        page = tree_page(file, piece.page)
        cell = chance.choice(page.cells) if piece.cell is None else page.cells[piece.cell]
        at = (piece.page - 1) * PAGE + file.read(piece.page).index(cell.local) + cell.local[0]
        places = []
        for value in page.record(cell)[: len(tree.shape.key_columns)]:
            size = (value > 1) * (value.bit_length() // 8 + 1) if isinstance(value, int) else len(value)
            places += range(at, at + min(size, 2))
            at += size
    flip_bit(database, chance.choice(places), chance.randrange(8))


@pytest.fixture(scope="module")
def sample(tmp_path_factory: pytest.TempPathFactory) -> SampleStore:
    sample = SampleStore(tmp_path_factory.mktemp("sample"), with_checksums=True)
    with writing(sample.data / "metadata.db") as state:
        writes = Writes(state.connection, "before")
        for commands in (writes.buckets(), *(writes.step() for _ in range(200))):
            for command in commands:
                result_of(state, command)
    return sample


@pytest.mark.parametrize("table", [name + suffix for name in TABLES for suffix in ("", "_seals")])
@pytest.mark.parametrize("seed", range(rounds(1, 3)))
def test_acknowledged_writes_after_a_flipped_key_are_kept_unchanged(
    sample: SampleStore, tmp_path: Path, table: str, seed: int
) -> None:
    data = sample.copy(tmp_path / "data")
    name = f"{SEED or 0} {table} {seed}"
    intact = Path(shutil.copy(data / "metadata.db", tmp_path / "intact.db"))
    flip_key(data / "metadata.db", table, random.Random(name))
    with writing(data / "metadata.db") as damaged, writing(intact) as model:
        writes = Writes(model.connection, name)
        for command in (command for _ in range(120) for command in writes.step()):
            if (result := result_of(damaged, command)) != DAMAGED:
                assert result == result_of(model, command), command
    done = run_command("salvage", data, tmp_path / "new", "--json")
    *findings, _ = map(json.loads, done.stdout.splitlines())
    assert [finding for finding in findings if finding["kind"] != "damage"] == []
    assert done.returncode == 0
    expected = all_rows(intact)
    salvaged = all_rows(tmp_path / "new" / "metadata.db")
    for compared in {*TABLES, "buckets", "parts", "uploads"} - {"iam"}:
        assert salvaged[compared] == expected[compared], compared
    documents = [{row["name"]: row["body"] for row in rows["iam"]} for rows in (expected, salvaged)]
    assert documents[0] == {name: documents[1].get(name) for name in documents[0]}  # salvage adds some
    assert [name for name in documents[1].keys() - documents[0].keys() if name.endswith("--")] == []
