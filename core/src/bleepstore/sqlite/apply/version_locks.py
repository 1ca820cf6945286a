"""Object lock: which versions cannot be deleted, and until when.

A version that has or had a lock has a row in ``locks``, under its ``seq``, which never changes. Code that
deletes a version calls :func:`check_removal` before it changes anything. Retentions are compared with the
time of the command.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/object-lock.html
"""

from __future__ import annotations

from bleepstore.metadata import Lock, Reason, Refused
from bleepstore.metadata import commands as c
from bleepstore.metadata.default_retention import COMPLIANCE, OBJECT_LOCK, load_default
from bleepstore.sqlite.apply.transaction import Facts, Transaction
from bleepstore.sqlite.checksums.row_checksums import check
from bleepstore.sqlite.rows import LOCK, lock_record

ENABLED = b"Enabled"


def check_bucket_document(facts: Facts, name: str, body: bytes | None) -> None:
    """Check that a document of a bucket may be set. Raises Refused BUCKET_STATE.

    Object lock needs versioning, and neither can be turned off again.
    """
    if name == OBJECT_LOCK and facts.versioning != ENABLED.decode():
        text = "Versioning must be 'Enabled' on the bucket to apply a Object Lock configuration"
        raise Refused(Reason.BUCKET_STATE, text)
    if facts.locked and (
        (name == "versioning" and body != ENABLED) or (name == OBJECT_LOCK and body is None)
    ):
        raise Refused(
            Reason.BUCKET_STATE,
            "An Object Lock configuration is present on this bucket, so the versioning state cannot be "
            "changed.",
        )


def find(transaction: Transaction, bucket: int, key: bytes, seq: int) -> Lock:
    """The lock of a version; an empty one if it has none."""
    check(transaction.connection, "locks", bucket, key, seq)
    row = transaction.connection.execute(LOCK, (bucket, key, seq)).fetchone()
    return Lock() if row is None else lock_record(row)


def put(transaction: Transaction, bucket: int, key: bytes, seq: int, lock: Lock) -> None:
    transaction.connection.execute(
        "INSERT OR REPLACE INTO locks (bucket_id, key, seq, mode, until, hold) VALUES (?, ?, ?, ?, ?, ?)",
        (bucket, key, seq, lock.mode, lock.until, lock.hold),
    )


def lock_new(transaction: Transaction, bucket: int, key: bytes, seq: int, lock: Lock | None, at: int) -> None:
    """Lock a new version in a bucket with object lock, by the request or the default of the bucket."""
    if lock is None or lock.mode is None:
        default = load_default(transaction.document(bucket, OBJECT_LOCK) or b"")
        if default is not None:
            own = default.lock(at)
            lock = own if lock is None else Lock(mode=own.mode, until=own.until, hold=lock.hold)
    if lock is not None:
        put(transaction, bucket, key, seq, lock)


def check_removal(
    transaction: Transaction, bucket: int, key: bytes, seq: int, at: int, *, bypass: bool
) -> None:
    """Check that a version may be deleted, and delete its lock. Raises Refused LOCKED."""
    check_unlocked(transaction, bucket, key, seq, at, bypass=bypass)
    transaction.connection.execute(
        "DELETE FROM locks WHERE bucket_id = ? AND key = ? AND seq = ?", (bucket, key, seq)
    )


def check_unlocked(
    transaction: Transaction, bucket: int, key: bytes, seq: int, at: int, *, bypass: bool
) -> None:
    """Check that no retention or legal hold protects a version. Raises Refused LOCKED."""
    lock = find(transaction, bucket, key, seq)
    if lock.hold:
        raise Refused(Reason.LOCKED, "the version has a legal hold")
    if _is_retained(lock, at, bypass=bypass):
        raise _retained(lock)


def _is_retained(lock: Lock, at: int, *, bypass: bool) -> bool:
    in_force = lock.until is not None and lock.until > at
    return in_force and not (bypass and lock.mode != COMPLIANCE)


def _retained(lock: Lock) -> Refused:
    return Refused(Reason.LOCKED, f"the version has a retention period in mode {lock.mode}")


def changed(lock: Lock, command: c.LockVersion) -> Lock:
    """The new lock of a version after a command. Raises Refused LOCKED."""
    if command.hold is not None:
        return Lock(mode=lock.mode, until=lock.until, hold=command.hold)
    longer = command.mode == lock.mode and command.until is not None and command.until >= (lock.until or 0)
    if not longer and _is_retained(lock, command.at, bypass=command.bypass):
        raise _retained(lock)
    return Lock(mode=command.mode, until=command.until, hold=lock.hold)
