"""``bleepstore backups check``: proves that one backup can be restored. It changes nothing at the target."""

from __future__ import annotations

import asyncio
import shlex
import sqlite3
import tempfile
import time
from argparse import ArgumentParser, Namespace
from collections.abc import Iterator
from pathlib import Path

from bleepstore.backups.recorded_runs import record_check
from bleepstore.sqlite.directory_locks import is_own
from bleepstore.sqlite.files.private_folder import private_folder
from bleepstore.storage.disk_files import is_present
from bleepstore.terminal import DONE, FOUND, CommandFailed, Line, counted, print_error, print_outcome

from bleepstore_backend_local.backup.folder import Contents, failures
from bleepstore_backend_local.backup.targets.facts import Facts
from bleepstore_backend_local.backup.targets.files import TargetFiles
from bleepstore_backend_local.backup.targets.local_record import folder_for, recorded_facts
from bleepstore_backend_local.backup.targets.opening import opened_target
from bleepstore_backend_local.backup.targets.point_selection import (
    add_point_options,
    chosen_point,
    describe_point,
)
from bleepstore_backend_local.backup.targets.points import listed_points, point_file
from bleepstore_backend_local.backup.targets.stray_files import stray_finding
from bleepstore_backend_local.backup.targets.target_detection import UNDELETE
from bleepstore_backend_local.backup.targets.upkeep.catalog import Catalog, Listing, as_ranges, check_key
from bleepstore_backend_local.backup.targets.upkeep.known_files import lost_points
from bleepstore_backend_local.backup.targets.upkeep.point_check import Findings, PointCheck
from bleepstore_backend_local.backup.targets.upkeep.reported_files import INTACT, report_files
from bleepstore_backend_local.backup.targets.upkeep.target_arguments import (
    add_target_arguments,
    directory_of,
    url_of,
)


def configure(parser: ArgumentParser) -> None:
    add_target_arguments(parser)
    add_point_options(parser)


def run(options: Namespace) -> int:
    """Check, print, and return the exit code. Raises CommandFailed."""
    url = url_of(options)
    with failures(Path(tempfile.gettempdir())), private_folder() as folder:
        (number, summary, findings), of_target = asyncio.run(_check(options, url, folder))
    is_newest = options.number is None and options.at is None
    is_faulty = bool(findings or (of_target and is_newest))
    print_outcome(
        {
            "url": url,
            "number": number,
            "intact": not is_faulty,
            "findings": " ".join(of_target) or None,
            "bad_files": [{"file": name, "fault": fault} for name, fault in findings.files.items()],
            "damaged_objects": [
                {"bucket": one.bucket, "key": one.key, "version": one.version, "upload": one.upload}
                for one, _ in findings.objects
            ],
        },
        *findings.lines(),
        f"{url}: {summary}",
        *findings.notes,
        *([f"{UNDELETE}."] if any("missing" in fault for fault in findings.files.values()) else ()),
        *of_target,
        *_note_at_store(options, url, number, findings, of_target, is_newest=is_newest),
        as_json=options.json,
    )
    return FOUND if is_faulty else DONE


async def _check(options: Namespace, url: str, folder: Path) -> tuple[tuple[int, str, Findings], list[str]]:
    """Returns the result for the point, and sentences about the faults of the target as a whole."""
    facts = _facts(options, url)  # first, because a run may add a point
    async with opened_target(options, url) as files:
        listing = await Listing.of(files)
        of_target = [_loss(url, await lost_points(files, facts, listing)), stray_finding(url, listing.strays)]
        result = await _unreadable(files, options) or await _check_point(files, options, folder)
    return result, [options.complete(text) for text in of_target if text]


def _facts(options: Namespace, url: str) -> Facts:
    directory = directory_of(options)
    try:
        return Facts({}) if directory is None else recorded_facts(folder_for(directory, url))
    except (OSError, sqlite3.Error) as error:
        print_error(
            f"warning: {directory}: its record cannot be read, so lost backups are not noticed: {error}"
        )
        return Facts({})


def _loss(url: str, numbers: list[int]) -> str:
    if not numbers:
        return ""
    ranges = ", ".join(as_ranges(numbers))
    return (
        f"The target lacks {counted(len(numbers), 'backup')} of this store ({ranges}): "
        "it was rolled back, or files were deleted. To save the present state, run "
        f"`bleepstore backup DIR {shlex.quote(url)}`."
    )


async def _check_point(files: TargetFiles, options: Namespace, folder: Path) -> tuple[int, str, Findings]:
    point = await chosen_point(files, options)
    check = PointCheck(files, point, folder)
    async with Line(as_json=options.json).ticking(check.progress):
        findings = await check.run(options.settings)
    if findings and await files.size(point.file) is None:
        raise CommandFailed(
            f"{files.url}: backup {point.number} was deleted during its check: check another one"
        )
    name = f"{describe_point(point)} ({Contents(point.objects, point.object_bytes)})"
    if findings.is_fatal:
        return point.number, f"{name}, cannot be restored.", findings
    if findings:
        return point.number, f"{name}, can be restored only in part.", findings
    return point.number, f"{name}, can be restored. Read its database and {check.amount_read}.", findings


async def _unreadable(files: TargetFiles, options: Namespace) -> tuple[int, str, Findings] | None:
    """The result for a chosen point whose description cannot be read, or else ``None``.

    A check reports an unreadable point as a finding, while a restore fails with an error.
    """
    listed = await listed_points(files)
    number = max(listed, default=0) if options.number is None else options.number
    if (
        options.at is not None
        or number not in listed
        or (catalog := await Catalog.of(files, [number])).points
    ):
        return None
    await check_key(files, await Catalog.of(files, listed))
    findings = Findings(files={point_file(number): str(catalog.unreadable[number])}, is_fatal=True)
    return number, f"backup {number} cannot be restored.", findings


def _note_at_store(
    options: Namespace, url: str, number: int, findings: Findings, of_target: list[str], *, is_newest: bool
) -> Iterator[str]:
    """Hand the result to ``status`` and to the next run, if the store that makes these backups is here."""
    directory = directory_of(options)
    try:
        if directory is None or not is_present(folder := folder_for(directory, url)) or not is_own(folder):
            if findings.files:
                yield "To have bad files sent again, run this check as the user of the server, with its DIR."
            return
        confirms = is_newest and not findings
        report_files(folder, [INTACT] if confirms else findings.files)
        command = f"`bleepstore backups check {shlex.quote(url)} --number {number}`"
        text = f"Backup {number} has {counted(len([*findings.lines()]), 'fault')}, which {command} lists."
        text = " ".join([options.complete(text)] * bool(findings) + of_target)
        now = time.time_ns() // 1_000_000
        summary = f"read all files of backup {number}"
        record_check(directory, url, now, text, summary=summary, ends_resent=confirms)
    except OSError as error:
        yield f"{error.filename or directory}: {error.strerror}, so this check is not recorded."
    else:
        if findings.files:
            yield "The next backup sends the bad files again, as far as the store still has their data."
