"""A store with rows in each table that has checksums, and the two ways to damage them."""

from __future__ import annotations

import functools

from bleepstore.metadata import commands as c
from bleepstore.metadata import job_commands
from bleepstore.metadata.bucket_copies import DropBucket
from bleepstore.metadata.replication import IMPORTED, Replica

from core.tests.sqlite.conftest import empty_database
from core.tests.sqlite.scripted_store import LARGE, NOW, OWNER, ScriptedStore

DAMAGES = ("changed", "lost")
RULES = (
    b"<ReplicationConfiguration><Role/><Rule><Status>Enabled</Status><Destination>"
    b"<Bucket>arn:aws:s3:::far</Bucket></Destination></Rule></ReplicationConfiguration>"
)
JOB = {"job_id": "job", "owner": OWNER, "priority": 0, "creator": "", "tags": b"", "request": b""}


class FilledStore(ScriptedStore):
    def __init__(self) -> None:
        super().__init__(empty_database())
        self._add_objects()
        self._add_versions()
        self._add_replication()
        self._add_copies()
        self.empty = self.bucket("empty", policy=b"{}")
        self.apply(c.SetQuota, bucket=self.empty, max_objects=10)
        self.apply(c.PutIamDocuments, documents={"user/ann": b"{}"}, unchanged={})
        self.apply(job_commands.CreateJob, **JOB, token="first")
        self.job = self.state.seq
        self.apply(job_commands.ChangeJob, job=self.job, status="Preparing")
        self.apply(job_commands.AddJobTasks, job=self.job, total=0, tasks=(("plain", "file", "", ""),))

    def _add_objects(self) -> None:
        self.plain = self.bucket("plain")
        self.annotate(self.put(self.plain, "file"), "garbage", LARGE)
        self.file = self.put(self.plain, "file")
        self.joined = self.complete(self.begin(self.plain, "joined", 1, 2))
        (self.joined_list,) = self.column("SELECT segments FROM uploads")
        self.annotated = self.put(self.plain, "annotated", content=c.Content(size=0))
        self.annotate(self.annotated, "note", LARGE)
        self.upload = self.begin(self.plain, "upload", 1, 2)
        self.reserve(c.CompleteUpload, **self.completion(self.upload))

    def _add_versions(self) -> None:
        self.versioned = self.bucket("versioned")
        self.null = self.put(self.versioned, "key")
        self.configure(self.versioned, "versioning", b"Enabled")
        self.older = self.put(self.versioned, "key")
        self.newest = self.put(self.versioned, "key", modified=1)
        self.delete(self.versioned, "deleted")
        self.marker = self.latest(self.versioned, "deleted")
        self.locked = self.bucket("locked", versioning=b"Enabled")
        self.configure(self.locked, "object-lock", b"COMPLIANCE 1 Days")
        self.retained = self.put(self.locked, "key")

    def _add_replication(self) -> None:
        self.replicated = self.bucket("replicated", versioning=b"Enabled")
        self.target = {"bucket": self.replicated, "target": "far"}
        self.configure(self.replicated, "replication", RULES)
        self.configure(self.replicated, IMPORTED, b"%d" % NOW)
        self.replica = self.put(self.replicated, "key", replica=Replica(version="f" * 32, modified=5))
        self.queued = self.put(self.replicated, "key")
        self.put(self.replicated, "key")
        columns = "bucket_id, key, seq, target"
        copies = f"SELECT {columns}, seq, 'etag' FROM replication_queue"
        self.rows(f"INSERT INTO replication_ledger ({columns}, version, etag) {copies}")

    def _add_copies(self) -> None:
        self.kept = self.snapshot(self.plain)
        self.dropped = self.snapshot(self.plain)
        self.apply(DropBucket, target=self.dropped)
        self.copied = self.fork(self.plain)
        self.running = self.begin_copy(self.copied)
        self.put(self.copied, "added")

    def damage(self, rows: str, how: str) -> None:
        """``rows`` is a table with an optional WHERE for its key, which can name attributes: ``{plain}``."""
        table, _, where = rows.format_map(vars(self)).partition(" ")
        checksums = self.rows(f"SELECT * FROM {table}_seals {where}")
        assert checksums, f"there is no row in {rows}"
        if how == "changed":
            # The values stay valid, so nothing except the comparison with the checksum can fail.
            self.rows(f"UPDATE {table}_seals SET seal = seal + 1 {where}")
        else:
            self.rows(f"DELETE FROM {table} {where}")
            marks = ", ".join("?" * len(checksums[0]))
            self.db.executemany(f"INSERT INTO {table}_seals VALUES ({marks})", checksums)


@functools.cache
def filled_store() -> FilledStore:
    """All tests share it, so change it only in ``rolled_back``."""
    return FilledStore()
