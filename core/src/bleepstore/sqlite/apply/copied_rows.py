"""Copies the latest objects of a bucket (the *source*) to a *target*, as they were when the copy began.

The target is a *snapshot*, which is read-only, or a *fork*, which becomes an ordinary bucket. Only rows are
copied: both buckets share the bytes. Damage raises DamagedRow, and the command is rolled back.
"""

# A running copy has a row in `bucket_copies`. Its `cursor` moves through the keys of the source, one page for
# each command, up to `last`, the highest key when the copy began. Clients keep writing to the source. Before
# a command changes a key that the cursor has not reached, the row of that key is copied, and the key is
# entered in `copied_keys`. The cursor skips these keys. No quota refuses a page, because the copy has
# reserved its objects and bytes when it began.
#
# A page takes a few statements and not several for each row: the writer's thread must wait for the
# interpreter after each statement, and the writes of clients wait for this thread.
#
# Terms:
#
#   current      The table of the latest objects. Older versions and delete markers are not copied.
#   blob         Stored bytes. A shared blob has a row in `blobs`, which begins with 2 references.
#   list         The rows of a multipart object in `segments` and `parts`. The column `segments` has its
#                number. Lists are not shared: each copy takes a new sequence number (`seq`) as its number.
#   annotation   A named value that is attached to a version.
#   overhead     The bytes of metadata that a quota counts in addition to the sizes of objects.
#
# The `check` functions compare rows with their checksums. The table `T_seals` has those of T.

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
"""The objects of a range of keys that are not copied yet."""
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
"""Selects the last key of the next page, and the count of its rows, including lists and annotations."""
_PLAIN_PAGE = """SELECT max(key), count(*), max(parts OR segments IS NOT NULL) FROM (
    SELECT key, parts, segments FROM current WHERE bucket_id = :source AND key > :cursor AND key <= :last
    ORDER BY key LIMIT :rows)"""
"""A much faster ``_PAGE``. It is valid if the last column is false and the bucket has no annotations."""
_KEPT_LISTS = """list IN (SELECT segments FROM copied_keys CROSS JOIN current USING (key)
    WHERE bucket_id = ?1 AND target = ?2 AND key <= ?3)"""
"""The lists of the keys in ``copied_keys``. They are not copied again, but must be intact: their lengths
decide where a page ends, which must be the same on each node of a cluster."""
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
_SAME_COLUMNS = "key, seq, size, etag, modified, attributes, tags, blob, token, inline, segments, parts"
_INSERT = f"INSERT INTO current (bucket_id, {_SAME_COLUMNS}, owner, acl) SELECT :target, {_SAME_COLUMNS}"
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

    # Find the key at which the page ends.
    values = {"source": source, "cursor": cursor, "last": last, "rows": rows}
    end, page_rows, has_parts = db.execute(_PLAIN_PAGE, values).fetchone()
    if has_parts or transaction.facts(source).annotated:
        end, page_rows = db.execute(_PAGE, values).fetchone()
        check_where(db, "segments", _KEPT_LISTS, (source, target, end))
    is_last_page = page_rows < rows
    if is_last_page:
        end = last

    first = cursor + b"\0"  # the lowest possible key after the cursor
    _copy(transaction, source, target, first, end)

    # Forget the keys only now, because `_copy` needs them to skip the rows that have changed.
    db.execute("DELETE FROM copied_keys WHERE target = ? AND key <= ?", (target, end))
    db.execute("UPDATE bucket_copies SET cursor = ? WHERE target = ?", (end, target))
    return bool(end == last)


def keep_key(transaction: Transaction, source: int, key: bytes) -> None:
    """Copy the row of a key to all targets that still need it. Call it before a command changes the key."""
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
        # Enter the key even if it has no object. Otherwise the cursor would copy one that is created later.
        db.execute("INSERT INTO copied_keys (target, key) VALUES (?, ?)", (target, key))


def _copy(transaction: Transaction, source: int, target: int, first: bytes, last: bytes) -> None:
    """Copy the rows from ``first`` to ``last``, except those in ``copied_keys``."""
    db = transaction.connection
    values: dict[str, Any] = {"source": source, "target": target, "first": first, "last": last}

    # Check first: the copy of a damaged row would get a valid checksum.
    check_where(db, "current", "bucket_id = :source AND key BETWEEN :first AND :last", values)
    check_where(db, "copied_keys", "target = :target AND key BETWEEN :first AND :last", values)
    has_annotations = transaction.facts(source).annotated
    can_check_annotations = has_annotations and "annotations" in checksummed_tables(db)
    if can_check_annotations and db.execute(_HIDDEN_ANNOTATIONS, values).fetchone():
        raise DamagedRow("annotations")

    query = f"SELECT count(*), coalesce(sum(size), 0), count(segments) {_ROWS}"
    object_count, size, list_count = db.execute(query, values).fetchone()
    if not object_count:
        return

    # Read the source before `current` changes, because a damaged key could then hide rows.
    annotated = []
    if has_annotations:
        check_where(db, "annotations", "bucket_id = :source AND key BETWEEN :first AND :last", values)
        annotated = db.execute(_ANNOTATED, values).fetchall()

    _copy_objects(transaction, target, values, list_count)

    # Measure the rows of the target, because those of a fork have lost their ACLs.
    usage = transaction.usage
    counts_overhead = usage.counts_overhead(target)
    added_overhead = 0
    if counts_overhead:
        query = f"SELECT sum({overhead.OF_VERSION}) {_ROWS}"
        (added_overhead,) = db.execute(query, {**values, "source": target}).fetchone()
    usage.add(target, object_count, size, overhead=added_overhead)

    for key, seq in annotated:
        annotation_rows.copy(transaction, (source, key, seq), (target, key, seq))  # this adds their usage
        if counts_overhead:
            added_overhead += annotation_rows.overhead_of(transaction, (target, key, seq))

    # The copied rows now count as usage. Reduce the reservation, or a quota would count them twice.
    db.execute(
        "UPDATE bucket_copies SET objects = max(objects - ?, 0), bytes = max(bytes - ?, 0) WHERE target = ?",
        (object_count, size + added_overhead, target),
    )
    if usage.limited(target):
        usage.forget_quotas()  # the cached usage includes the old reservation


def _copy_objects(transaction: Transaction, target: int, values: dict[str, Any], list_count: int) -> None:
    """Copy the objects of ``_ROWS`` with their lists, and add the references to their blobs."""
    db = transaction.connection
    list_values = {**values, "seq": transaction.seq}

    db.execute(_SHARE, values)
    if list_count:
        for table in LIST_COLUMNS:
            check_where(db, table, f"list IN (SELECT segments {_ROWS})", values)
        for statement in _COPY_LISTS:
            db.execute(statement, list_values)

    is_fork = transaction.facts(target).name.endswith(HIDDEN)  # an unfinished fork is named `name@`
    if is_fork:
        db.execute(_INTO_FORK, {**values, "owner": transaction.usage.owner(target)})
    else:
        db.execute(_INTO_SNAPSHOT, values)

    if list_count:
        # The new rows still name the lists of the source. If damage hid a row from this update, deleting
        # that object would later delete the list of the source.
        updated_count = db.execute(_USE_COPIED_LISTS, list_values).rowcount
        if updated_count != list_count:
            raise DamagedRow("current")
        transaction.seq += list_count  # the new lists have taken these numbers
