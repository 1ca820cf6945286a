"""Where ``apply`` puts replicas: in the order of their dates and ids, whenever they arrive."""

import itertools
import random
import sqlite3
from collections.abc import Callable
from typing import Any, NamedTuple

import pytest
from bleepstore.metadata import Lock, ObjectProperties, Reason, Refused
from bleepstore.metadata.commands import (
    Command,
    CommitObject,
    Content,
    CreateBucket,
    DeleteObject,
    PutBucketDocument,
    RestoreVersion,
    SetQuota,
)
from bleepstore.metadata.replication import Replica
from bleepstore.metadata.replication_commands import WalkExisting
from bleepstore.sqlite.apply import key_versions, replica_versions
from bleepstore.sqlite.apply.machine import State
from bleepstore.sqlite.apply.overhead import COUNT_OVERHEAD
from bleepstore.sqlite.apply.usage_counters import COUNT
from bleepstore.sqlite.rows import OVERHEAD, USAGE, usage_values

from tests.support.runs.chance import rounds

NewDatabase = Callable[[], sqlite3.Connection]
RULES = b"""<ReplicationConfiguration><Role>r</Role><Rule><Status>Enabled</Status><Prefix/>
<Destination><Bucket>arn:aws:s3:::far</Bucket></Destination></Rule></ReplicationConfiguration>"""
VERSIONS = """
    SELECT modified, version, seq, 0, NULL, 1 FROM current
    UNION ALL SELECT modified, version, seq, marker, since, 0 FROM history ORDER BY seq"""


class Row(NamedTuple):
    """A result of VERSIONS."""

    modified: int
    version: str
    seq: int
    is_marker: int
    since: int | None
    is_current: int


class Site:
    """A bucket with one key, object lock and a quota."""

    def __init__(self, connection: sqlite3.Connection, *, has_rules: bool = True) -> None:
        self.db = connection
        self.state = State(connection)
        self.numbers = itertools.count(1)
        self.now = 1000
        self.apply(CreateBucket, name="b", owner="o", region="r")
        self.apply(SetQuota, bucket=1, max_bytes=10**9)
        self.apply(PutBucketDocument, bucket=1, name="versioning", body=b"Enabled")
        self.apply(PutBucketDocument, bucket=1, name="object-lock", body=b"")
        if has_rules:
            self.apply(PutBucketDocument, bucket=1, name="replication", body=RULES)

    def apply(self, kind: Callable[..., Command], **fields: Any) -> Any:
        self.db.execute("BEGIN")
        try:
            return self.state.apply(kind(id=f"{next(self.numbers):032x}", at=self.now, **fields))
        finally:
            self.state.save()
            self.db.execute("COMMIT")

    def write(self, replica: Replica | None = None, *, marker: bool = False, held: bool = False) -> Any:
        """Returns the version id."""
        if marker:
            return self.apply(DeleteObject, bucket=1, key="k", replica=replica).version
        content = Content(size=3, blob=f"blob-{next(self.numbers)}")
        properties = ObjectProperties(owner="o", lock=Lock(hold=True) if held else None)
        fields = {"etag": "e", "content": content, "properties": properties, "replica": replica}
        return self.apply(CommitObject, bucket=1, key="k", **fields).version

    def rows(self) -> list[Row]:
        return [Row(*row) for row in self.db.execute(VERSIONS)]

    def order(self) -> list[tuple[int, str]]:
        """Date and id of all versions, the oldest first, after checking the invariants."""
        rows = self.rows()
        seqs = {row.seq for row in rows}
        assert len(seqs) == len(rows)
        for row in rows:
            is_latest = row is rows[-1]
            assert row.is_current == (is_latest and not row.is_marker)
            assert (row.since is None) == is_latest
            by_id = key_versions.find(self.state, 1, b"k", row.version)
            assert by_id is not None
            assert by_id.row.seq == row.seq
        for table in ("replicas", "replication_queue", "locks"):
            assert {seq for (seq,) in self.db.execute(f"SELECT seq FROM {table}")} <= seqs

        values = {**usage_values("o", 1), "limit": -1}
        assert self.db.execute(USAGE, values).fetchone()[:4] == self.db.execute(COUNT, values).fetchone()
        recorded_overhead = self.db.execute(OVERHEAD, values).fetchone()[0]
        counted_overhead = self.db.execute(COUNT_OVERHEAD, values).fetchone()[0]
        assert recorded_overhead == counted_overhead
        return [(row.modified, row.version) for row in rows]


def replica(modified: int) -> Replica:
    return Replica(version=f"{modified:032x}", modified=modified)


@pytest.mark.parametrize("seed", range(rounds(2, 10)))
def test_two_sites_agree_whenever_their_replicas_arrive(new_database: NewDatabase, seed: int) -> None:
    """Clocks differ and go back, writes arrive twice, and versions are deleted or restored in between."""
    chance = random.Random(seed)
    sites = Site(new_database()), Site(new_database())
    sites[1].numbers = itertools.count(10**6)
    in_transit: tuple[list[Any], list[Any]] = [], []
    expected: tuple[set[Any], set[Any]] = set(), set()
    held = set()

    def deliver(to: int) -> None:
        (modified, version), kind = in_transit[to].pop(0)
        sites[to].write(Replica(version=version, modified=modified), **kind)
        expected[to].add((modified, version))
        before = sites[to].db.serialize()
        with pytest.raises(Refused) as refused:
            sites[to].write(Replica(version=version, modified=modified), **kind)
        assert refused.value.reason == Reason.REPLICA_EXISTS
        assert sites[to].db.serialize() == before

    for _ in range(80):
        own = chance.randrange(2)
        action = chance.random()
        site = sites[own]
        kind = {"marker": chance.random() < 0.3, "held": chance.random() < 0.2}
        site.now += chance.choice((-5, 0, 0, 1, 10))
        rows = site.rows()
        if action < 0.5:
            object_seqs = [row.seq for row in rows if not row.is_marker]
            if action < 0.05 and object_seqs:  # an undo
                where = {"seq": chance.choice(object_seqs), "latest": rows[-1].seq}
                version = site.apply(RestoreVersion, bucket=1, key="k", **where).version
                kind = {}
            else:
                version = site.write(**kind)
            written = site.order()[-1]
            assert written[1] == version
            expected[own].add(written)
            in_transit[1 - own].append((written, kind))
            if kind.get("held") and not kind["marker"]:
                held.add(version)
        elif action < 0.85 and in_transit[own]:
            deliver(own)
        elif rows:
            modified, version, *_ = chance.choice(rows)
            try:
                site.apply(DeleteObject, bucket=1, key="k", version=version)
                expected[own].remove((modified, version))
                assert version not in held
            except Refused as refused:
                assert refused.reason == Reason.LOCKED  # noqa: PT017 (either outcome is valid)
                assert version in held
        assert site.order() == sorted(expected[own])

    for own, site in enumerate(sites):
        while in_transit[own]:
            deliver(own)
        assert site.order() == sorted(expected[own])
        assert not site.db.execute("SELECT 1 FROM replication_queue JOIN replicas USING (seq)").fetchall()


@pytest.mark.ci
def test_4000_older_replicas_keep_their_order_below_one_version(new_database: NewDatabase) -> None:
    site = Site(new_database())
    site.now = 10**6
    site.write()
    for modified in range(4000):
        site.write(replica(modified), marker=True)
    assert [modified for modified, _ in site.order()] == [*range(4000), 10**6]


def test_full_gap_changes_the_order_of_older_versions_but_never_the_latest(
    new_database: NewDatabase, monkeypatch: pytest.MonkeyPatch
) -> None:
    for module in (key_versions, replica_versions):
        monkeypatch.setattr(module, "GAP", 64)
    site = Site(new_database())
    latest = site.write()
    for modified in range(40):
        site.write(replica(modified), marker=modified % 3 == 0)
        assert site.order()[-1] == (1000, latest)
    assert site.order() != sorted(site.order())
    assert len(site.order()) == 41


@pytest.mark.parametrize("marker", [False, True])
def test_replica_without_a_free_number_below_a_newer_version_is_refused(
    new_database: NewDatabase, marker: bool
) -> None:
    """A version from before the bucket was tracked has no gap, and in a new store few numbers below it."""
    site = Site(new_database(), has_rules=False)
    latest = site.write()
    for modified in range(1, site.rows()[0].seq):
        site.write(replica(modified))
    before = site.db.serialize()

    with pytest.raises(Refused) as refused:
        site.write(replica(999), marker=marker)

    assert refused.value.reason == Reason.BUCKET_STATE
    assert site.db.serialize() == before
    assert site.order()[-1] == (1000, latest)


def test_step_of_the_walk_ends_after_a_key_with_many_versions(new_database: NewDatabase) -> None:
    site = Site(new_database(), has_rules=False)
    for key in "aaabbbc":
        site.apply(DeleteObject, bucket=1, key=key)
    site.apply(PutBucketDocument, bucket=1, name="replication", body=RULES)

    has_more = []
    queue_lengths = []
    for _ in range(3):
        has_more.append(site.apply(WalkExisting, bucket=1, target="far", keys=3))
        queue_lengths.append(site.db.execute("SELECT count(*) FROM replication_queue").fetchone()[0])

    assert has_more == [True, True, False]
    assert queue_lengths == [3, 6, 7]
