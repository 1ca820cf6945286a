"""The state machine: equal commands give equal databases, and all references to blobs are counted."""

import contextlib
import random
import sqlite3
import time
from collections import Counter
from typing import Any

import pytest
from bleepstore.metadata import (
    Attributes,
    Committed,
    Refused,
)
from bleepstore.metadata.codec import decode, encode
from bleepstore.metadata.commands import AbortUpload, CreateBucket, DeleteBucket
from bleepstore.sqlite.apply.machine import APPLY
from bleepstore.sqlite.apply.overhead import COUNT_OVERHEAD
from bleepstore.sqlite.apply.usage_counters import COUNT
from bleepstore.sqlite.checksums.backfill import FillChecksums
from bleepstore.sqlite.checksums.verification import find_damaged_rows
from bleepstore.sqlite.rows import OVERHEAD, USAGE, dump_attributes, usage_values
from bleepstore.sqlite.shrinking import Shrink
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from core.tests.sqlite.command_scripts import (
    script_of_everything,
    script_of_file_rename,
    script_of_fork,
    script_of_job,
    script_of_rehearsal,
)
from core.tests.sqlite.random_commands import (
    PRELUDE,
    VERSIONS,
    Intent,
    NewDatabase,
    Replica,
    command_of,
    intents,
)
from tests.support.runs.chance import rounds

patient = settings(suppress_health_check=[HealthCheck.too_slow])
"""How long an example takes depends on what else the machine does."""


@pytest.mark.full
@patient
@given(intents, st.integers(2, 20))
def test_same_commands_give_the_same_database(
    new_database: NewDatabase, wanted: list[Intent], group: int
) -> None:
    one = Replica(new_database())
    two = Replica(new_database())
    script = one.follow(wanted)
    two.run([decode(encode(command)) for command in script], group=group)
    assert one.answers == two.answers
    assert one.content() == two.content()


@pytest.mark.full
@settings(patient, max_examples=rounds(60, 300))
@given(intents)
def test_every_name_of_a_blob_is_counted(new_database: NewDatabase, wanted: list[Intent]) -> None:
    replica = Replica(new_database())
    for step, intent in enumerate((*PRELUDE, *wanted), 1):
        replica.run([command_of(replica.connection, step, intent)])
        check_blobs(replica.connection)


@pytest.mark.full
@patient
@given(intents, st.integers(1, 20))
def test_counts_are_those_of_the_rows(new_database: NewDatabase, wanted: list[Intent], group: int) -> None:
    """However commands are grouped. Quotas are checked against these counts."""
    connection = new_database()
    replica = Replica(connection)
    replica.run(Replica(new_database()).follow(wanted), group=group)
    for bucket, owner in connection.execute("SELECT id, owner FROM buckets").fetchall():
        values = {**usage_values(owner, bucket), "limit": -1}
        assert (
            connection.execute(USAGE, values).fetchone()[:4] == connection.execute(COUNT, values).fetchone()
        )
        if replica.state.usage.counts_overhead(bucket):
            assert (
                connection.execute(OVERHEAD, values).fetchone()[0]
                == (connection.execute(COUNT_OVERHEAD, values).fetchone()[0])
            )
        else:
            assert not connection.execute("SELECT 1 FROM overhead WHERE bucket_id = ?", (bucket,)).fetchone()


@pytest.mark.ci
@patient
@given(intents)
def test_refused_commands_change_nothing(new_database: NewDatabase, wanted: list[Intent]) -> None:
    replica = Replica(new_database())
    for step, intent in enumerate(wanted, 1):
        command = command_of(replica.connection, step, intent)
        before = replica.connection.serialize()
        replica.run([command])
        if isinstance(replica.answers[-1], tuple):
            assert replica.connection.serialize() == before


@pytest.mark.full
@patient
@given(intents)
def test_database_read_again_after_a_rollback_goes_on_the_same(
    new_database: NewDatabase, wanted: list[Intent]
) -> None:
    one = Replica(new_database())
    two = Replica(new_database())
    for command in one.follow(wanted):
        two.connection.execute("BEGIN IMMEDIATE")
        with contextlib.suppress(Refused):
            two.state.apply(command)
        two.connection.execute("ROLLBACK")
        two.state.load()
        two.run([command])
    assert one.content() == two.content()


def check_blobs(db: sqlite3.Connection) -> None:
    """Check the reference counts of all blobs against a full count, and all checksums."""
    assert find_damaged_rows(db) == []
    names = Counter(
        blob
        for (blob,) in db.execute(
            "SELECT blob FROM current WHERE blob IS NOT NULL UNION ALL SELECT blob FROM segments "
            "UNION ALL SELECT blob FROM history WHERE blob IS NOT NULL"
        )
    )
    shared = dict(db.execute("SELECT id, refs FROM blobs"))
    assert shared == {blob: count for blob, count in names.items() if count > 1}
    garbage = [blob for (blob,) in db.execute("SELECT blob FROM garbage")]
    assert len(garbage) == len(set(garbage))
    assert names.keys().isdisjoint(garbage)
    inline = {blob for (blob,) in db.execute("SELECT blob FROM inline")}
    named_inline = {
        blob
        for (blob,) in db.execute(
            "SELECT blob FROM current WHERE inline UNION SELECT blob FROM segments WHERE inline "
            "UNION SELECT blob FROM history WHERE inline"
        )
    }
    assert named_inline <= inline <= named_inline | set(garbage)
    lists = {n for (n,) in db.execute("SELECT list FROM segments UNION SELECT list FROM parts")}
    owned = {
        n
        for (n,) in db.execute(
            "SELECT segments FROM current WHERE segments IS NOT NULL "
            "UNION SELECT segments FROM history WHERE segments IS NOT NULL "
            "UNION SELECT segments FROM uploads WHERE completed IS NULL"
        )
    }
    assert lists <= owned


@pytest.mark.full
@patient
@given(intents)
def test_versions_are_in_the_table_where_they_belong(new_database: NewDatabase, wanted: list[Intent]) -> None:
    replica = Replica(new_database())
    for step, intent in enumerate((*PRELUDE, Intent(19, 0, 1, 0, False), *wanted), 1):
        replica.run([command_of(replica.connection, step, intent)])
        assert replica.connection.execute(VERSIONS).fetchall() == []


def test_apply_reads_no_clock_and_no_random_number(
    new_database: NewDatabase, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Neither in Python nor in SQL, where the authorizer sees all functions."""

    def forbidden(*_: Any) -> Any:
        raise AssertionError("apply must not look at this")

    for name in ("time", "time_ns", "monotonic", "gmtime"):
        monkeypatch.setattr(time, name, forbidden)
    for name in ("random", "randbytes", "getrandbits"):
        monkeypatch.setattr(random, name, forbidden)
    functions: set[str] = set()

    def authorize(action: int, _: Any, name: str | None, *rest: Any) -> int:
        if action == sqlite3.SQLITE_FUNCTION and name is not None:
            functions.add(name)
        return sqlite3.SQLITE_OK

    scripts = script_of_everything(), script_of_job(), script_of_rehearsal(), script_of_fork()
    scripts += (script_of_file_rename(),)
    for script in scripts:
        connection = new_database()
        connection.set_authorizer(authorize)
        replica = Replica(connection)
        replica.run(script)
        assert not [answer for answer in replica.answers if isinstance(answer, tuple)]
    assert {type(command) for script in scripts for command in script} == set(APPLY) - {Shrink, FillChecksums}
    aggregates = {"sum", "max", "min", "count", "total"}
    functions -= {"seal", "changes", "rtrim", "char"}  # for the checksums of rows
    assert functions <= aggregates | {"coalesce", "iif", "json_extract", "json_valid", "length", "glob"}


def test_restores_need_the_mark(new_database: NewDatabase) -> None:
    replica = Replica(new_database())
    replica.run(script_of_rehearsal()[1:-1])
    assert [reason.name for reason, _ in replica.answers[-2:]] == ["NOT_FOR_TESTS"] * 2


def test_deleted_objects_and_buckets_leave_no_rows(new_database: NewDatabase) -> None:
    replica = Replica(new_database())
    replica.run(script_of_everything())
    for table in (
        "buckets",
        "bucket_documents",
        "current",
        "inline",
        "blobs",
        "segments",
        "parts",
        "uploads",
        "deleted_buckets",
        "notified_buckets",
        "watches",
        "intents",
        "locks",
        "annotations",
        "annotation_garbage",
        "usage",
    ):
        assert replica.connection.execute(f"SELECT * FROM {table}").fetchall() == [], table
    assert replica.connection.execute("SELECT * FROM garbage").fetchall() == []


@pytest.mark.ci
@pytest.mark.parametrize(
    ("uploads", "parts", "completed"),
    [(3000, 0, False), (3000, 0, True), (30, 1000, False), (1, 10_000, False)],
)
def test_bucket_with_many_uploads_is_deleted_in_short_transactions(
    new_database: NewDatabase, uploads: int, parts: int, completed: bool
) -> None:
    """All other writes wait for each transaction."""
    connection = new_database()
    replica = Replica(connection)
    replica.run([CreateBucket(id="1", at=1, name="b", owner="o", region="r")])
    result = encode(Committed(seq=1, etag="e", size=1, modified=1)) if completed else None
    connection.executemany(
        "INSERT INTO uploads "
        "VALUES (?, 1, x'6b', 'o', 'i', 1, ?, NULL, NULL, 0, ?, NULL, NULL, ?, NULL, NULL)",
        [(f"u{number}", dump_attributes(Attributes()), 100 + number, result) for number in range(uploads)],
    )
    connection.executemany(
        "INSERT INTO parts VALUES (?, ?, 1, 'e', 1, NULL)",
        [(100 + upload, part) for upload in range(uploads) for part in range(parts)],
    )
    before = connection.total_changes
    replica.run([DeleteBucket(id="2", at=2, bucket=1)])
    assert connection.total_changes - before < 2400  # with their checksums
    while left := connection.execute("SELECT id FROM uploads LIMIT 500").fetchall():
        for (upload,) in left:
            replica.run([AbortUpload(id="3", at=3, bucket=1, key="k", upload=upload)])
    for table in ("uploads", "parts", "deleted_buckets"):
        assert connection.execute(f"SELECT * FROM {table}").fetchall() == [], table
    assert not [answer for answer in replica.answers if isinstance(answer, tuple)]
