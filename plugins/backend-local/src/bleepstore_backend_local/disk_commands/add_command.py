"""``bleepstore disks add``: makes a folder a further disk of a store."""

from __future__ import annotations

import contextlib
import os
from argparse import ArgumentParser, Namespace
from collections.abc import Iterator
from pathlib import Path

from bleepstore.sqlite.claims import claimed_by_command
from bleepstore.sqlite.moved_database import BACKUP_MARKER
from bleepstore.terminal import DONE, CommandFailed, format_bytes, print_error, print_outcome

from bleepstore_backend_local.blobs.root_files import DISK_LIST, LOCK
from bleepstore_backend_local.disk_commands.adding import carry_out_addition, preview_addition
from bleepstore_backend_local.disk_commands.addition import Addition
from bleepstore_backend_local.disk_commands.store_disks import (
    add_disk_argument,
    as_owner,
    check_further_disks,
    command_line,
    failures,
    is_node,
    owner_of,
    root_of,
)
from bleepstore_backend_local.disks.disk_mark import MARK
from bleepstore_backend_local.disks.store_settings import disk_timeout
from bleepstore_backend_local.disks.timed_calls import TIMEOUT, in_time

RESULTS = {
    "added": "added with {free} free. New files go to the least full disk",
    "returned": "added again, and its files are available again. `{scrub}` clears the problems reported "
    "for their objects, and moves the files of deleted objects to trash/",
    "moved": "is the new path of one of this store's disks, which is active",
    "marked": "its marker file was restored. Check its files with `{scrub}`",
    "activated": "is active again, and accepts new files",
    "unchanged": "is already an active disk of this store",
}


def configure(parser: ArgumentParser) -> None:
    parser.description = (
        "Add a disk for new files, whether or not the server is running. For a disk that the store already "
        "has, this cancels a drain, records a new path, or rebuilds a lost disk list."
    )
    add_disk_argument(parser, "an empty folder on the new disk, such as its mount point")


def run(options: Namespace) -> int:
    """Run ``disks add``. Raises CommandFailed."""
    check_further_disks()
    root = root_of(options)
    folder = options.disk
    TIMEOUT.set(disk_timeout(options.settings))
    if (root.parent / BACKUP_MARKER).exists():
        raise CommandFailed(
            f"{root.parent}: is a backup, which cannot span several disks: specify the data directory"
        )
    with failures(folder):
        is_new = preview_addition(root, folder, is_node=is_node(options)).change == "added"
        handing_over = _handed_over(folder, root) if is_new else contextlib.nullcontext()
        with handing_over, as_owner(root), claimed_by_command(root / LOCK):
            addition = carry_out_addition(root, folder, is_node=is_node(options))
        lines = [_result(options, addition), *_rebuilding(options, root, addition)]
    warnings = _shared_space(options, root, addition) if is_new else []
    for warning in warnings:
        print_error(warning)
    facts = {"disk": str(folder), "change": addition.change, "rebuilt": bool(addition.rebuilt)}
    print_outcome({**facts, "warnings": warnings}, *lines, as_json=options.json)
    return DONE


@contextlib.contextmanager
def _handed_over(folder: Path, root: Path) -> Iterator[None]:
    """Give the new folder to the server's user if root runs the command, unless the folder is refused."""
    user, group = owner_of(root)
    before = folder.stat()
    needs_new_owner = os.geteuid() == 0 and user not in (0, before.st_uid)
    if not needs_new_owner:
        yield
        return
    with as_owner(root):
        if not os.access(folder, os.F_OK, effective_ids=True):
            raise CommandFailed(
                f"{folder}: the server's user {user} cannot reach it: give this user access to its "
                "parent folders"
            )
    with contextlib.suppress(PermissionError):  # NFS and FAT refuse it, but the folder may be writable anyway
        os.chown(folder, user, group)
    try:
        yield
    except BaseException:
        # Restore the owner, unless the folder already has its mark and so belongs to the store.
        if not (folder / MARK).exists():
            with contextlib.suppress(OSError):
                os.chown(folder, before.st_uid, before.st_gid)
        raise


def _result(options: Namespace, addition: Addition) -> str:
    space = os.statvfs(options.disk)
    free = format_bytes(space.f_bavail * space.f_frsize)
    scrub = command_line(options, "scrub", "--trash")
    return f"{options.disk}: {RESULTS[addition.change].format(free=free, scrub=scrub)}."


def _rebuilding(options: Namespace, root: Path, addition: Addition) -> list[str]:
    if not addition.rebuilt:
        return []
    paths = ", ".join(disk.path or str(root) for disk in addition.disks)
    lines = [f"{root / DISK_LIST} was rebuilt with these active disks: {paths}."]
    if addition.rebuilt == "from the mark":
        lines.append(
            "If the store had more disks, add them before you start the server, or it will report their "
            f"files as missing. `{command_line(options, 'scrub', '--quick')}` shows whether all files are "
            "found."
        )
    return lines


def _shared_space(options: Namespace, root: Path, addition: Addition) -> list[str]:
    """A warning if the store already uses the file system of the new folder."""
    device = options.disk.stat().st_dev
    for path in (disk.path or root for disk in addition.disks if disk != addition.disk):
        with contextlib.suppress(OSError):
            if in_time(Path.stat, path).st_dev == device:
                drain = command_line(options, "disks drain", options.disk)
                forget = command_line(options, "disks forget", options.disk)
                return [
                    f"{options.disk} is on the same file system as {path}, so it adds no space. Is its disk "
                    f"mounted? If not, run `{drain}` and `{forget}` before you mount it"
                ]
    return []
