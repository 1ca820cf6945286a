"""Copies rows of ``current`` to a snapshot or a fork, exactly as they were when the copy began.

A cursor moves through the keys of the source. Before a command changes a key that the cursor has not reached,
the row of that key is copied, and the key is entered in ``copied_keys``. The cursor skips these keys.

A page takes a few statements and not several for each row: the writer's thread must wait for the interpreter
after each statement, and the writes of clients wait for this thread.
"""

from __future__ import annotations

from typing import Any

from bleepstore.metadata.bucket_copies import HIDDEN
from bleepstore.metadata.encryption import BLOCK, TAG
from bleepstore.sqlite.apply import annotation_rows, overhead
from bleepstore.sqlite.apply.references import LIST_COLUMNS
from bleepstore.sqlite.apply.transaction import Transaction
from bleepstore.sqlite.checksums.damaged_values import DamagedRow
from bleepstore.sqlite.checksums.row_checksums import check, check_where, checksummed_tables

_ROWS = """FROM current c WHERE bucket_id = :source AND key BETWEEN :first AND :last
    AND NOT EXISTS (SELECT 1 FROM copied_keys WHERE target = :target AND key = c.key)"""
_ANNOTATIONS = "FROM annotations a WHERE a.bucket_id = c.bucket_id AND a.key = c.key AND a.seq = c.seq"
_PAGE = f"""
    WITH RECURSIVE page (key, rows) AS (
        SELECT :cursor, 0 UNION ALL
        SELECT c.key, rows + 1 + max(c.parts, (SELECT count(*) FROM segments WHERE list = c.segments))
            + (SELECT count(*) {_ANNOTATIONS})
        FROM page CROSS JOIN current c ON c.bucket_id = :source
            AND c.key = (SELECT min(key) FROM current WHERE bucket_id = :source AND key > page.key)
        WHERE rows < :rows AND c.key <= :last)
    SELECT max(key), max(rows) FROM page"""
_PLAIN_PAGE = """SELECT max(key), count(*), max(parts OR segments IS NOT NULL) FROM (
    SELECT key, parts, segments FROM current WHERE bucket_id = :source AND key > :cursor AND key <= :last
    ORDER BY key LIMIT :rows)"""
"""A much faster ``_PAGE``. It is valid if the last column is false and the bucket has no annotations."""
_KEPT_LISTS = """list IN (SELECT segments FROM copied_keys CROSS JOIN current USING (key)
    WHERE bucket_id = ?1 AND target = ?2 AND key <= ?3)"""
"""These lists are not copied again, but their lengths decide where a page ends on each node."""
_STORED_SIZE = f"""size + CASE WHEN json_valid(attributes) AND json_extract(attributes, '$[4][1]')
    THEN {TAG} * ((size + {BLOCK - 1}) / {BLOCK}) ELSE 0 END"""
"""The SQL form of :func:`bleepstore.metadata.encryption.stored_size`."""
_SHARE = f"""INSERT INTO blobs (id, size, kind, refs) SELECT blob, {_STORED_SIZE}, inline, 2 {_ROWS}
    AND blob IS NOT NULL ON CONFLICT (id) DO UPDATE SET refs = refs + 1"""
_OWNER_MAY_READ = """json_valid(CAST(acl AS TEXT))
    AND EXISTS (SELECT 1 FROM json_each(CAST(acl AS TEXT), '$[2]')
    WHERE json_extract(value, '$[1]') IN ('READ', 'FULL_CONTROL')
        AND (json_extract(value, '$[0]') = :owner OR json_extract(value, '$[0]') GLOB 'http://*/global/*'))"""
_OWNER_IN_FORK = f"CASE WHEN owner = :owner OR {_OWNER_MAY_READ} THEN :owner ELSE owner END"
"""A fork does not give its owner an object of another account that it could not read in the source."""
_KEPT = "key, seq, size, etag, modified, attributes, tags, blob, token, inline, segments, parts"
_INSERT = f"INSERT INTO current (bucket_id, {_KEPT}, owner, acl) SELECT :target, {_KEPT}"
_INTO_SNAPSHOT = f"{_INSERT}, owner, acl {_ROWS}"
_INTO_FORK = f"{_INSERT}, {_OWNER_IN_FORK}, NULL {_ROWS}"
_LISTS = f"""(SELECT key, segments AS old, :seq + count(*) OVER (ORDER BY key) AS new {_ROWS}
    AND segments IS NOT NULL) AS l"""
"""The lists of segments, with the numbers of their copies."""
_COPY_LISTS = (
    f"""INSERT INTO blobs (id, size, kind, refs) SELECT blob, blob_size, inline, 2
        FROM {_LISTS} CROSS JOIN segments WHERE list = old ON CONFLICT (id) DO UPDATE SET refs = refs + 1""",
    *(
        f"INSERT INTO {table} (list, {columns}) "
        f"SELECT new, {columns} FROM {_LISTS} CROSS JOIN {table} WHERE list = old"
        for table, columns in LIST_COLUMNS.items()
    ),
)
_USE_COPIED_LISTS = f"""UPDATE current SET segments = new FROM {_LISTS}
    WHERE bucket_id = :target AND current.key BETWEEN :first AND :last AND current.key = l.key"""
_ANNOTATED = f"SELECT key, seq {_ROWS} AND EXISTS (SELECT 1 {_ANNOTATIONS}) ORDER BY key"
_HIDDEN_ANNOTATIONS = f"""SELECT 1 FROM current c WHERE bucket_id = :source AND key BETWEEN :first AND :last
    AND (SELECT count(*) {_ANNOTATIONS})
    != (SELECT count(*) {_ANNOTATIONS.replace("annotations", "annotations_seals")})"""
"""After a damaged key, the search for the annotations of one object can miss rows that a scan finds."""


def copy_page(transaction: Transaction, target: int, rows: int) -> bool:
    """Copy the next rows, and move the cursor. Returns whether it has passed the last key."""
    db = transaction.connection
    check(db, "bucket_copies", target)
    query = "SELECT source, cursor, last FROM bucket_copies WHERE target = ?"
    source, cursor, last = db.execute(query, (target,)).fetchone()
    values = {"source": source, "cursor": cursor, "last": last, "rows": rows}
    end, found, has_parts = db.execute(_PLAIN_PAGE, values).fetchone()
    if has_parts or transaction.facts(source).annotated:
        end, found = db.execute(_PAGE, values).fetchone()
        check_where(db, "segments", _KEPT_LISTS, (source, target, end))
    if found < rows:
        end = last
    _copy(transaction, source, target, cursor + b"\0", end)
    db.execute("DELETE FROM copied_keys WHERE target = ? AND key <= ?", (target, end))
    db.execute("UPDATE bucket_copies SET cursor = ? WHERE target = ?", (end, target))
    return bool(end == last)


def keep_key(transaction: Transaction, source: int, key: bytes) -> None:
    """Give the running copies of a bucket their row of a key, because a command may change it."""
    db = transaction.connection
    check_where(db, "bucket_copies", "TRUE", ())
    check_where(db, "copied_keys", "target IN (SELECT target FROM bucket_copies) AND key = ?1", (key,))
    waiting = db.execute(
        "SELECT target FROM bucket_copies c WHERE source = ?1 AND ?2 > cursor AND ?2 <= last "
        "AND NOT EXISTS (SELECT 1 FROM copied_keys WHERE target = c.target AND key = ?2) ORDER BY target",
        (source, key),
    )
    for (target,) in waiting.fetchall():
        transaction.next()
        _copy(transaction, source, target, key, key)
        db.execute("INSERT INTO copied_keys (target, key) VALUES (?, ?)", (target, key))


def _copy(transaction: Transaction, source: int, target: int, first: bytes, last: bytes) -> None:
    """Copy the rows from ``first`` to ``last``, except those in ``copied_keys``."""
    db = transaction.connection
    usage = transaction.usage
    values: dict[str, Any] = {"source": source, "target": target, "first": first, "last": last}
    # Otherwise the copy of a damaged row would get a valid checksum.
    check_where(db, "current", "bucket_id = :source AND key BETWEEN :first AND :last", values)
    check_where(db, "copied_keys", "target = :target AND key BETWEEN :first AND :last", values)
    is_checked = transaction.facts(source).annotated and "annotations" in checksummed_tables(db)
    if is_checked and db.execute(_HIDDEN_ANNOTATIONS, values).fetchone():
        raise DamagedRow("annotations")
    query = f"SELECT count(*), coalesce(sum(size), 0), count(segments) {_ROWS}"
    objects, size, lists = db.execute(query, values).fetchone()
    if not objects:
        return
    # The source is read before ``current`` changes, because a damaged key could then hide rows.
    annotated = []
    if transaction.facts(source).annotated:
        check_where(db, "annotations", "bucket_id = :source AND key BETWEEN :first AND :last", values)
        annotated = db.execute(_ANNOTATED, values).fetchall()
    db.execute(_SHARE, values)
    if lists:
        for table in LIST_COLUMNS:
            check_where(db, table, f"list IN (SELECT segments {_ROWS})", values)
        for statement in _COPY_LISTS:
            db.execute(statement, {**values, "seq": transaction.seq})
    if transaction.facts(target).name.endswith(HIDDEN):
        db.execute(_INTO_FORK, {**values, "owner": usage.owner(target)})
    else:
        db.execute(_INTO_SNAPSHOT, values)
    if lists and db.execute(_USE_COPIED_LISTS, {**values, "seq": transaction.seq}).rowcount != lists:
        raise DamagedRow("current")
    transaction.seq += lists
    more = 0
    counts_overhead = usage.counts_overhead(target)
    if counts_overhead:
        query = f"SELECT sum({overhead.OF_VERSION}) {_ROWS}"
        (more,) = db.execute(query, {**values, "source": target}).fetchone()
    usage.add(target, objects, size, overhead=more)
    for key, seq in annotated:
        annotation_rows.copy(transaction, (source, key, seq), (target, key, seq))
        more += annotation_rows.overhead_of(transaction, (target, key, seq)) if counts_overhead else 0
    db.execute(
        "UPDATE bucket_copies SET objects = max(objects - ?, 0), bytes = max(bytes - ?, 0) WHERE target = ?",
        (objects, size + more, target),
    )
    if usage.limited(target):
        usage.forget_quotas()  # the reservation has changed
