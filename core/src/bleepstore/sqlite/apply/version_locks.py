"""Object lock: stores the locks of versions, and refuses with LOCKED to delete a protected version.

A *legal hold* protects a version until the hold is removed. A *retention* protects it until a date.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/object-lock.html
"""

# A retention can always be extended in the same mode. While it lasts, any other change and a deletion need
# the mode GOVERNANCE and `bypass`: the client has asked to bypass it, and has the permission. Nothing
# bypasses the mode COMPLIANCE or a legal hold. Dates are compared with `at`, the time of the command, and not
# with a clock, so that all nodes of a cluster decide alike.
#
# A version that has or had a lock has a row in `locks`, under its sequence number `seq`, which never changes.
# Code that deletes a version calls `check_removal` before it changes anything, because a refusal is not
# rolled back.

from __future__ import annotations

from bleepstore.metadata import Lock, Reason, Refused
from bleepstore.metadata import commands as c
from bleepstore.metadata.default_retention import COMPLIANCE, OBJECT_LOCK, load_default
from bleepstore.sqlite.apply.transaction import Facts, Transaction
from bleepstore.sqlite.checksums.row_checksums import check
from bleepstore.sqlite.rows import LOCK, lock_record

ENABLED = b"Enabled"


def check_bucket_document(facts: Facts, name: str, body: bytes | None) -> None:
    """Check that a setting of a bucket may be stored or deleted. Raises Refused BUCKET_STATE.

    Object lock needs versioning, and neither can be turned off again.
    """
    if name == OBJECT_LOCK and facts.versioning != ENABLED.decode():
        text = "Versioning must be 'Enabled' on the bucket to apply a Object Lock configuration"
        raise Refused(Reason.BUCKET_STATE, text)

    ends_versioning = name == "versioning" and body != ENABLED
    ends_object_lock = name == OBJECT_LOCK and body is None
    if facts.locked and (ends_versioning or ends_object_lock):
        raise Refused(
            Reason.BUCKET_STATE,
            "An Object Lock configuration is present on this bucket, so the versioning state cannot be "
            "changed.",
        )


def find(transaction: Transaction, bucket: int, key: bytes, seq: int) -> Lock:
    """The lock of a version; an empty one if it has none."""
    # A damaged or lost row raises DamagedRow here. Otherwise its version could count as unprotected.
    check(transaction.connection, "locks", bucket, key, seq)
    row = transaction.connection.execute(LOCK, (bucket, key, seq)).fetchone()
    return Lock() if row is None else lock_record(row)


def put(transaction: Transaction, bucket: int, key: bytes, seq: int, lock: Lock) -> None:
    transaction.connection.execute(
        "INSERT OR REPLACE INTO locks (bucket_id, key, seq, mode, until, hold) VALUES (?, ?, ?, ?, ?, ?)",
        (bucket, key, seq, lock.mode, lock.until, lock.hold),
    )


def lock_new(transaction: Transaction, bucket: int, key: bytes, seq: int, lock: Lock | None, at: int) -> None:
    """Store the requested lock of a new version. Without a retention, it gets the bucket's default."""
    has_retention = lock is not None and lock.mode is not None
    if not has_retention:
        configuration = transaction.document(bucket, OBJECT_LOCK) or b""
        default = load_default(configuration)
        if default is not None:
            retention = default.lock(at)
            if lock is None:
                lock = retention
            else:  # the requested legal hold stays
                lock = Lock(mode=retention.mode, until=retention.until, hold=lock.hold)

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
        raise _retention_refusal(lock)


def _is_retained(lock: Lock, at: int, *, bypass: bool) -> bool:
    in_force = lock.until is not None and lock.until > at
    is_bypassed = bypass and lock.mode != COMPLIANCE
    return in_force and not is_bypassed


def _retention_refusal(lock: Lock) -> Refused:
    return Refused(Reason.LOCKED, f"the version has a retention period in mode {lock.mode}")


def changed(lock: Lock, command: c.LockVersion) -> Lock:
    """The lock after a command that sets either the hold or the retention. Raises Refused LOCKED."""
    if command.hold is not None:
        return Lock(mode=lock.mode, until=lock.until, hold=command.hold)

    ends_no_earlier = command.until is not None and command.until >= (lock.until or 0)
    only_extends = command.mode == lock.mode and ends_no_earlier
    if not only_extends and _is_retained(lock, command.at, bypass=command.bypass):
        raise _retention_refusal(lock)
    return Lock(mode=command.mode, until=command.until, hold=lock.hold)
