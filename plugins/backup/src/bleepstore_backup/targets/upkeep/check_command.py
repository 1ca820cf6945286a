"""``bleepstore backups check``: proves that one backup can be restored.

A backup is called a *point*, and is kept at a *target*. The *record* is what a store remembers about a
target, in its data directory. The command has three steps:

1. Look for faults of the target as a whole: *lost* points, which the record knows but the target lacks, and
   *stray* files, which lie among the backups but do not belong to them.
2. Read everything that a restore of the point would read (``point_check.py``). It is the newest point, unless
   ``--number`` or ``--at`` chooses one.
3. If the record is here and belongs to this user, leave the result in the data directory. ``status`` then
   shows it, and the next backup sends the bad files again.

The exit code is 1 if the point has a fault. The faults of step 1 are always printed, but they change the exit
code only without ``--number`` and ``--at``. The command fails without a result if the key is wrong, or if the
point does not exist or is deleted during the check. It changes nothing at the target.
"""

from __future__ import annotations

import shlex
import sqlite3
import tempfile
import time
from argparse import ArgumentParser, Namespace
from pathlib import Path
from typing import NamedTuple

from bleepstore.backups.recorded_runs import record_check
from bleepstore.sqlite.directory_locks import is_own
from bleepstore.sqlite.files.private_folder import private_folder
from bleepstore.storage.disk_files import is_present
from bleepstore.terminal import DONE, FOUND, CommandFailed, Line, counted, print_error, print_outcome

from bleepstore_backup.folder import failures
from bleepstore_backup.interrupts import run_interruptibly
from bleepstore_backup.targets.facts import Facts
from bleepstore_backup.targets.files import TargetFiles
from bleepstore_backup.targets.local_record import folder_for, recorded_facts
from bleepstore_backup.targets.opening import opened_target
from bleepstore_backup.targets.point_selection import (
    add_point_options,
    chosen_point,
    describe_point,
)
from bleepstore_backup.targets.points import listed_points, point_file
from bleepstore_backup.targets.stray_files import stray_finding
from bleepstore_backup.targets.target_detection import UNDELETE
from bleepstore_backup.targets.upkeep.catalog import Catalog, Listing, as_ranges, check_key
from bleepstore_backup.targets.upkeep.known_files import lost_points
from bleepstore_backup.targets.upkeep.point_check import Findings, PointCheck
from bleepstore_backup.targets.upkeep.reported_files import INTACT, report_files
from bleepstore_backup.targets.upkeep.target_arguments import (
    add_target_arguments,
    directory_of,
    url_of,
)


class _PointResult(NamedTuple):
    number: int
    summary: str
    """Says whether the point can be restored."""
    findings: Findings
    """It is true if the point has a fault."""


def configure(parser: ArgumentParser) -> None:
    add_target_arguments(parser)
    add_point_options(parser)


def run(options: Namespace) -> int:
    """Check, print, and return the exit code. Raises CommandFailed."""
    url = url_of(options)
    with failures(Path(tempfile.gettempdir())), private_folder() as folder:
        result, target_faults = run_interruptibly(_check(options, url, folder))

    findings = result.findings
    is_newest = options.number is None and options.at is None
    is_faulty = bool(findings) or (is_newest and bool(target_faults))
    document = {
        "url": url,
        "number": result.number,
        "intact": not is_faulty,
        "findings": " ".join(target_faults) or None,
        "bad_files": [{"file": name, "fault": fault} for name, fault in findings.files.items()],
        "damaged_objects": [
            {"bucket": holder.bucket, "key": holder.key, "version": holder.version, "upload": holder.upload}
            for holder, _ in findings.objects
        ],
    }

    lines = [*findings.lines(), f"{url}: {result.summary}", *findings.notes]
    if any("missing" in fault for fault in findings.files.values()):
        lines.append(f"{UNDELETE}.")
    lines += target_faults

    advice = _record_result(options, url, result, target_faults, is_newest=is_newest)
    print_outcome(document, *lines, *advice, as_json=options.json)
    return FOUND if is_faulty else DONE


async def _check(options: Namespace, url: str, folder: Path) -> tuple[_PointResult, list[str]]:
    """Return the result for the point, and messages about the faults of the target as a whole."""
    # The record is read before the listing. Otherwise a point that is written in between would seem lost.
    facts = _read_record(options, url)
    async with opened_target(options, url) as files:
        listing = await Listing.of(files)
        lost_numbers = await lost_points(files, facts, listing)
        messages = [_loss_finding(url, lost_numbers), stray_finding(url, listing.strays)]

        result = await _result_if_unreadable(files, options)
        if result is None:
            result = await _check_point(files, options, folder)

    # complete() fills in the commands in a message, so that they run as printed.
    return result, [options.complete(message) for message in messages if message]


def _read_record(options: Namespace, url: str) -> Facts:
    """The facts in the record. They are empty if it is missing or unreadable."""
    directory = directory_of(options)
    if directory is None:
        return Facts({})

    try:
        return recorded_facts(folder_for(directory, url))
    except (OSError, sqlite3.Error) as error:
        print_error(
            f"warning: {directory}: its record cannot be read, so lost backups cannot be detected: {error}"
        )
        return Facts({})


def _loss_finding(url: str, numbers: list[int]) -> str:
    """The message that reports these lost points, with a remedy. It is empty if there are none."""
    if not numbers:
        return ""

    ranges = ", ".join(as_ranges(numbers))
    return (
        f"The target lacks {counted(len(numbers), 'backup')} of this store ({ranges}): it was rolled back, "
        f"or files were deleted. To save the current state, run `bleepstore backup DIR {shlex.quote(url)}`."
    )


async def _check_point(files: TargetFiles, options: Namespace, folder: Path) -> _PointResult:
    point = await chosen_point(files, options)
    check = PointCheck(files, point, folder)
    async with Line(as_json=options.json).ticking(check.progress):
        findings = await check.run(options.settings)

    # The check takes no lock, so the point can expire while it is read. Its missing files are not damage.
    if findings and await files.size(point.file) is None:
        raise CommandFailed(
            f"{files.url}: backup {point.number} was deleted while it was being checked: check another one"
        )

    name = f"{describe_point(point)} ({point.contents})"
    if findings.is_fatal:
        summary = f"{name}, cannot be restored."
    elif findings:
        summary = f"{name}, can only be partially restored."
    else:
        summary = f"{name}, can be restored. Read its database and {check.amount_read}."
    return _PointResult(point.number, summary, findings)


async def _result_if_unreadable(files: TargetFiles, options: Namespace) -> _PointResult | None:
    """The result for a chosen point whose description cannot be read, or else ``None``.

    A check reports such a point as a finding. ``chosen_point`` would fail instead, as it does for a restore.
    """
    listed = await listed_points(files)
    if options.at is not None:  # an unreadable point has no known time
        return None

    number = options.number
    if number is None:
        number = max(listed, default=0)
    if number not in listed:
        return None

    catalog = await Catalog.of(files, [number])
    if catalog.points:
        return None

    # A wrong key also makes the point unreadable, and must not be reported as damage.
    await check_key(files, await Catalog.of(files, listed))
    findings = Findings(files={point_file(number): str(catalog.unreadable[number])}, is_fatal=True)
    return _PointResult(number, f"backup {number} cannot be restored.", findings)


def _record_result(
    options: Namespace, url: str, result: _PointResult, target_faults: list[str], *, is_newest: bool
) -> list[str]:
    """Leave the result for ``status`` and the next backup, if the record is here. Returns lines to print."""
    findings = result.findings
    directory = directory_of(options)
    try:
        record_folder = _own_record_folder(directory, url)
        if directory is None or record_folder is None:
            if findings.files:
                return ["To have bad files sent again, run this check as the server's user, with its DIR."]
            return []

        # An intact newest point also ends the warning that files had to be sent again.
        is_newest_intact = is_newest and not findings
        reported_names = [INTACT] if is_newest_intact else findings.files
        report_files(record_folder, reported_names)

        text = _status_text(options, url, result, target_faults)
        now = time.time_ns() // 1_000_000
        summary = f"read all files of backup {result.number}"
        record_check(directory, url, now, text, summary=summary, ends_resent=is_newest_intact)
    except OSError as error:
        return [f"{error.filename or directory}: {error.strerror}, so this check is not recorded."]

    if findings.files:
        return [
            "The next backup will send the bad files again, provided that the store still has their data."
        ]
    return []


def _own_record_folder(directory: Path | None, url: str) -> Path | None:
    """The folder of the record, or ``None`` if it is missing or belongs to another user."""
    if directory is None:
        return None
    folder = folder_for(directory, url)
    return folder if is_present(folder) and is_own(folder) else None


def _status_text(options: Namespace, url: str, result: _PointResult, target_faults: list[str]) -> str:
    """Describe all faults for ``status``. The text is empty if there are none."""
    command = f"`bleepstore backups check {shlex.quote(url)} --number {result.number}`"
    faults = counted(len(list(result.findings.lines())), "fault")
    point_message = options.complete(f"Backup {result.number} has {faults}, which {command} lists.")
    if result.findings:
        return " ".join([point_message, *target_faults])
    return " ".join(target_faults)
