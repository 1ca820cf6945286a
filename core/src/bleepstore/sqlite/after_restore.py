"""Makes a database safe to run that is older than the last state of its store.

Call :func:`after_restore` on each such database before a server opens it. Except for a trial, it keeps the
feature level.
"""

from __future__ import annotations

import re
import sqlite3
import time
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from bleepstore.auth.users.iam_records import key_document
from bleepstore.metadata.document_names import KEEP_DELETED, LIFECYCLE, RESCAN
from bleepstore.metadata.job_records import CANCELLABLE, DRY_RUN, NEW, PREPARING, RESTORED, SUSPENDED
from bleepstore.metadata.replication import REPLICATION
from bleepstore.monitoring.clock_guard import AFTER_RESTORE, DOCUMENT, END_OF_TIME, ClockRecord
from bleepstore.sqlite.checksums.row_checksums import maintain_checksums, trust_restore
from bleepstore.sqlite.ddl.tables import IAM_TABLE, NOTES_TABLE
from bleepstore.sqlite.feature_reads.newest_write import newest_write
from bleepstore.sqlite.files.trial_mark import mark_as_trial
from bleepstore.sqlite.restore_notes import LAST_RESTORE, RESTORED_BACKUP, note_name
from bleepstore.sqlite.schema import migrate

JUMP_WITHOUT_CLOCK = 10**10
"""The step for a sequence number that is ahead of the clock."""
MAX_SEQ = 1 << 62
"""A higher sequence number is damaged."""
MAX_TIME = 1 << 46
"""A later time is damaged."""
SHOWN_JOBS = 20

_OPERATION = re.compile(rb"<Operation><(\w+)")
_CONFIRMED = b"<ConfirmationRequired>true</ConfirmationRequired>"
_UNCONFIRMED = b"<ConfirmationRequired>false</ConfirmationRequired>"
_DRY_RUN = f"<Description>{DRY_RUN}".encode()


class WaitingJob(NamedTuple):
    """A batch job that waits for a confirmation because of a restore."""

    id: str
    operation: str
    """The name of its operation, such as ``S3DeleteObject``."""
    left: int | None
    """The number of tasks that have not run. ``None``: its list of objects is incomplete."""


class Precautions(NamedTuple):
    """The result of :func:`after_restore`."""

    jobs: Sequence[WaitingJob]
    is_clock_behind: bool
    """The clock was behind that of an earlier restore, so sequencers may be repeated."""
    has_paused_rules: bool

    def lines(self) -> Iterator[str]:
        """The report for the operator. It is empty if there is nothing to do."""
        if self.is_clock_behind:
            yield (
                "This machine's clock is behind the time of an earlier restore, so events may get sequencers "
                "that were used before. Check the clock."
            )
        if self.has_paused_rules:
            yield "Expiry and replication wait for a confirmation, because the rules may be outdated."
            yield f"Start the server. {AFTER_RESTORE}"
        if not self.jobs:
            return
        yield "Unfinished batch jobs need confirmation, because they may have been canceled since the backup:"
        for job in self.jobs[:SHOWN_JOBS]:
            left = "objects not listed yet" if job.left is None else f"objects left: {job.left:,}"
            yield f"  {job.id}: {job.operation}, {left}"
        if len(self.jobs) > SHOWN_JOBS:
            yield f"  {len(self.jobs) - SHOWN_JOBS:,} more: start the server and run `bleepstore batch list`"
        yield "After startup: bleepstore batch confirm JOB, or bleepstore batch cancel JOB"


def after_restore(
    database: sqlite3.Connection,
    now: int | None = None,
    *,
    as_trial: bool = False,
    backup_run: str = "",
    needs_rescan: bool = False,
) -> Precautions:
    """Suspend the unfinished jobs and the rules, end all sessions, and move the sequencers ahead.

    It can be repeated. No server may use the database. ``now``: milliseconds since 1970. All steps are one
    transaction, or part of the caller's open transaction. ``as_trial``: also mark the store as a trial; no
    transaction may be open then. ``backup_run``: the id of the run that made the backup, if it is at a URL.
    ``needs_rescan``: the store is a gateway, whose cloud may have changed. Raises sqlite3.Error.
    """
    now = time.time_ns() // 1_000_000 if now is None else now
    if as_trial:
        migrate(database)  # readers conclude from the feature level which tables exist
    has_checksums = maintain_checksums(database)
    database.execute("SAVEPOINT after_restore")
    jobs = _suspend_jobs(database, now)
    _end_sessions_of_users(database, now)
    seq = _jump_ahead(database, now)
    has_paused_rules = not as_trial and _pause_rules(database, seq, now)  # the rules of a trial never run
    is_clock_behind = _record_restore(database, seq, now) > now
    _record_backup(database, backup_run)
    if needs_rescan:
        database.execute(IAM_TABLE)
        database.execute("INSERT OR REPLACE INTO iam (name, seq, body) VALUES (?, ?, x'')", (RESCAN, seq))
    if has_checksums:
        trust_restore(database)
    if as_trial:
        mark_as_trial(database, now)
    database.execute("RELEASE after_restore")
    return Precautions(jobs, is_clock_behind, has_paused_rules)


def _jump_ahead(database: sqlite3.Connection, now: int) -> int:
    """Advance the sequence number to at least the time in microseconds, and return it.

    So the numbers of the lost state are usually not used again. The result stays below 2**53, the limit of
    numbers in JavaScript, until the year 2255.
    """
    row = database.execute("SELECT seq FROM state WHERE seq BETWEEN 0 AND ?", (MAX_SEQ,)).fetchone()
    if row is None:
        raise sqlite3.DatabaseError("the sequence number in the table 'state' is damaged")
    ahead: int = now * 1000 if row[0] < now * 1000 else row[0] + JUMP_WITHOUT_CLOCK
    if database.execute("SELECT 1 FROM pragma_table_info('state') WHERE name = 'counted'").fetchone():
        database.execute("UPDATE state SET counted = ? WHERE counted = seq", (ahead,))  # avoids a recount
    database.execute("UPDATE state SET seq = ?", (ahead,))
    return ahead


def _record_restore(database: sqlite3.Connection, seq: int, now: int) -> int:
    """Store the time of this restore, and return it. It is later than all that the database knows.

    The last sequence number of the lost state is unknown, and no clock limits it: a write in a replicated
    bucket takes 65,536 numbers. So the sequencer of each later event begins with this time, which orders it
    after all events of all lost states. Sessions that were issued before this time are refused.
    """
    database.execute(NOTES_TABLE)
    (last,) = database.execute(LAST_RESTORE).fetchone() or (0,)
    at: int = last + 1 if now <= last < MAX_TIME else now
    # A salvage may have lost the highest sequence numbers, and kept such a note.
    database.execute("DELETE FROM notes WHERE name GLOB 'restored/*' AND name >= ?", (note_name(seq),))
    database.execute("INSERT INTO notes (name, value) VALUES (?, ?)", (note_name(seq), str(at)))
    return at


def _record_backup(database: sqlite3.Connection, backup_run: str) -> None:
    """Store which backup this state comes from, so that no advice says to restore it again."""
    database.execute("DELETE FROM notes WHERE name = ?", (RESTORED_BACKUP,))
    if backup_run:
        database.execute("INSERT INTO notes (name, value) VALUES (?, ?)", (RESTORED_BACKUP, backup_run))


def _pause_rules(database: sqlite3.Connection, seq: int, now: int) -> bool:
    """Make expiry and replication wait for a confirmation, if a bucket has rules. Returns whether one has."""
    with_rules = "SELECT 1 FROM bucket_documents WHERE name IN (?, ?, ?) LIMIT 1"
    if not database.execute(with_rules, (LIFECYCLE, KEEP_DELETED, REPLICATION)).fetchone():
        return False

    database.execute(IAM_TABLE)
    row = database.execute("SELECT body FROM iam WHERE name = ?", (DOCUMENT,)).fetchone()
    record = None if row is None else ClockRecord.read(row[0])
    if record is None:
        # A server would assume this time too. The present time would hide a jump of the clock.
        record = ClockRecord(newest_write(database, now) or newest_write(database, END_OF_TIME) or now)
    body = record._replace(restored=True).dump()
    database.execute("INSERT OR REPLACE INTO iam (name, seq, body) VALUES (?, ?, ?)", (DOCUMENT, seq, body))
    return True


def _end_sessions_of_users(database: sqlite3.Connection, now: int) -> None:
    # A session token is valid for only one `seq` of its access key, whenever it was issued.
    if database.execute("SELECT 1 FROM sqlite_master WHERE name = 'iam'").fetchone():
        database.execute("UPDATE iam SET seq = ? WHERE name GLOB ?", (now * 1000, key_document("*")))


def _suspend_jobs(database: sqlite3.Connection, now: int) -> Sequence[WaitingJob]:
    """Suspend the unfinished jobs, except dry runs and jobs that only have to write their report."""
    if not database.execute("SELECT 1 FROM sqlite_master WHERE name = 'jobs'").fetchone():
        return ()
    rows = database.execute(
        "SELECT seq, id, status, total - done, request FROM jobs WHERE ended IS NULL ORDER BY seq"
    ).fetchall()
    jobs = []
    for seq, job, status, left, request in rows:
        if status not in CANCELLABLE or (_CONFIRMED in request and _DRY_RUN in request):
            continue
        if status in (NEW, PREPARING):
            # A suspended job must have all its tasks. This one is suspended when it has listed them.
            change = "UPDATE jobs SET request = ?, reason = ? WHERE seq = ?"
            database.execute(change, (_with_confirmation(request), RESTORED, seq))
            jobs.append(WaitingJob(job, _operation(request), None))
        else:
            change = (
                "UPDATE jobs SET status = ?, suspended = coalesce(?, suspended), reason = ? WHERE seq = ?"
            )
            database.execute(change, (SUSPENDED, None if status == SUSPENDED else now, RESTORED, seq))
            jobs.append(WaitingJob(job, _operation(request), left))
    return jobs


def _operation(request: bytes) -> str:
    match = _OPERATION.search(request)
    return "unknown operation" if match is None else match[1].decode()


def _with_confirmation(request: bytes) -> bytes:
    """A stored CreateJobRequest with ``ConfirmationRequired``, which is the element before ``Operation``."""
    request = request.replace(_UNCONFIRMED, b"", 1).replace(_CONFIRMED, b"", 1)
    return request.replace(b"<Operation>", _CONFIRMED + b"<Operation>", 1)
