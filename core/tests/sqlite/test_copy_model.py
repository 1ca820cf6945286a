"""Random histories on the real state machine: each snapshot and fork equals its source at its moment."""

import contextlib
import random
from collections import Counter
from dataclasses import fields

import pytest
from bleepstore.metadata import Refused
from bleepstore.metadata._file_commands import CommitRename
from bleepstore.metadata.bucket_copies import BeginCopy, CopyRows, DropBucket, DropRows
from bleepstore.metadata.codec import decode, encode
from bleepstore.metadata.commands import (
    AddOverhead,
    AdoptObject,
    CommitObject,
    CompleteUpload,
    CopyObject,
    DeleteBucket,
    DeleteObject,
    ForgetGarbage,
    PutObjectDocument,
    RekeyVersion,
    Release,
    RestoreVersion,
)
from bleepstore.metadata.encryption import stored_size
from bleepstore.metadata.object_annotations import (
    DeleteAnnotation,
    PurgeAnnotations,
    PutAnnotation,
    RekeyAnnotation,
)
from bleepstore.metadata.rename_commands import RenameObject
from bleepstore.metadata.replication_commands import QueueVersions, RecordTarget, WalkExisting
from bleepstore.metadata.watch_commands import WatchBucket
from bleepstore.sqlite.apply import copied_rows, copy_commands
from bleepstore.sqlite.apply.machine import APPLY, State
from bleepstore.sqlite.apply.overhead import COUNT_OVERHEAD
from bleepstore.sqlite.apply.references import LIST_COLUMNS
from bleepstore.sqlite.apply.usage_counters import COUNT
from bleepstore.sqlite.checksums.verification import find_damaged_rows
from bleepstore.sqlite.rows import OVERHEAD, USAGE, load_attributes, usage_values

from core.tests.sqlite.copy_histories import MAKERS, OWNER, Commands
from core.tests.sqlite.random_commands import VERSIONS
from tests.support.runs.chance import SEED, rounds

STEPS = 300
FIRST_SEED = 1000 * int(SEED or 0)
WITHOUT_OBJECTS = {AddOverhead, WatchBucket, WalkExisting, QueueVersions, RecordTarget}
"""Commands for a bucket that have no key, and change no row of an object."""
CHANGE_ROWS = (
    CommitObject,
    CopyObject,
    RestoreVersion,
    RenameObject,
    DeleteObject,
    PutObjectDocument,
    PutAnnotation,
    DeleteAnnotation,
    RekeyAnnotation,
    RekeyVersion,
    CompleteUpload,
    AdoptObject,
)
_HOLDERS = """
    SELECT blob, inline, size, attributes FROM current WHERE blob IS NOT NULL
    UNION ALL SELECT blob, inline, size, attributes FROM history WHERE blob IS NOT NULL
    UNION ALL SELECT blob, inline, blob_size, NULL FROM segments
    UNION ALL SELECT blob, 1, size, NULL FROM annotations"""
_LISTS = """SELECT segments FROM current UNION ALL SELECT segments FROM history
    UNION ALL SELECT segments FROM uploads WHERE completed IS NULL"""
_EMPTY_AT_THE_END = (
    *("buckets", "bucket_documents", "bucket_copies", "copied_keys", "current", "history", "locks", "blobs"),
    *("inline", "segments", "parts", "uploads", "annotations", "restores", "write_times", "overhead"),
)


class WrongCopy(AssertionError):
    """A snapshot or a fork differs from its source at its moment."""


class Model:
    """Applies commands, and records what each copy must have."""

    def __init__(self, db, seed):
        self.db = db
        self.state = State(db)
        self.new = Commands(db, seed)
        self.script = []
        self.results = []
        self.expected = {}
        """The objects of each snapshot and unfinished fork, by its id."""
        self.without_versions = set()
        """The copies of buckets that had no versioning."""
        self.files = set()
        """The blobs that a storage backend would have now."""

    def column(self, query, *values):
        return [value for value, *_ in self.db.execute(query, values)]

    def objects(self, bucket, *, acl=True):
        """All that a copy keeps of the latest versions, by key. A list is given by its rows."""
        query = f"""SELECT key, seq, segments, size, etag, modified, owner, attributes, tags, blob, inline,
            parts, {"acl" if acl else "NULL"} FROM current WHERE bucket_id = ?"""
        annotations = "SELECT name, size, etag, modified, blob, attributes FROM annotations"
        objects = {}
        for key, seq, segments, *columns in self.db.execute(query, (bucket,)).fetchall():
            for table, names in LIST_COLUMNS.items() if segments else ():
                columns += self.db.execute(f"SELECT {names} FROM {table} WHERE list = ?", (segments,))
            place = bucket, key, seq
            columns += self.db.execute(f"{annotations} WHERE (bucket_id, key, seq) = (?, ?, ?)", place)
            objects[key] = seq, *columns
        return objects

    def run(self, steps=STEPS):
        for command in self.new.prelude():
            self.apply(command)
        for step in range(steps):
            before = self.promised_objects()
            command = self.new.next()
            self.apply(command)
            after = self.promised_objects()
            if after > before and not isinstance(command, AdoptObject):
                quota = self.column("SELECT max_objects FROM usage WHERE bucket_id = 0")
                assert all(limit is None or after <= limit for limit in quota)
            if step % 10 == 0:
                self.check()
        assert find_damaged_rows(self.db) == []
        return self

    def apply(self, command):
        self.script.append(command)
        result = result_of(self.state, command)
        self.results.append(result)
        self.state.save()
        if not isinstance(result, tuple):
            self.record(command, result)
        return result

    def record(self, command, result):
        match command:
            case BeginCopy():
                self.expected[result] = self.objects(command.source, acl=not command.is_fork)
                if self.state.facts(command.source).versioning is None:
                    self.without_versions.add(result)
            case CopyRows() if result and command.target in self.expected:
                self.check_copy(command.target)
                if not self.state.is_hidden(command.target):
                    del self.expected[command.target]
            case DropBucket() if self.state.facts(command.target).name.startswith("@"):
                self.expected.pop(command.target, None)
            case RekeyVersion() | RekeyAnnotation() if command.bucket in self.expected:
                key = command.key.encode()
                if rekeyed := self.objects(command.bucket).get(key):
                    self.expected[command.bucket][key] = rekeyed
            case ForgetGarbage():
                self.files -= set(command.blobs)
            case CommitRename():
                self.files.add(command.content.blob)
        if isinstance(command, RekeyVersion) and command.data is None:
            self.files |= {blob for blob, _ in command.blobs}
        elif (content := getattr(command, "content", None)) and content.blob and not content.data and result:
            self.files.add(content.blob)

    def missing_objects(self, target):
        (count,) = self.column("SELECT count(*) FROM current WHERE bucket_id = ?", target)
        return len(self.expected[target]) - count

    def promised_objects(self):
        """The versions of the account when all running copies are finished."""
        query = "SELECT (SELECT count(*) FROM current) + (SELECT count(*) FROM history WHERE NOT marker)"
        running = self.column("SELECT target FROM bucket_copies")
        return self.column(query)[0] + sum(map(self.missing_objects, running))

    def check(self):
        for target in self.expected:
            self.check_copy(target)
        for target, reserved in self.db.execute("SELECT target, objects FROM bucket_copies").fetchall():
            missing = self.missing_objects(target)
            if target in self.without_versions:
                assert reserved == missing
            else:
                assert reserved >= missing
        query = "SELECT key FROM copied_keys LEFT JOIN bucket_copies USING (target)"
        assert self.column(f"{query} WHERE cursor IS NULL OR key <= cursor") == []
        assert self.column(VERSIONS) == []
        self.check_blobs()
        self.check_counters()

    def check_copy(self, target):
        objects = self.objects(target)
        expected = self.expected[target]
        if self.column("SELECT 1 FROM bucket_copies WHERE target = ?", target):
            expected = {key: value for key, value in expected.items() if key in objects}
        if objects != expected:
            raise WrongCopy(f"the bucket {target} has {objects} instead of {expected}")
        assert not self.column("SELECT 1 FROM current WHERE bucket_id = ? AND version NOT NULL", target)

    def check_blobs(self):
        holders = self.db.execute(_HOLDERS).fetchall()
        references = Counter(blob for blob, *_ in holders)
        assert set(self.db.execute("SELECT id, kind, size, refs FROM blobs")) == {
            (blob, inline, stored_size(size, text and load_attributes(text).encryption), references[blob])
            for blob, inline, size, text in holders
            if references[blob] > 1
        }
        garbage = self.column("SELECT blob FROM garbage UNION ALL SELECT blob FROM annotation_garbage")
        assert sorted([*references, *garbage]) == sorted(
            [*self.files, *self.column("SELECT blob FROM inline")]
        )
        lists = [number for number in self.column(_LISTS) if number]
        assert len(lists) == len(set(lists))
        assert set(self.column("SELECT list FROM segments UNION SELECT list FROM parts")) <= set(lists)

    def check_counters(self):
        for bucket in self.column("SELECT id FROM buckets"):
            values = {**usage_values(OWNER, bucket), "limit": -1}
            assert self.db.execute(USAGE, values).fetchone()[:4] == self.db.execute(COUNT, values).fetchone()
            if self.state.usage.counts_overhead(bucket):
                recorded = self.db.execute(OVERHEAD, values).fetchone()
                counted = self.db.execute(COUNT_OVERHEAD, values).fetchone()
                assert recorded[0] == counted[0]

    def delete_all(self):
        """Finish the copies. Then delete the sources' objects, the snapshots, the forks and the sources."""
        stamp = self.new.stamp

        def rows(query):
            return self.db.execute(query).fetchall()

        for target in self.column("SELECT target FROM bucket_copies"):
            is_finished = self.apply(CopyRows(**stamp(), target=target, rows=1000))
            assert is_finished is True
        for bucket, key in rows("SELECT bucket_id, key FROM intents"):
            self.apply(Release(**stamp(), bucket=bucket, key=key.decode(), reservation="r"))
        query = " UNION ALL ".join(
            f"SELECT bucket_id, key, coalesce(version, 'null') FROM {table} WHERE bucket_id < 4 "
            "OR bucket_id IN (SELECT id FROM buckets WHERE documents LIKE '%tracked%')"
            for table in ("history", "current")
        )
        for bucket, key, version in rows(query):
            self.apply(DeleteObject(**stamp(), bucket=bucket, key=key.decode(), version=version))
        self.check()
        for bucket in self.column("SELECT id FROM buckets ORDER BY id DESC"):
            self.apply(DropBucket(**stamp(), target=bucket))
            if self.apply(DropRows(**stamp(), target=bucket, rows=1000)) is not True:
                refusal = self.apply(DeleteBucket(**stamp(), bucket=bucket))
                assert refusal is None
        while self.column("SELECT 1 FROM annotation_garbage"):
            self.apply(PurgeAnnotations(**stamp()))
        self.apply(ForgetGarbage(**stamp(), blobs=tuple(self.column("SELECT blob FROM garbage"))))


def result_of(state, command):
    try:
        return state.apply(command)
    except Refused as refused:
        return refused.reason, refused.detail


def seeds(count):
    """Only the first one runs in each pull request."""
    later = (pytest.param(FIRST_SEED + n, marks=pytest.mark.full) for n in range(1, count))
    return [pytest.param(FIRST_SEED, marks=pytest.mark.ci), *later]


def test_model_has_every_command_that_names_a_bucket_or_a_key():
    """Add a new command to ``copy_histories.py``. If it changes objects, also add it to CHANGE_ROWS."""
    with_key = set()
    with_bucket = set()
    for kind in APPLY:
        field_types = {field.name: field.type for field in fields(kind)}
        if field_types.get("key") == "str" or "command" in field_types:
            with_key.add(kind)
        if "bucket" in field_types:
            with_bucket.add(kind)

    assert with_key - set(MAKERS) == set()
    assert with_bucket - set(MAKERS) == WITHOUT_OBJECTS


@pytest.mark.parametrize("seed", seeds(rounds(10, 100)))
def test_copies_and_counts_are_exact_and_no_blob_outlives_its_last_holder(new_database, seed):
    model = Model(new_database(), seed).run()
    model.delete_all()
    assert model.files == set()
    for table in _EMPTY_AT_THE_END:
        assert model.column(f"SELECT * FROM {table}") == [], table


@pytest.mark.parametrize("seed", seeds(rounds(5, 30)))
def test_node_with_rollbacks_and_restarts_gets_the_same_database(new_database, seed):
    model = Model(new_database(), seed).run()
    db = new_database()
    chance = random.Random(seed)
    state = State(db)
    results = []
    for command in model.script:
        if chance.random() < 0.3:
            db.execute("BEGIN")
            result_of(state, command)
            db.execute("ROLLBACK")
            state.load()
        if chance.random() < 0.3:
            state = State(db)  # a restart
        results.append(result_of(state, decode(encode(command))))
        state.save()
    assert results == model.results
    assert list(db.iterdump()) == list(model.db.iterdump())


@pytest.mark.full
def test_histories_have_an_accepted_command_of_each_kind(new_database):
    accepted = set()
    for seed in range(5):
        model = Model(new_database(), seed).run()
        steps = zip(model.script, model.results, strict=True)
        accepted |= {type(command) for command, result in steps if not isinstance(result, tuple)}
    assert set(MAKERS) - accepted <= {DeleteBucket, CommitRename}  # it needs the intents of its rename


def notices_wrong_copy(new_database):
    for seed in range(40):
        with contextlib.suppress(AssertionError):  # a count can be wrong first
            try:
                Model(new_database(), seed).run().delete_all()
            except WrongCopy:
                return True
    return False


@pytest.mark.full
@pytest.mark.parametrize("kind", CHANGE_ROWS, ids=lambda kind: kind.__name__)
def test_model_notices_a_command_whose_key_is_not_kept(new_database, monkeypatch, kind):
    prepare = copy_commands.prepare

    def prepare_others(transaction, command):
        if not isinstance(command, kind) or transaction.is_hidden(command.bucket):
            prepare(transaction, command)

    monkeypatch.setattr(copy_commands, "prepare", prepare_others)
    assert notices_wrong_copy(new_database)


@pytest.mark.full
def test_model_notices_a_rename_whose_source_is_not_kept(new_database, monkeypatch):
    prepare = copy_commands.prepare

    def prepare_destination(transaction, command):
        if not isinstance(command, RenameObject) or transaction.is_hidden(command.bucket):
            prepare(transaction, command)
        else:
            copied_rows.keep_key(transaction, command.bucket, command.key.encode())

    monkeypatch.setattr(copy_commands, "prepare", prepare_destination)
    assert notices_wrong_copy(new_database)
