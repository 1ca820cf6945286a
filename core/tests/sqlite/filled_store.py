"""A store with rows in each table that has checksums, and the two ways to damage them."""

from __future__ import annotations

import functools
from typing import NamedTuple

from bleepstore.metadata import job_commands
from bleepstore.metadata.bucket_copies import DropBucket
from bleepstore.metadata.commands import CompleteUpload, Content, PutIamDocuments, SetQuota
from bleepstore.metadata.replication import IMPORTED, Replica

from core.tests.sqlite.conftest import empty_database
from core.tests.sqlite.scripted_store import LARGE, NOW, OWNER, ScriptedStore

DAMAGES = ("changed", "lost")
"""A changed row does not match its checksum. A lost row is missing, but its checksum still exists."""
RULES = (
    b"<ReplicationConfiguration><Role/><Rule><Status>Enabled</Status><Destination>"
    b"<Bucket>arn:aws:s3:::far</Bucket></Destination></Rule></ReplicationConfiguration>"
)
JOB = {"job_id": "job", "owner": OWNER, "priority": 0, "creator": "", "tags": b"", "request": b""}


class Rows(NamedTuple):
    """All rows of a table, or some of them."""

    table: str
    where: str = "TRUE"
    """A condition on the table's key. It can name attributes of the store: ``{store.plain_bucket}``."""


class FilledStore(ScriptedStore):
    """Each bucket is named like its attribute: ``plain_bucket`` is the id of the bucket "plain".

    plain       the keys "file", "joined" (two parts) and "annotated"; an upload of "upload", with an intent
    versioned   three versions of "key"; a delete marker of "deleted"
    locked      a version of "key" with the default retention
    replicated  three versions of "key": a replica, and two that are queued for the target "far"
    empty       a policy and a quota

    "plain" has a finished snapshot, a dropped snapshot and a fork. The fork has a running snapshot, and the
    key "added" that was written after this snapshot began. The store also has the user "ann" and one job.
    """

    def __init__(self) -> None:
        super().__init__(empty_database())
        self._add_objects()
        self._add_versions()
        self._add_replication()
        self._add_copies()
        self.empty_bucket = self.bucket("empty", policy=b"{}")
        self.apply(SetQuota, bucket=self.empty_bucket, max_objects=10)
        self.apply(PutIamDocuments, documents={"user/ann": b"{}"}, unchanged={})
        self.apply(job_commands.CreateJob, **JOB, token="first")
        self.job = self.state.seq
        self.apply(job_commands.ChangeJob, job=self.job, status="Preparing")
        self.apply(job_commands.AddJobTasks, job=self.job, total=0, tasks=(("plain", "file", "", ""),))

    def _add_objects(self) -> None:
        self.plain_bucket = self.bucket("plain")
        # The second write leaves the blob and the annotation of the first one as garbage.
        replaced = self.put(self.plain_bucket, "file")
        self.annotate(replaced, "garbage", LARGE)
        self.file_object = self.put(self.plain_bucket, "file")
        self.multipart_object = self.complete(self.begin(self.plain_bucket, "joined", 1, 2))
        (self.multipart_list,) = self.column("SELECT segments FROM uploads")
        self.annotated_object = self.put(self.plain_bucket, "annotated", content=Content(size=0))
        self.annotate(self.annotated_object, "note", LARGE)
        self.upload = self.begin(self.plain_bucket, "upload", 1, 2)
        self.reserve(CompleteUpload, **self.completion(self.upload))

    def _add_versions(self) -> None:
        self.versioned_bucket = self.bucket("versioned")
        self.null_version = self.put(self.versioned_bucket, "key")
        self.configure(self.versioned_bucket, "versioning", b"Enabled")
        self.older_version = self.put(self.versioned_bucket, "key")
        self.newest_version = self.put(self.versioned_bucket, "key", modified=1)
        self.delete(self.versioned_bucket, "deleted")
        self.delete_marker = self.latest(self.versioned_bucket, "deleted")
        self.locked_bucket = self.bucket("locked", versioning=b"Enabled")
        self.configure(self.locked_bucket, "object-lock", b"COMPLIANCE 1 Days")
        self.retained_version = self.put(self.locked_bucket, "key")

    def _add_replication(self) -> None:
        self.replicated_bucket = self.bucket("replicated", versioning=b"Enabled")
        self.replication_target = {"bucket": self.replicated_bucket, "target": "far"}
        self.configure(self.replicated_bucket, "replication", RULES)
        self.configure(self.replicated_bucket, IMPORTED, b"%d" % NOW)
        self.replica_version = self.put(
            self.replicated_bucket, "key", replica=Replica(version="f" * 32, modified=5)
        )
        self.queued_version = self.put(self.replicated_bucket, "key")
        self.put(self.replicated_bucket, "key")
        columns = "bucket_id, key, seq, target"
        copies = f"SELECT {columns}, seq, 'etag' FROM replication_queue"
        self.rows(f"INSERT INTO replication_ledger ({columns}, version, etag) {copies}")

    def _add_copies(self) -> None:
        self.finished_snapshot = self.snapshot(self.plain_bucket)
        self.dropped_snapshot = self.snapshot(self.plain_bucket)
        self.apply(DropBucket, target=self.dropped_snapshot)
        self.forked_bucket = self.fork(self.plain_bucket)
        self.running_snapshot = self.begin_copy(self.forked_bucket)
        self.put(self.forked_bucket, "added")

    def damage(self, rows: Rows, damage: str) -> None:
        """``damage`` is one of DAMAGES."""
        table = rows.table
        where = rows.where.format(store=self)
        checksums = self.rows(f"SELECT * FROM {table}_seals WHERE {where}")
        assert checksums, f"there is no row in {rows}"
        if damage == "changed":
            # The values stay valid, so nothing except the comparison with the checksum can fail.
            self.rows(f"UPDATE {table}_seals SET seal = seal + 1 WHERE {where}")
        else:
            self.rows(f"DELETE FROM {table} WHERE {where}")
            placeholders = ", ".join("?" * len(checksums[0]))
            self.db.executemany(f"INSERT INTO {table}_seals VALUES ({placeholders})", checksums)


def rows_id(rows: Rows) -> str:
    """The part of a test's id that names the rows."""
    return rows.table if rows == Rows(rows.table) else f"{rows.table} where {rows.where}"


@functools.cache
def filled_store() -> FilledStore:
    """All tests share it, so change it only in ``rolled_back``."""
    return FilledStore()
