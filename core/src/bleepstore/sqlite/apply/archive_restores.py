"""StartRestore and SettleRestores. ``key_versions.drop`` deletes a restore with its version."""

from __future__ import annotations

from dataclasses import dataclass

from bleepstore._values import Value
from bleepstore.events import RESTORE_COMPLETED, RestoredCopy
from bleepstore.metadata import Reason, Refused
from bleepstore.metadata.restore_commands import SettleRestores, StartRestore
from bleepstore.metadata.restore_records import HAS_RESTORES, Restore
from bleepstore.sqlite.apply import key_versions
from bleepstore.sqlite.apply.rehearsal_mark import require_mark
from bleepstore.sqlite.apply.transaction import Transaction
from bleepstore.sqlite.ddl.restore_table import IS_DUE

_OF_VERSION = "bucket_id = ? AND key = ? AND seq = ?"


@dataclass(slots=True, eq=False, repr=False)
class _ServerWrite(Value):
    """The cause of an event that no request has caused."""

    id: str
    at: int
    bucket: int
    key: str


def start_restore(transaction: Transaction, command: StartRestore) -> bool:
    require_mark(transaction)
    db = transaction.connection
    bucket = command.bucket
    facts = transaction.facts(bucket)
    place = (bucket, command.key.encode(), command.seq)
    version = key_versions.find_state(transaction, *place)
    if version is None or version.marker:
        raise Refused(Reason.OBJECT_CHANGED)
    row = db.execute(f"SELECT ready, days, completed FROM restores WHERE {_OF_VERSION}", place).fetchone()
    is_running = row is not None and not row[2] and command.at < row[0]
    if is_running and (command.at + command.duration >= row[0] or command.days != row[1]):
        raise Refused(Reason.RESTORE_RUNNING)
    transaction.next()
    if not facts.has_restores:
        transaction.put_document(bucket, HAS_RESTORES, b"")
    is_new = True
    if row is not None and not is_running:
        write = _ServerWrite(command.id, command.at, bucket, command.key)
        is_new = _settle(transaction, write, command.seq, Restore(*row[:2]), completed=row[2])
    db.execute(
        "INSERT OR REPLACE INTO restores VALUES (?, ?, ?, ?, ?, ?)",
        (*place, command.at + (command.duration if is_new else 0), command.days, not is_new),
    )
    if is_new:
        transaction.event(
            "s3:ObjectRestore:Post", command, version.row.size, version.row.etag, version.row.version
        )
    return is_new


def settle_restores(transaction: Transaction, command: SettleRestores) -> dict[str, int]:
    require_mark(transaction)
    due = transaction.connection.execute(
        f"SELECT key, seq, ready, days, completed FROM restores WHERE bucket_id = :bucket AND {IS_DUE} "
        "ORDER BY ready, key, seq",
        {"bucket": command.bucket, "now": command.at},
    ).fetchall()
    if due:
        transaction.next()
    finished = expired = 0
    for key, seq, ready, days, completed in due:
        write = _ServerWrite(command.id, command.at, command.bucket, key.decode())
        finished += not completed
        expired += _settle(transaction, write, seq, Restore(ready, days), completed=completed)
    return {"completed": finished, "expired": expired}


def _settle(
    transaction: Transaction, write: _ServerWrite, seq: int, restore: Restore, *, completed: bool
) -> bool:
    """Store the missing events of a restore that is ready. Returns whether it has expired and was deleted."""
    db = transaction.connection
    key = write.key.encode()
    place = (write.bucket, key, seq)
    has_expired = restore.expiry <= write.at
    change = "DELETE FROM restores" if has_expired else "UPDATE restores SET completed = 1"
    db.execute(f"{change} WHERE {_OF_VERSION}", place)
    version = key_versions.find_state(transaction, *place)
    assert version is not None
    row = version.row
    if not completed:
        attributes = key_versions.properties(transaction, write.bucket, key, version)[0].attributes
        copy = RestoredCopy(storage_class=attributes.storage_class, expiry=restore.expiry)
        transaction.event(RESTORE_COMPLETED, write, row.size, row.etag, row.version, copy.dump())
    if has_expired:
        transaction.event("s3:ObjectRestore:Delete", write, row.size, row.etag, row.version)
    return has_expired
