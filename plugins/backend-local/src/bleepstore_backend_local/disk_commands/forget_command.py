"""``bleepstore disks forget``: removes a drained disk from the list, or gives up a dead one."""

from __future__ import annotations

import asyncio
import contextlib
import shlex
import sqlite3
from argparse import ArgumentParser, Namespace
from collections.abc import Collection, Sequence
from dataclasses import asdict
from itertools import islice
from pathlib import Path

from bleepstore.backups.found_damage import record_damaged_blobs
from bleepstore.metadata import Holder
from bleepstore.problems import MAX_RECORDS
from bleepstore.terminal import (
    DONE,
    FOUND,
    CommandFailed,
    Line,
    confirm,
    counted,
    print_error,
    print_json,
    print_result,
)

from bleepstore_backend_local.blobs.root_files import DISK_LIST
from bleepstore_backend_local.disk_commands.forgetting import forget_if_empty, forget_missing, missing_disks
from bleepstore_backend_local.disk_commands.lost_objects import LossSearch, LostObjects
from bleepstore_backend_local.disk_commands.store_disks import (
    add_disk_argument,
    check_further_disks,
    command_line,
    disk_path,
    find_disk,
    is_node,
    opened_root,
)
from bleepstore_backend_local.disks.disk_list import FIRST, ListedDisk, read_list
from bleepstore_backend_local.disks.list_changes import ONLY_FIRST, intact_list


def configure(parser: ArgumentParser) -> None:
    parser.description = (
        "Remove a drained disk from the list, or abandon a dead disk. For a dead disk the command lists "
        "the lost objects, and asks for confirmation before it changes anything."
    )
    add_disk_argument(parser, "the disk's path, as shown by `bleepstore disks`")
    text = "another dead disk to abandon at the same time (repeatable)"
    parser.add_argument("--also", action="append", default=[], type=disk_path, metavar="DISK", help=text)
    parser.add_argument("--yes", action="store_true", help="do not ask for confirmation")


def run(options: Namespace) -> int:
    """Run ``disks forget``. The exit code is FOUND if the user does not confirm. Raises CommandFailed."""
    check_further_disks()
    with opened_root(options) as root, contextlib.closing(LostObjects()) as lost:
        disks = intact_list(root)
        if disks is None:
            raise CommandFailed(
                f"{root / DISK_LIST}: is lost or damaged: rebuild it with "
                f"`{command_line(options, 'disks add', root)}`"
            )

        paths = (options.disk, *options.also)
        named = list(dict.fromkeys(find_disk(root, disks, path) for path in paths))  # each disk once
        if any(disk.id == FIRST for disk in named):
            raise CommandFailed(
                f"{root}: is the root_dir, which a store always needs: to move its files to the other disks, "
                f"run `{command_line(options, 'disks drain', root)}`"
            )
        if len(named) == 1 and forget_if_empty(root, named[0].id):
            _print_end(options, root, named, lost, ["It had no files, and can be unmounted."])
            return DONE
        try:
            return asyncio.run(_give_up(options, root, named, lost))
        except sqlite3.Error as error:
            raise CommandFailed(
                f"the lost objects cannot be listed ({error}): if the temporary folder is full, set TMPDIR "
                "to another one"
            ) from error


async def _give_up(options: Namespace, root: Path, dead: Sequence[ListedDisk], lost: LostObjects) -> int:
    disks = read_list(root)
    missing = missing_disks(root, disks)
    _check_missing(options, dead, missing)
    dead_ids = {disk.id for disk in dead}
    line = Line()
    async with options.open_store(shared=True) as services:
        search = LossSearch(services, _remaining(root, disks, missing), lost)
        async with line.ticking(lambda: f"looked for {counted(search.checked, 'file')}"):
            await search.run()

    # A file that was not found may be on another missing disk, so its object may not be lost.
    also_missing = [disk for disk in disks if disk.id in missing and disk.id not in dead_ids]
    if also_missing and _losses(lost):
        paths = ", ".join(disk.path for disk in also_missing)
        also = " ".join(f"--also {shlex.quote(disk.path)}" for disk in also_missing)
        raise CommandFailed(
            f"{paths}: is also missing, so the lost objects cannot be determined: mount it, or abandon it "
            f"at the same time with {also}"
        )
    for holder in lost:
        _print_lost(holder, as_json=options.json)
    subject = " and ".join(f"{disk.path} {missing[disk.id]}" for disk in dead)
    result = f"{subject}. Abandoning it loses {_losses(lost) or 'no object'}"
    is_confirmed = options.yes or confirm(f"{result}. Abandon it?", f"{result}: confirm with --yes")
    if not is_confirmed:
        print_error("canceled; no disk was forgotten")
        return FOUND

    forget_missing(root, dead_ids, disks, missing)
    await _record(options, lost)
    _print_end(options, root, dead, lost, _next_steps(options, lost))
    return DONE


def _check_missing(options: Namespace, dead: Sequence[ListedDisk], missing: Collection[str]) -> None:
    for disk in dead:
        if disk.id in missing:
            continue
        if len(dead) > 1:
            raise CommandFailed(f"{disk.path}: is not missing, and --also is only for dead disks")
        steps = ("add", "drain") if disk.state == "drained" else ("drain",)
        commands = " and ".join(f"`{command_line(options, f'disks {step}', disk.path)}`" for step in steps)
        raise CommandFailed(
            f"{disk.path}: is present and has files: move them to the other disks with {commands}. To "
            "abandon the files on a failing disk, unmount it first"
        )


def _remaining(root: Path, disks: Sequence[ListedDisk], missing: Collection[str]) -> list[Path]:
    """The present disks that may have files, in the direction in which files move."""
    present = [disk for disk in disks[1:] if disk.id not in missing]
    draining = [Path(disk.path) for disk in present if disk.state == "draining"]
    active = [Path(disk.path) for disk in present if disk.state == "active"]
    return [*draining, root, *active]


async def _record(options: Namespace, lost: LostObjects) -> None:
    """Record the first lost objects as problems."""
    # One object more than the limit makes the record report that there are more.
    first_lost = islice(lost, MAX_RECORDS + 1)
    blobs = sorted({holder.blob for holder in first_lost})
    if not blobs:
        return
    try:
        async with options.open_store(shared=True) as services:
            await record_damaged_blobs(services, blobs, "its file was on a disk that was abandoned")
    except CommandFailed as error:
        print_error(f"the lost objects could not be recorded for `bleepstore status`: {error}")


def _losses(lost: LostObjects) -> str:
    """A text such as ``3 objects and parts of 1 unfinished upload``. It is empty if nothing is lost."""
    objects = lost.count(uploads=False)
    uploads = lost.count(uploads=True)
    texts = []
    if objects:
        texts.append(counted(objects, "object"))
    if uploads:
        texts.append(f"parts of {counted(uploads, 'unfinished upload')}")
    return " and ".join(texts)


def _print_lost(holder: Holder, *, as_json: bool) -> None:
    if as_json:
        print_json(
            {"kind": "lost", **{name: value for name, value in asdict(holder).items() if name != "blob"}}
        )
        return
    version = f" (version {holder.version})" if holder.version else ""
    upload = f" (parts of the unfinished upload {holder.upload})" if holder.upload else ""
    print_result(f"lost {holder.bucket}/{holder.key}{version}{upload}")


def _next_steps(options: Namespace, lost: LostObjects) -> list[str]:
    lines = ["This node will copy its files back from the other nodes."] if is_node(options) else []
    if losses := _losses(lost):
        directory = shlex.quote(str(options.directory or "DIR"))
        restore = options.complete(f"`bleepstore restore {directory} BACKUP --missing`")
        lines.append(f"Lost: {losses}. To restore their files from a backup, run {restore}.")
    else:
        lines.append("No objects were lost.")
    return [*lines, "If the disk works again, `bleepstore disks add` makes its files available again."]


def _print_end(
    options: Namespace, root: Path, forgotten: Sequence[ListedDisk], lost: LostObjects, steps: Sequence[str]
) -> None:
    disks = read_list(root)
    lines = [*(f"{disk.path}: forgotten." for disk in forgotten), *steps]
    if tuple(disks) == ONLY_FIRST:
        lines.append("The store has one disk again.")
    elif not any(disk.state == "active" for disk in disks):
        add = command_line(options, "disks add", root)
        lines.append(f"No disk is active, so new files are refused: add a disk, or run `{add}`.")
    if not options.json:
        print_result(*lines)
        return
    counts = {"lost_objects": lost.count(uploads=False), "lost_uploads": lost.count(uploads=True)}
    print_json(
        {"kind": "summary", "forgotten": [disk.path for disk in forgotten], **counts, "messages": lines}
    )
