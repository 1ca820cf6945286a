"""Counts the objects of a point that the next one has deleted or replaced. Expiry spares it after a loss."""

from __future__ import annotations

import contextlib
from pathlib import Path

from bleepstore.sqlite.schema import connect

from bleepstore_backend_local.backup.folder import HIDDEN_BUCKETS, Contents
from bleepstore_backend_local.backup.removals import LOSS_DIVISOR
from bleepstore_backend_local.backup.targets.points import Point

_LATER = "n.bucket_id = o.bucket_id AND n.key = o.key AND n.seq > o.seq AND n.seq <= :seq"
_UNCHANGED = f"""SELECT count(*), coalesce(sum(size), 0) FROM (
        SELECT bucket_id, size FROM current WHERE seq <= :seq
        UNION ALL SELECT bucket_id, size FROM history o WHERE seq <= :seq AND NOT marker AND (
            EXISTS (SELECT 1 FROM current n WHERE {_LATER})
            OR EXISTS (SELECT 1 FROM history n WHERE {_LATER})))
    WHERE bucket_id <= :seq AND bucket_id NOT IN {HIDDEN_BUCKETS.format("main")}"""  # noqa: S608 - constants
"""The versions that the store had at ``seq``, except those that were current then and are not now. A later
fork has copies of old versions, but its id is higher than ``seq``."""


def lost_until(database: Path, earlier: Point | None, *, take_over: bool) -> Contents:
    """``lost_objects`` and ``lost_bytes`` of the point after ``earlier``. Raises sqlite3.Error."""
    if earlier is None:
        return Contents(0, 0)
    if take_over:  # the store may have used the sequence numbers of that point again
        return Contents(earlier.lost_objects + earlier.objects + 1, earlier.lost_bytes)
    with contextlib.closing(connect(database, read_only=True)) as connection:
        objects, size = connection.execute(_UNCHANGED, {"seq": earlier.seq}).fetchone()
    return Contents(
        earlier.lost_objects + max(earlier.objects - objects, 0),
        earlier.lost_bytes + max(earlier.object_bytes - size, 0),
    )


def is_loss(point: Point, later: Point) -> bool:
    """Points of release 0.5 have no counts, so only their totals show a loss."""
    objects = max(later.lost_objects - point.lost_objects, point.objects - later.objects)
    size = max(later.lost_bytes - point.lost_bytes, point.object_bytes - later.object_bytes)
    return objects * LOSS_DIVISOR > point.objects or size * LOSS_DIVISOR > point.object_bytes
