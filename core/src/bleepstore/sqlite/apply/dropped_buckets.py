"""DropBucket and DropRows: delete a snapshot or a fork with its objects, without a long transaction."""

from __future__ import annotations

from bleepstore.metadata import Reason, Refused
from bleepstore.metadata.bucket_copies import COPY_OF, HIDDEN, DropBucket, DropRows
from bleepstore.metadata.commands import DeleteObject
from bleepstore.sqlite.apply import bucket_commands, key_versions
from bleepstore.sqlite.apply.copy_commands import is_running, rename_bucket
from bleepstore.sqlite.apply.references import CURRENT_COLUMNS, CurrentRow
from bleepstore.sqlite.apply.transaction import Transaction
from bleepstore.sqlite.checksums.row_checksums import check, check_where
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED

_NEXT_VERSION = f"""SELECT key, {{marker}},
        1 + max(parts, (SELECT count(*) FROM segments WHERE list = v.segments))
        + (SELECT count(*) FROM annotations a WHERE a.bucket_id = ?1 AND a.key = v.key AND a.seq = v.seq),
        {CURRENT_COLUMNS}
    FROM {{table}} v WHERE bucket_id = ?1 ORDER BY key DESC, seq LIMIT 1"""
"""The oldest version of a key is released first, so that its latest one stays the same."""
_NEXT_OLDER = _NEXT_VERSION.format(table="history", marker="marker")
_NEXT_CURRENT = _NEXT_VERSION.format(table="current", marker="0")


def drop_bucket(transaction: Transaction, command: DropBucket) -> None:
    db = transaction.connection
    target = command.target
    facts = transaction.facts(target)
    if facts.name.startswith(HIDDEN):
        raise Refused(Reason.NO_SUCH_BUCKET)
    if command.only_unfinished and not is_running(transaction, target):
        return
    if transaction.document(target, COPY_OF) is None:
        raise Refused(Reason.BUCKET_STATE, "Only a fork can be deleted together with its objects.")
    if HIDDEN not in facts.name and (facts.locked or facts.tracked):
        cause = "has object lock" if facts.locked else "has taken part in replication"
        raise Refused(
            Reason.BUCKET_STATE, f"The fork {cause}. Delete its objects first, and then the bucket."
        )
    bucket_commands.check_no_snapshots(transaction, facts.name)
    transaction.next()
    if HIDDEN not in facts.name:
        bucket_commands.end_events(transaction, target, command.at)
    if facts.has_restores:  # they would cause events
        db.execute("DELETE FROM restores WHERE bucket_id = ?", (target,))
    db.execute("DELETE FROM bucket_copies WHERE target = ?", (target,))
    db.execute("DELETE FROM copied_keys WHERE target = ?", (target,))
    transaction.load_copies()
    rename_bucket(transaction, target, f"{HIDDEN}{target}")


def drop_rows(transaction: Transaction, command: DropRows) -> bool:
    db = transaction.connection
    target = command.target
    check(db, "buckets", target)
    name = db.execute("SELECT name FROM buckets WHERE id = ?", (target,)).fetchone()
    if name is None:
        return True
    if not name[0].startswith(HIDDEN):
        raise Refused(Reason.BUCKET_STATE, "The bucket was not dropped.")
    if target in transaction.copied_buckets:
        raise Refused(Reason.BUCKET_STATE, "A running copy still reads the bucket.")
    seq = transaction.next()
    left = max(command.rows, 1)
    write = DeleteObject(id=command.id, at=command.at, bucket=target, key="")
    # A key never has older versions without its latest one.
    for table, order, query in (
        ("history", "key DESC, seq", _NEXT_OLDER),
        ("current", "key DESC", _NEXT_CURRENT),
    ):
        while left > 0 and (row := db.execute(query, (target,)).fetchone()):
            key, marker, rows, *columns = row
            check_where(db, table, f"bucket_id = ?1 ORDER BY {order} LIMIT 1", (target,))
            check(
                db, table, *(target, key, columns[0])[: CHECKSUMMED[table].width]
            )  # as its deletion searches
            version = key_versions.Found(CurrentRow(*columns), marker == 1, query is _NEXT_CURRENT)
            key_versions.remove(transaction, write, key, version, seq)
            left -= rows
        if left <= 0:
            return False
        check(db, table, target)  # finds a checksum without a row
    bucket_commands.remove_bucket(transaction, target)
    return True
