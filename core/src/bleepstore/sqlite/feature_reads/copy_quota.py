"""Checks the quota for a snapshot or a fork as BeginCopy does, but in a reader, so that no write waits."""

from __future__ import annotations

import sqlite3
from functools import partial

from bleepstore.metadata import Usage
from bleepstore.metadata.bucket_copies import HIDDEN, BeginCopy
from bleepstore.metadata.commands import COPY_LEVEL, QUOTA_LEVEL
from bleepstore.metadata.version_ids import VERSIONING
from bleepstore.sqlite.apply.copy_commands import LATEST, has_ample_room
from bleepstore.sqlite.ddl.copy_tables import RESERVED
from bleepstore.sqlite.reader import LEVEL, Reader
from bleepstore.sqlite.rows import OVERHEAD, USAGE, usage_record, usage_values

PAGE = 2000
"""Objects that one read counts. Reads of other accounts take turns with these."""
_END_OF_PAGE = """SELECT max(key) FROM
    (SELECT key FROM current WHERE bucket_id = :source AND key > :after ORDER BY key LIMIT :limit)"""
_COUNT_PAGE = LATEST.format("bucket_id = :source AND key > :after AND key <= :last")


async def check_quota(reader: Reader, command: BeginCopy) -> None:
    """Check that a copy fits the quota of its account. Raises Refused QUOTA_EXCEEDED."""
    # The writer refuses a missing source or a taken name without counting.
    source = command.source
    rows = reader.few_rows("SELECT owner, name FROM buckets WHERE id = ?", (source,))
    if not rows or not reader.has_quota(rows[0][0], 0):
        return
    owner, source_name = rows[0]
    name = command.name if command.is_fork else source_name + HIDDEN + command.name
    if command.name and reader.few_rows("SELECT 1 FROM buckets WHERE name IN (?, ?)", (name, name + HIDDEN)):
        return
    account, used = await reader.long(partial(_usages, owner=owner, source=source))
    objects = used.objects
    size = used.bytes + used.overhead
    is_exact = reader.bucket_document(source, VERSIONING) is None and not used.parts
    if not (is_exact or has_ample_room(account, objects, size)):
        objects, size = await _count(reader, source, has_overhead=account.max_bytes is not None)
    account.check(objects, size)


def _usages(db: sqlite3.Connection, owner: str, source: int) -> tuple[Usage, Usage]:
    """The usage of the account with its running copies, and that of the source."""
    db.execute("BEGIN")  # a running copy moves amounts from its reservation to the usage
    try:
        (level,) = db.execute(LEVEL).fetchone()
        account, used = (
            usage_record(owner, bucket, db.execute(USAGE, usage_values(owner, bucket)).fetchone())
            for bucket in (0, source)
        )
        if account.max_bytes is not None and level >= QUOTA_LEVEL:
            for usage in (account, used):
                (usage.overhead,) = db.execute(OVERHEAD, usage_values(owner, usage.bucket)).fetchone()
        if level >= COPY_LEVEL:
            objects, size = db.execute(RESERVED, (owner,)).fetchone()
            account.objects += objects
            account.bytes += size
        return account, used
    finally:
        db.rollback()


async def _count(reader: Reader, source: int, *, has_overhead: bool) -> tuple[int, int]:
    """The objects and bytes of the latest versions."""
    objects = size = 0
    values = {"source": source, "overhead": has_overhead, "limit": PAGE, "after": b""}
    while (last := (await reader.rows(_END_OF_PAGE, values))[0][0]) is not None:
        ((more_objects, more_bytes),) = await reader.rows(_COUNT_PAGE, {**values, "last": last})
        objects, size, values["after"] = objects + more_objects, size + more_bytes, last
    return objects, size
