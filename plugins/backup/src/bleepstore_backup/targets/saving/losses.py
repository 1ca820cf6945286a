"""Detects that much data was deleted or overwritten between two *points* (backups at a URL).

An object version of a point is *lost* if the next point lacks it, or if it was current and no longer is.
Each point records the sum of all versions and bytes that were lost until then. So any two points can be
compared, even after those between them have expired.

A *loss* is more than a tenth of the versions of a point, or of their bytes. It may be an accident, so
``upkeep/expiry.py`` keeps the last point before it for longer. This module only counts, and deletes nothing.
"""

from __future__ import annotations

import contextlib
from pathlib import Path

from bleepstore.sqlite.schema import connect

from bleepstore_backup.folder import HIDDEN_BUCKETS, Contents
from bleepstore_backup.saving.removals import LOSS_DIVISOR
from bleepstore_backup.targets.points import Point

_LATER = "n.bucket_id = o.bucket_id AND n.key = o.key AND n.seq > o.seq AND n.seq <= :seq"
"""The version ``n`` had already replaced the version ``o`` at the sequence number ``seq``."""
_UNCHANGED = f"""SELECT count(*), coalesce(sum(size), 0) FROM (
        SELECT bucket_id, size FROM current WHERE seq <= :seq
        UNION ALL SELECT bucket_id, size FROM history o WHERE seq <= :seq AND NOT marker AND (
            EXISTS (SELECT 1 FROM current n WHERE {_LATER})
            OR EXISTS (SELECT 1 FROM history n WHERE {_LATER})))
    WHERE bucket_id <= :seq AND bucket_id NOT IN {HIDDEN_BUCKETS.format("main")}"""  # noqa: S608 - constants
"""Counts the versions that the store had at ``seq`` and has not lost: they are still current, or were already
noncurrent then. A later fork of a bucket has copies of old versions, but is left out, because its id is
higher than ``seq``. The hidden buckets of snapshots do not count either."""


def lost_until(database: Path, earlier: Point | None, *, take_over: bool) -> Contents:
    """Compute the sums ``lost_objects`` and ``lost_bytes`` for a new point of ``database``.

    ``earlier`` is the point before it, if there is one. ``take_over`` means that the store need not continue
    from that point, for example after a rollback. Raises sqlite3.Error.
    """
    if earlier is None:
        return Contents(0, 0)

    if take_over:
        # The store may have used the sequence numbers of that point again, so they cannot be compared. All
        # versions count as lost, and one more, so that it is a loss even if the point was empty.
        return Contents(earlier.lost_objects + earlier.objects + 1, earlier.lost_bytes)

    with contextlib.closing(connect(database, read_only=True)) as connection:
        kept_objects, kept_bytes = connection.execute(_UNCHANGED, {"seq": earlier.seq}).fetchone()
    newly_lost_objects = max(earlier.objects - kept_objects, 0)
    newly_lost_bytes = max(earlier.object_bytes - kept_bytes, 0)
    return Contents(earlier.lost_objects + newly_lost_objects, earlier.lost_bytes + newly_lost_bytes)


def is_loss(point: Point, later: Point) -> bool:
    """Whether more than a tenth of the versions or bytes of ``point`` were lost by the time of ``later``."""
    # Points of release 0.5 have no sums. Between them, only a drop of the totals shows a loss.
    lost_objects = max(later.lost_objects - point.lost_objects, point.objects - later.objects)
    lost_bytes = max(later.lost_bytes - point.lost_bytes, point.object_bytes - later.object_bytes)
    return lost_objects * LOSS_DIVISOR > point.objects or lost_bytes * LOSS_DIVISOR > point.object_bytes
