"""Usage and quotas of buckets, updated in the same transaction as the objects.

Counting an object takes some additions in memory, and changes no additional page of the database: the gains
of buckets since their rows in ``usage`` were written are in the row of ``state``, which every write changes
anyway.
"""

from __future__ import annotations

import json
import sqlite3

from bleepstore.metadata import Usage
from bleepstore.metadata.commands import COPY_LEVEL, QUOTA_LEVEL
from bleepstore.sqlite.apply.overhead import COUNT_OVERHEAD, LIMITED
from bleepstore.sqlite.checksums.row_checksums import check
from bleepstore.sqlite.ddl.copy_tables import RESERVED
from bleepstore.sqlite.rows import OVERHEAD, USAGE, usage_record, usage_values

GAINING = 8
"""If more buckets than this have gains in ``state``, all gains are added to the rows in ``usage``."""
SERVED_BUCKET_NOTE = "served_bucket"
SERVED_BUCKET_QUERY = f"SELECT value FROM notes WHERE name = '{SERVED_BUCKET_NOTE}'"
MAX_BUCKETS = 10_000
"""Maximum number of buckets whose quotas are cached."""
MAX_ROWS = 2000
"""SetQuota counts the overhead of up to this many versions and uploads. A background task counts the rest."""
COUNT = """
    SELECT * FROM (SELECT count(*), coalesce(sum(size), 0) FROM
            (SELECT size FROM current WHERE bucket_id = :bucket
             UNION ALL SELECT size FROM history WHERE bucket_id = :bucket AND NOT marker)),
        (SELECT count(*), coalesce(sum(p.size), 0) FROM uploads u JOIN parts p ON p.list = u.segments
         WHERE u.bucket_id = :bucket AND u.completed IS NULL)"""
"""A full count of a bucket: versions of objects, their bytes, parts, and their bytes."""


class UsageCounters:
    def __init__(self, connection: sqlite3.Connection) -> None:
        self._connection = connection
        self._gains: dict[int, list[int]] = {}
        """Each bucket has its id, and its gains of objects, bytes, parts, bytes of parts, and overhead.

        Overhead is left out if it is not counted, as below feature level 5."""
        self._limited: dict[int, tuple[Usage, ...]] = {}
        """The results of :meth:`limited`, by bucket."""
        self._accounts: dict[str, Usage] = {}
        self.level = 0
        """The feature level of the store."""

    def load(self, gains: str, level: int) -> None:
        """Restore the state after a rollback. ``gains``: the last committed result of :meth:`gains`."""
        self._gains = {gain[0]: gain for gain in json.loads(gains)}
        self.level = level
        self.forget_quotas()

    def set_level(self, level: int, seq: int) -> None:
        """Raise the feature level. From ``QUOTA_LEVEL`` on, overhead is counted, beginning at ``seq``."""
        begins = self.level < QUOTA_LEVEL <= level
        self.level = level
        if begins:
            self._begin_overhead(seq)
            self.forget_quotas()

    def gains(self) -> str:
        """The gains of all buckets as JSON, for ``state``. ``row_checksums`` explains the final space."""
        return repr([*self._gains.values()]) + " "

    def limited(self, bucket: int) -> tuple[Usage, ...]:
        """The usage of a bucket and that of its owner, each only if it has a quota."""
        with_quota = self._limited.get(bucket)
        if with_quota is None:
            if len(self._limited) >= MAX_BUCKETS:
                self.forget_quotas()
            owner = self.owner(bucket)
            if owner not in self._accounts:
                self._accounts[owner] = self._read_account(owner)
            counted = self._read(owner, bucket), self._accounts[owner]
            with_quota = self._limited[bucket] = tuple(used for used in counted if used.limited)
        return with_quota

    def enforced(self, bucket: int) -> tuple[Usage, ...]:
        """The :meth:`limited` usages that can refuse a write. A served cloud bucket lacks most rows."""
        limited = self.limited(bucket)
        if limited and self._connection.execute(SERVED_BUCKET_QUERY).fetchone():
            return ()
        return limited

    def counts_overhead(self, bucket: int) -> bool:
        """Whether the bucket has a quota that also counts overhead."""
        limited = self.limited(bucket)
        return (
            bool(limited)
            and self.level >= QUOTA_LEVEL
            and any(used.max_bytes is not None for used in limited)
        )

    def check(self, bucket: int, objects: int, size: int) -> None:
        """Check that ``objects`` and ``size`` more bytes fit the quotas. Raises Refused QUOTA_EXCEEDED."""
        for used in self.enforced(bucket):
            used.check(objects, size)

    def add(
        self,
        bucket: int,
        objects: int = 0,
        size: int = 0,
        parts: int = 0,
        part_bytes: int = 0,
        overhead: int = 0,
    ) -> None:
        """Add to the usage of a bucket; negative numbers subtract.

        ``overhead``: 0 unless :meth:`counts_overhead`.
        """
        limited = self.limited(bucket)
        gain = self._gains.get(bucket)
        if gain is None:
            if len(self._gains) >= GAINING:
                self._write_rows()
            gain = self._gains[bucket] = [bucket, 0, 0, 0, 0]
        gain[1] += objects
        gain[2] += size
        gain[3] += parts
        gain[4] += part_bytes
        for used in limited:
            used.objects += objects
            used.bytes += size
            used.parts += parts
            used.part_bytes += part_bytes
        if overhead:
            gain[5:] = [sum(gain[5:]) + overhead]
            for used in limited:
                used.overhead += overhead

    def drop(self, bucket: int) -> None:
        """Delete the usage of a bucket that is being deleted, including that of its unfinished uploads."""
        self._gains.pop(bucket, None)
        key = self.owner(bucket), bucket
        for table in ("usage", "overhead"):
            self._connection.execute(f"DELETE FROM {table} WHERE owner = ? AND bucket_id = ?", key)
        self.forget_quotas()

    def set_quota(
        self, owner: str, bucket: int, max_objects: int | None, max_bytes: int | None, seq: int
    ) -> None:
        """Set the quota of a bucket, or with id 0 that of all buckets of an account."""
        self._connection.execute(
            "INSERT INTO usage VALUES (?, ?, 0, 0, 0, 0, ?, ?) ON CONFLICT (owner, bucket_id) "
            "DO UPDATE SET max_objects = excluded.max_objects, max_bytes = excluded.max_bytes",
            (self.owner(bucket) if bucket else owner, bucket, max_objects, max_bytes),
        )
        if self.level >= QUOTA_LEVEL:
            self._begin_overhead(seq)
        self.forget_quotas()

    def _begin_overhead(self, seq: int) -> None:
        """Begin to count the overhead of newly limited buckets, and delete that of buckets without a limit.

        Other commands wait for this one. So for large buckets, only changes are counted from now on, and
        :meth:`complete_overhead` later adds the overhead that they have now.
        """
        db = self._connection
        left = MAX_ROWS
        self._write_rows()
        limited = {bucket for (bucket,) in db.execute(LIMITED)}
        counted = {bucket for (bucket,) in db.execute("SELECT bucket_id FROM overhead")}
        for bucket in sorted(counted - limited):
            db.execute("DELETE FROM overhead WHERE bucket_id = ?", (bucket,))
        for bucket in sorted(limited - counted):
            counted_bytes, rows = db.execute(COUNT_OVERHEAD, {"bucket": bucket, "limit": left + 1}).fetchone()
            is_whole = rows <= left
            left = max(left - rows, 0)
            db.execute(
                "INSERT INTO overhead SELECT owner, id, ?, ? FROM buckets WHERE id = ?",
                (counted_bytes if is_whole else 0, None if is_whole else seq, bucket),
            )

    def complete_overhead(self, bucket: int, since: int, size: int) -> bool:
        """Add the overhead that a bucket had when counting began. Returns whether it was missing."""
        done = self._connection.execute(
            "UPDATE overhead SET bytes = bytes + ?, since = NULL WHERE bucket_id = ? AND since = ?",
            (size, bucket, since),
        )
        self.forget_quotas()
        return done.rowcount > 0

    def recount(self, bucket: int) -> None:
        """Replace the usage of a bucket by a full count."""
        db = self._connection
        owner = self.owner(bucket)
        overhead = 0
        used = self._read(owner, bucket)
        objects, size, parts, part_bytes = db.execute(COUNT, {"bucket": bucket}).fetchone()
        if self.counts_overhead(bucket):
            overhead = db.execute(COUNT_OVERHEAD, {"bucket": bucket, "limit": -1}).fetchone()[0]
            overhead -= self._read_overhead(owner, bucket)
            db.execute("UPDATE overhead SET since = NULL WHERE bucket_id = ?", (bucket,))
        self.add(
            bucket,
            objects - used.objects,
            size - used.bytes,
            parts - used.parts,
            part_bytes - used.part_bytes,
            overhead,
        )

    def owner(self, bucket: int) -> str:
        check(self._connection, "buckets", bucket)
        (owner,) = self._connection.execute("SELECT owner FROM buckets WHERE id = ?", (bucket,)).fetchone()
        return str(owner)

    def forget_quotas(self) -> None:
        """Read quotas and usage from the database again when they are needed."""
        self._limited.clear()
        self._accounts.clear()

    def of_bucket(self, bucket: int) -> Usage:
        """The usage of one bucket, even if it has no quota."""
        return self._read(self.owner(bucket), bucket)

    def overhead_of(self, bucket: int) -> int:
        """The overhead of one bucket, if :meth:`counts_overhead`. Call :meth:`of_bucket` before."""
        return self._read_overhead(self.owner(bucket), bucket)

    def _read_account(self, owner: str) -> Usage:
        """The usage of an account. Running copies count in full."""
        used = self._read(owner, 0)
        if used.limited and self.level >= COPY_LEVEL:
            objects, size = self._connection.execute(RESERVED, (owner,)).fetchone()
            used.objects += objects
            used.bytes += size
        return used

    def _read(self, owner: str, bucket: int) -> Usage:
        check(self._connection, "usage", owner, bucket)
        self._connection.execute("UPDATE state SET gains = ?", (self.gains(),))
        row = self._connection.execute(USAGE, usage_values(owner, bucket)).fetchone()
        used = usage_record(owner, bucket, row)
        if used.max_bytes is not None and self.level >= QUOTA_LEVEL:
            used.overhead = self._read_overhead(owner, bucket)
        return used

    def _read_overhead(self, owner: str, bucket: int) -> int:
        """The recorded overhead. Call :meth:`_read` before, which writes the gains that this query needs."""
        return int(self._connection.execute(OVERHEAD, usage_values(owner, bucket)).fetchone()[0])

    def _write_rows(self) -> None:
        """Add the gains to the rows in ``usage`` and ``overhead``."""
        self._connection.executemany(
            "INSERT INTO usage SELECT owner, id, ?2, ?3, ?4, ?5, NULL, NULL FROM buckets WHERE id = ?1 "
            "ON CONFLICT (owner, bucket_id) DO UPDATE SET objects = objects + excluded.objects, "
            "bytes = bytes + excluded.bytes, parts = parts + excluded.parts, "
            "part_bytes = part_bytes + excluded.part_bytes",
            [gain[:5] for gain in self._gains.values()],
        )
        self._connection.executemany(
            "INSERT INTO overhead SELECT owner, id, ?2, NULL FROM buckets WHERE id = ?1 "
            "ON CONFLICT (owner, bucket_id) DO UPDATE SET bytes = bytes + excluded.bytes",
            [(gain[0], gain[5]) for gain in self._gains.values() if len(gain) > 5],
        )
        self._gains.clear()


def has_damaged_counters(connection: sqlite3.Connection) -> bool:
    """Whether the row of ``state`` has values that no release writes. Raises sqlite3.Error."""
    if not connection.execute("SELECT 1 FROM pragma_table_info('state') WHERE name = 'gains'").fetchone():
        return False
    query = "SELECT counted IS seq OR feature_level < 2, CAST(gains AS BLOB) FROM state"
    is_counted, text = connection.execute(query).fetchone()  # usage is not counted at level 1
    try:
        gains = json.loads(text.decode())
        is_valid = all(len(gain) in (5, 6) and {*map(type, gain)} == {int} for gain in gains)
    except (AttributeError, TypeError, ValueError):
        return True
    return not is_valid or not is_counted


def count_all(connection: sqlite3.Connection) -> None:
    """Recount every bucket, after damage or after writes that were not counted. Quotas stay."""
    connection.execute("BEGIN IMMEDIATE")
    # No number may be used twice, so the higher one wins. Until they are equal again, no checksum is trusted.
    connection.execute("UPDATE state SET seq = max(CAST(seq AS INT), CAST(counted AS INT)), counted = -1")
    connection.execute("DELETE FROM usage WHERE max_objects IS NULL AND max_bytes IS NULL")
    counters = UsageCounters(connection)
    counters.load("[]", connection.execute("SELECT feature_level FROM state").fetchone()[0])
    for (bucket,) in connection.execute("SELECT id FROM buckets").fetchall():
        counters.recount(bucket)
    connection.execute("UPDATE state SET counted = seq, gains = ?", (counters.gains().rstrip(),))
    connection.execute("COMMIT")
