"""Deletes a snapshot or a fork with its objects, in steps, so that other writes never wait for long.

A *fork* is a writable copy of a bucket, and a *snapshot* is a read-only one. No other bucket is deleted here.
"""

# DropBucket only hides the bucket. A background task then repeats DropRows until the bucket is gone. Deleting
# a version only releases its bytes: they stay while another bucket, such as the source, shares them.
#
# The position of HIDDEN (`@`) in the name shows the state of a bucket. No request can use these names:
#
#   photos@monday   a snapshot of photos
#   trial@          a fork whose rows are still being copied
#   @1234           the dropped bucket with the id 1234
#
# The table `current` has the latest objects, and `history` has older versions and delete markers. The `check`
# functions compare rows with their checksums. Damage raises DamagedRow, and the command is rolled back.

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
"""Selects the next version to delete. The third column estimates its rows, with parts and annotations. The
oldest version of a key comes first, so that its latest one stays the same."""
_NEXT_OLDER = _NEXT_VERSION.format(table="history", marker="marker")
_NEXT_CURRENT = _NEXT_VERSION.format(table="current", marker="0")


def drop_bucket(transaction: Transaction, command: DropBucket) -> None:
    """Hide a snapshot or a fork, free its name, and stop copying rows to it."""
    db = transaction.connection
    target = command.target
    facts = transaction.facts(target)
    is_dropped = facts.name.startswith(HIDDEN)
    is_visible = HIDDEN not in facts.name

    # All refusals come before the first change, because a refusal is not rolled back.
    if is_dropped:
        raise Refused(Reason.NO_SUCH_BUCKET)
    if command.only_unfinished and not is_running(transaction, target):
        return
    is_copy = transaction.document(target, COPY_OF) is not None
    if not is_copy:
        raise Refused(Reason.BUCKET_STATE, "Only a fork can be deleted together with its objects.")
    if is_visible and (facts.locked or facts.tracked):
        cause = "has object lock" if facts.locked else "has taken part in replication"
        raise Refused(
            Reason.BUCKET_STATE, f"The fork {cause}. Delete its objects first, and then the bucket."
        )
    bucket_commands.check_no_snapshots(transaction, facts.name)

    transaction.next()
    if is_visible:
        bucket_commands.end_events(transaction, target, command.at)
    if facts.has_restores:  # restores of archived versions would still cause events
        db.execute("DELETE FROM restores WHERE bucket_id = ?", (target,))

    # If the copy is unfinished, this ends it.
    db.execute("DELETE FROM bucket_copies WHERE target = ?", (target,))
    db.execute("DELETE FROM copied_keys WHERE target = ?", (target,))
    transaction.load_copies()

    rename_bucket(transaction, target, f"{HIDDEN}{target}")


def drop_rows(transaction: Transaction, command: DropRows) -> bool:
    """Delete the next versions of a dropped bucket, and finally the bucket. Returns whether it is gone."""
    db = transaction.connection
    target = command.target
    check(db, "buckets", target)
    bucket_row = db.execute("SELECT name FROM buckets WHERE id = ?", (target,)).fetchone()
    if bucket_row is None:
        return True

    (name,) = bucket_row
    if not name.startswith(HIDDEN):
        raise Refused(Reason.BUCKET_STATE, "The bucket was not dropped.")
    if target in transaction.copied_buckets:
        raise Refused(Reason.BUCKET_STATE, "A running copy still reads the bucket.")

    seq = transaction.next()
    row_budget = max(command.rows, 1)
    write = DeleteObject(id=command.id, at=command.at, bucket=target, key="")  # `remove` needs a command

    # `history` comes first, because a key must never have older versions without its latest one.
    for table, order, query in (
        ("history", "key DESC, seq", _NEXT_OLDER),
        ("current", "key DESC", _NEXT_CURRENT),
    ):
        while row := db.execute(query, (target,)).fetchone():
            key, marker, row_count, *columns = row
            version = key_versions.Found(
                CurrentRow(*columns), marker=marker == 1, is_current=table == "current"
            )

            # A damaged key hides different rows from different searches. So check the row both as the query
            # has found it, and as its deletion will search for it.
            check_where(db, table, f"bucket_id = ?1 ORDER BY {order} LIMIT 1", (target,))
            key_width = CHECKSUMMED[table].width  # only in `history` is the seq a part of the key
            primary_key = (target, key, version.row.seq)[:key_width]
            check(db, table, *primary_key)

            key_versions.remove(transaction, write, key, version, seq)
            row_budget -= row_count
            if row_budget <= 0:
                return False

        check(db, table, target)  # a row that damage has hidden has left its checksum behind

    bucket_commands.remove_bucket(transaction, target)
    return True
