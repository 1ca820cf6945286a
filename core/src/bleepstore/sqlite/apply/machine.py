"""The state machine: ``State.apply`` applies one command to the database, in the caller's transaction.

A *command* is a value that describes one change, and ``APPLY`` has the function for each kind. These read no
clock, no random numbers and no file except the database, so nodes that apply the same commands have the same
state. Each decides before it writes: a command that raises :class:`Refused` needs no rollback.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from bleepstore.metadata import commands as c
from bleepstore.metadata import job_commands, object_annotations, rename_commands, replication_commands
from bleepstore.metadata._adoption_commands import AdoptNewBytes, AdoptSameBytes
from bleepstore.metadata._file_commands import AdoptFile, CommitRename, ReserveRename
from bleepstore.metadata._inline_repair import MendInline
from bleepstore.metadata._served_bucket import RecordServedBucket
from bleepstore.metadata.bucket_copies import BeginCopy, CopyRows, DropBucket, DropRows
from bleepstore.metadata.event_commands import DropEvents
from bleepstore.metadata.job_records import TASK_PREFIX
from bleepstore.metadata.rehearsal_commands import AgeBucket, MarkForTests
from bleepstore.metadata.restore_commands import SettleRestores, StartRestore
from bleepstore.metadata.watch_commands import ExpireWatches, WatchBucket
from bleepstore.metadata.write_times import RecordWriteTimes
from bleepstore.sqlite.apply import (
    adopt_object,
    annotation_commands,
    archive_restores,
    bucket_ageing,
    bucket_commands,
    bucket_watches,
    copy_commands,
    dialect_note,
    dropped_buckets,
    encryption_commands,
    event_commands,
    iam_commands,
    job_progress,
    object_commands,
    object_renames,
    rehearsal_mark,
    replication_progress,
    served_bucket_note,
    upkeep_commands,
    upload_commands,
    write_intents,
)
from bleepstore.sqlite.apply.transaction import Transaction
from bleepstore.sqlite.checksums.backfill import FillChecksums, fill_checksums
from bleepstore.sqlite.shrinking import Shrink, shrink

APPLY: dict[type[c.Command], Callable[[Transaction, Any], Any]] = {
    c.CreateBucket: bucket_commands.create_bucket,
    c.DeleteBucket: bucket_commands.delete_bucket,
    c.PutBucketDocument: bucket_commands.put_bucket_document,
    c.PutIamDocuments: iam_commands.put_iam_documents,
    c.SetQuota: bucket_commands.set_quota,
    c.CommitObject: object_commands.commit_object,
    c.CopyObject: object_commands.copy_object,
    c.RestoreVersion: object_commands.restore_version,
    rename_commands.RenameObject: object_renames.rename_object,
    AdoptFile: adopt_object.adopt,
    ReserveRename: object_renames.reserve_rename,
    CommitRename: object_renames.commit_rename,
    c.DeleteObject: object_commands.delete_object,
    c.PutObjectDocument: object_commands.put_object_document,
    c.LockVersion: object_commands.lock_version,
    object_annotations.PutAnnotation: annotation_commands.put_annotation,
    object_annotations.DeleteAnnotation: annotation_commands.delete_annotation,
    object_annotations.RekeyAnnotation: annotation_commands.rekey_annotation,
    object_annotations.PurgeAnnotations: annotation_commands.purge_annotations,
    c.CreateUpload: upload_commands.create_upload,
    c.CommitPart: upload_commands.commit_part,
    c.CopyPart: upload_commands.copy_part,
    c.CompleteUpload: upload_commands.complete_upload,
    c.AbortUpload: upload_commands.abort_upload,
    c.PutDataKey: encryption_commands.put_data_key,
    c.RekeyVersion: encryption_commands.rekey_version,
    c.Reserve: write_intents.reserve,
    c.Release: write_intents.release,
    c.AdoptObject: adopt_object.adopt,
    AdoptNewBytes: adopt_object.adopt,
    AdoptSameBytes: adopt_object.adopt,
    c.ForgetGarbage: upkeep_commands.forget_garbage,
    MendInline: upkeep_commands.mend_inline,
    c.KeepAccount: upkeep_commands.keep_account,
    RecordServedBucket: served_bucket_note.record_served_bucket,
    c.SetDialect: dialect_note.set_dialect,
    c.CountUsage: upkeep_commands.count_usage,
    c.AddOverhead: upkeep_commands.add_overhead,
    c.Barrier: lambda transaction, command: None,
    RecordWriteTimes: lambda transaction, command: None,
    c.FollowEvents: event_commands.follow_events,
    c.MoveCursor: event_commands.move_cursor,
    DropEvents: event_commands.drop_events,
    WatchBucket: bucket_watches.watch_bucket,
    ExpireWatches: bucket_watches.expire_watches,
    replication_commands.WalkExisting: replication_progress.walk_existing,
    replication_commands.QueueVersions: replication_progress.queue_versions,
    replication_commands.RecordAttempt: replication_progress.record_attempt,
    replication_commands.RecordTarget: replication_progress.record_target,
    job_commands.CreateJob: job_progress.create_job,
    job_commands.ChangeJob: job_progress.change_job,
    job_commands.AddJobTasks: job_progress.add_tasks,
    job_commands.RecordJobTasks: job_progress.record_tasks,
    job_commands.ForgetJobTasks: job_progress.forget_tasks,
    StartRestore: archive_restores.start_restore,
    SettleRestores: archive_restores.settle_restores,
    MarkForTests: rehearsal_mark.mark_for_tests,
    AgeBucket: bucket_ageing.age_bucket,
    BeginCopy: copy_commands.begin_copy,
    CopyRows: copy_commands.copy_rows,
    DropBucket: dropped_buckets.drop_bucket,
    DropRows: dropped_buckets.drop_rows,
    Shrink: lambda transaction, command: shrink(transaction.connection, command),
    FillChecksums: lambda transaction, command: fill_checksums(transaction.connection, command),
}
"""The function of each command. A Barrier only waits for earlier commands, and RecordWriteTimes only raises
the feature level of a cluster."""

REMEMBERED_ENTRIES = 1_000_000
"""Log entries after which a writer without new proposals is forgotten: hours, or half an hour under load."""


class State(Transaction):
    """The database with the commands that change it."""

    def apply(self, command: c.Command) -> Any:
        """Run one command and return its result. Raises :class:`Refused`."""
        if self.refused_key_prefix:
            # The store follows the rules of another server (a dialect), which forbid keys with this prefix.
            dialect_note.check_key(self, command)

        if self.level >= c.COPY_LEVEL:
            # An unfinished snapshot or fork of the bucket must get the old rows of the key before the command
            # changes them. This is the only write that stays after a refusal. The call also refuses ordinary
            # changes of hidden buckets, such as snapshots.
            copy_commands.prepare(self, command)

        if command.id.startswith(TASK_PREFIX):
            # The command does a task of a batch job. The same transaction marks the task as succeeded, so a
            # crash cannot make it run twice.
            result = job_progress.run_task(self, command, APPLY[type(command)])
        else:
            result = APPLY[type(command)](self, command)

        # A higher feature level limits downgrades. So raise it last, when the command can no longer be
        # refused.
        if command.level > self.level and command.raises_level:
            self.set_level(command.level)
        return result

    def admit(self, index: int, writer: str, number: int) -> bool:
        """Begin the entry ``index`` of a cluster's log. Returns whether its commands must be applied.

        A ``writer`` is one run of a node. It gives each entry that it proposes a ``number``, from 1.
        """
        self.applied = index

        is_new_writer = number == 1
        if is_new_writer:  # the table gets a row, so delete those of long inactive writers
            self.connection.execute(
                "DELETE FROM log_writers WHERE last_index < ?", (index - REMEMBERED_ENTRIES,)
            )

        # After a failure, a writer proposes an entry again. So the log may have the entry twice, or after a
        # later one. All nodes skip both: the first would apply commands twice, and the second would restore
        # old content. So the writer knows that an overtaken entry is never applied, and proposes its commands
        # again under a new number.
        changed_rows = self.connection.execute(
            "INSERT INTO log_writers (name, number, last_index) VALUES (?, ?, ?) ON CONFLICT (name) "
            "DO UPDATE SET number = excluded.number, last_index = excluded.last_index "
            "WHERE excluded.number > number",
            (writer, number, index),
        ).rowcount
        return changed_rows != 0
