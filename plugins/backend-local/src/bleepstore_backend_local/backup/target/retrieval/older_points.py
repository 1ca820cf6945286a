"""Names the older points that have further or different keys, after ``backups get --overwrite``.

The newest point may already have the unwanted content, or only the rest of a partly deleted folder.
"""

from __future__ import annotations

from argparse import Namespace
from collections.abc import AsyncIterator, Sequence
from typing import NamedTuple

from bleepstore.storage import StorageFault
from bleepstore.terminal import CommandFailed, counted, format_time

from bleepstore_backend_local.backup.target.points import Point
from bleepstore_backend_local.backup.target.retrieval.object_arguments import find_command
from bleepstore_backend_local.backup.target.retrieval.point_choice import Choice
from bleepstore_backend_local.backup.target.retrieval.point_search import (
    OBJECTS,
    WANTED,
    PointSearch,
    key_range,
)

MAX_NAMED = 10
"""In a busy folder, each point differs. The result of an admin call has at most 20 notes."""

_TABLES = """
    CREATE TABLE chosen (key BLOB PRIMARY KEY, size INTEGER, etag TEXT) WITHOUT ROWID;
    CREATE TABLE seen (key BLOB, size INTEGER, etag TEXT, PRIMARY KEY (key, size, etag)) WITHOUT ROWID"""
_STATES = f"SELECT c.key, c.size, c.etag FROM {OBJECTS} WHERE {WANTED} AND b.owner = :owner"  # noqa: S608 - constants
_COUNTS = f"""SELECT total(chosen.key IS NULL), total(chosen.size != older.size OR chosen.etag != older.etag)
    FROM ({_STATES}) older LEFT JOIN chosen USING (key)"""  # noqa: S608 - constants


class Difference(NamedTuple):
    point: Point
    further: int
    """The number of keys that the chosen point lacks."""
    different: int
    """The number of keys that have a different size or ETag in the chosen point."""
    is_repetition: bool
    """Whether newer points have all its states."""


async def note_older_points(
    options: Namespace, search: PointSearch, choice: Choice, older: Sequence[Point]
) -> None:
    """The copy is finished, so a fault of the target is only a note. Raises OSError and sqlite3.Error."""
    report = search.report
    report.step = "search"
    report.done = 0
    report.total = len(older)
    try:
        differences = [difference async for difference in _differences(search, choice, older)]
    except (StorageFault, CommandFailed) as fault:
        report.note(f"The older backups were not compared: {fault}")
        return

    named = sorted(differences, key=lambda difference: difference.is_repetition)[:MAX_NAMED]
    if differences:
        # This is the last point before a mass delete, however long ago that was.
        fullest = max(differences, key=lambda difference: difference.further)
        if fullest not in named:
            named.append(fullest)
    for point, further, different, _ in sorted(named, key=differences.index):
        report.note(
            f"The older backup {point.number} of {format_time(point.time)} has "
            f"{counted(further, 'further key')} and {counted(different, 'different key')}: "
            f"to use it, give --number {point.number}"
        )

    find = find_command(options, choice.source)
    if len(named) < len(differences):
        remaining = counted(len(differences) - len(named), "more backup")
        report.note(f"There are other states in {remaining}: {find} lists them.")
    if search.unreadable:
        numbers = ", ".join(map(str, sorted(search.unreadable)))
        report.note(f"These backups cannot be read, and were not compared: {numbers}. {find} shows why.")


async def _differences(
    search: PointSearch, choice: Choice, older: Sequence[Point]
) -> AsyncIterator[Difference]:
    """Yield each point that has a state of a key which the chosen point lacks."""
    keys = key_range(choice.source, is_exact=not choice.is_folder) | {"owner": choice.owner}
    search.results.executescript(_TABLES)
    # The search for intact copies may have left a different point in the working copy.
    await search.copy.load(choice.point)
    search.query(f"INSERT OR IGNORE INTO chosen {_STATES}", keys)
    search.query(f"INSERT OR IGNORE INTO seen {_STATES}", keys)
    async for point in search.walk(point for point in older if not point.metadata_only):
        changes = search.results.total_changes
        search.query(f"INSERT OR IGNORE INTO seen {_STATES}", keys)
        is_repetition = search.results.total_changes == changes
        ((further, different),) = search.query(_COUNTS, keys)
        if further or different:
            yield Difference(point, int(further), int(different), is_repetition)
