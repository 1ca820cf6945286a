"""``bleepstore backups list``: shows the backups at a target. It reads only the start of each point."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace
from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Any

from bleepstore._time_units import DAY
from bleepstore.terminal import DONE, counted, format_bytes, format_time, print_outcome, table

from bleepstore_backup.interrupts import run_interruptibly
from bleepstore_backup.targets.opening import opened_target
from bleepstore_backup.targets.points import Point
from bleepstore_backup.targets.stray_files import stray_finding
from bleepstore_backup.targets.target_detection import UNDELETE
from bleepstore_backup.targets.upkeep.catalog import Catalog, Listing, check_key
from bleepstore_backup.targets.upkeep.expiry import history_of
from bleepstore_backup.targets.upkeep.target_arguments import add_target_arguments, url_of

_MEANINGS = {
    "damaged": "it lacks data that was damaged in the store",
    "metadata only": "its object data is in the cloud, the served folder or a plugin's storage",
    "other history": "it was made before a restore, or by another copy of the store",
    "unreadable": "it cannot be restored, and no old backups are deleted until it is repaired or removed",
}


def configure(parser: ArgumentParser) -> None:
    add_target_arguments(parser)


def run(options: Namespace) -> int:
    """Print, and return the exit code. Raises CommandFailed."""
    url = url_of(options)
    listing, catalog = run_interruptibly(_read(options, url))
    points = {point.number: point for point in catalog.points}
    faults = {number: str(fault) for number, fault in catalog.unreadable.items()}
    faults |= {point.number: fault for point in catalog.points if (fault := listing.fault_of_base(point))}
    rows = [_row(number, points.get(number), catalog, faults.get(number)) for number in listing.points]
    keep = catalog.points[-1].keep if catalog.points else 0
    shown = () if options.json or not rows else _table(rows, points)
    kept = f". The last one of each day is kept for {counted(-(-keep // DAY), 'day')}." if keep else ""
    print_outcome(
        {
            "url": url,
            "keep_seconds": keep // 1000 or None,
            "backups": rows,
            "stray_files": sorted(listing.strays),
        },
        *shown,
        f"{url}: {counted(len(rows), 'backup')}{kept}",
        *(f"{note}: {text}" for note, text in _MEANINGS.items() if any(note in row["notes"] for row in rows)),
        *dict.fromkeys(faults[number] for number in sorted(faults)),
        *filter(None, [options.complete(stray_finding(url, listing.strays))]),
        *([f"{UNDELETE}."] if not rows or any("missing" in fault for fault in faults.values()) else ()),
        as_json=options.json,
    )
    return DONE


async def _read(options: Namespace, url: str) -> tuple[Listing, Catalog]:
    async with opened_target(options, url) as files:
        listing = await Listing.of(files)
        catalog = await Catalog.of(files, listing.points)
        if listing.points:
            await check_key(files, catalog)
    return listing, catalog


def _row(number: int, point: Point | None, catalog: Catalog, fault: str | None) -> dict[str, Any]:
    notes = {
        "damaged": point and point.damaged,
        "metadata only": point and point.metadata_only,
        "other history": point and history_of(point) != history_of(catalog.points[-1]),
        "unreadable": fault,
    }
    return {
        "number": number,
        "time": point and datetime.fromtimestamp(point.time / 1000, UTC).isoformat(timespec="milliseconds"),
        **({"objects": None, "bytes": None} if point is None else point.contents.document()),
        "notes": [note for note, applies in notes.items() if applies],
        "fault": fault,
    }


def _table(rows: list[dict[str, Any]], points: dict[int, Point]) -> list[str]:
    def cells(row: dict[str, Any]) -> Iterator[str]:
        yield str(row["number"])
        if (point := points.get(row["number"])) is None:
            yield from "---"
        elif point.serves_bucket:
            yield from (format_time(point.time), "unknown", "unknown")
        else:
            yield from (format_time(point.time), f"{point.objects:,}", format_bytes(point.object_bytes))
        yield ", ".join(row["notes"])

    return table([("NUMBER", "TIME", "OBJECTS", "SIZE", "NOTES"), *([*cells(row)] for row in rows)])
