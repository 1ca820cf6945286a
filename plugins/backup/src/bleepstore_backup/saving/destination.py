"""Checks that the destination folder of a backup is the place that the operator means.

Two mistakes would silently put a backup on the wrong disk, so they are refused:

- The destination is the address of another machine, such as ``me@nas:/backups``. It would become the name of
  a local folder (:func:`check_local`).
- The backup disk is not mounted, so the backup would go into the bare mount point (:func:`check_mounted`).
  The caller skips this check if the operator gives ``--allow-unmounted``.

A destination on a disk of the store, in memory, or inside a container is accepted with a warning. Nothing in
this module writes or deletes a file.
"""

from __future__ import annotations

import contextlib
import os
import re
from argparse import Namespace
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from bleepstore.backups import folder_records
from bleepstore.problems import BackupRun
from bleepstore.sqlite import mount_points
from bleepstore.storage import BackendFailed
from bleepstore.storage.disk_files import is_present
from bleepstore.storage.folder_urls import folder_of
from bleepstore.terminal import CommandFailed

from bleepstore_backup.folder import is_empty, places_of
from bleepstore_backup.local_backend import in_time, read_list
from bleepstore_backup.opaque_backend import NOT_IN_BACKUP, has_opaque_backend
from bleepstore_backup.saving.file_systems import FileSystem, file_system_of

REMOTE = re.compile(r"[^/]*:(?!\d)|[^/]+@[^/]+:|\\\\")
"""URLs, and addresses as scp, rsync, rclone and Windows write them. A time, such as ``03:00``, is not one."""
FILE_URL = "file://"
OVERRIDE = "mount the disk, or pass --allow-unmounted to write the backup there anyway"


class Destination(NamedTuple):
    """Where a backup is, as ``BackupRun`` records it."""

    file_system: str
    """``store`` if the store uses the same file system, ``root`` for that of ``/``, or else ``other``."""
    mount_point: str
    """Empty for a storage service."""
    same_disk: bool | None
    """Whether it shares a disk with the store. ``None`` if it does not, but is in memory or a container, and
    for a storage service on this machine."""


def place_of(text: str) -> str:
    """The name of a destination in the record and in messages. An address loses its password and query."""
    if not _is_remote(text):
        return os.path.realpath(text)

    without_password = re.sub(r"^((?:[^/]*//)?[^/:@]*):(?!//).*@", r"\1@", text)
    without_query, _, _ = without_password.partition("?")
    return without_query


def check_local(text: str) -> None:
    """Refuse the address of another machine, even if a local folder has that name. Raises CommandFailed."""
    if not _is_remote(text):
        return

    place = place_of(text)
    remedy = "mount the other machine (NFS, SMB, sshfs), or back up to a folder and copy it with `rsync -aH`"
    if text.lower().startswith(("s3:", "http:", "https:")):
        remedy = "for S3, use s3://BUCKET/PREFIX, and set backup.aws.endpoint_url if it is not AWS"
    elif text.lower().startswith("file:"):
        remedy = "use three slashes, as in file:///mnt/backups"

    message = (
        f"{place}: is an address, but a backup needs a folder on this machine or a storage URL: {remedy}"
    )
    if os.path.lexists(text):
        message += f". A local folder has this name, and earlier backups were written to it: ./{Path(place)}"
    raise CommandFailed(message)


def describe(folder: Path, database: Path, objects: Path | None) -> Destination:
    """Compare the disk of a folder with those of the store. Raises OSError."""
    of_backup = file_system_of(folder)
    of_store = [*_file_systems_of_store(database, objects)]
    mount_point = str(of_backup.mount_point)
    if any(file_system.device == of_backup.device for file_system in of_store):
        return Destination("store", mount_point, same_disk=True)

    is_on_root = of_backup.device == file_system_of(Path("/")).device
    kind = "root" if is_on_root else "other"

    # Different file systems can be on one disk, for example as partitions.
    shares_disk = any(file_system.disks & of_backup.disks for file_system in of_store)
    if of_backup.is_transient and not shares_disk:
        return Destination(kind, mount_point, same_disk=None)
    return Destination(kind, mount_point, same_disk=shares_disk)


def check_mounted(folder: Path, destination: Destination, runs: Sequence[BackupRun]) -> None:
    """Refuse a folder whose disk seems not to be mounted, judged by ``/etc/fstab`` and by earlier backups.

    ``runs`` has the recorded backups of the store, oldest first. Raises CommandFailed, OSError.
    """
    real_folder = Path(os.path.realpath(folder))
    mount_point = mount_points.unmounted_above(real_folder)
    if mount_point is not None:
        raise CommandFailed(
            f"{folder}: {mount_points.FSTAB} lists a disk for {mount_point}, which is not mounted: {OVERRIDE}"
        )

    # Any separate file system is accepted, because operators rotate their disks. A folder with files is
    # accepted too, because a missing disk would leave it empty.
    if destination.file_system == "other" or not is_empty(real_folder):
        return

    mount_point = _vanished_mount(real_folder, destination, runs)
    if mount_point is not None:
        owner = "store's" if destination.file_system == "store" else "root"
        raise CommandFailed(
            f"{folder}: is empty and on the {owner} file system, but the last backup there was written to a "
            f"disk mounted at {mount_point}: {OVERRIDE}"
        )


def _vanished_mount(folder: Path, destination: Destination, runs: Sequence[BackupRun]) -> Path | None:
    """The mount point at or above a folder that had a disk in an earlier run, and has none now, if any."""
    accepted_runs = [run for run in runs if run.mount_point]
    for position, run in reversed(list(enumerate(accepted_runs))):
        mount_point = Path(run.mount_point)
        if not folder.is_relative_to(mount_point):
            continue

        # In a container, a volume stays a mount point even if the host has not mounted its disk. Then the
        # only sign is that it was a separate file system in that run, and no longer is.
        is_bare_volume = run.file_system == "other" and run.mount_point == destination.mount_point
        is_mounted = Path(destination.mount_point).is_relative_to(mount_point) and not is_bare_volume
        if is_mounted:
            continue

        # If a later run was allowed there without the disk, so is this one. The operator has to give
        # --allow-unmounted only once.
        later_places = (folder_of(later.place) or later.place for later in accepted_runs[position + 1 :])
        if any(Path(place).is_relative_to(mount_point) for place in later_places):
            return None
        return mount_point
    return None


def place_warnings(destination: Destination) -> list[str]:
    """The lines that ``backup`` prints about a place that does not protect the store."""
    if destination.same_disk is None and not destination.mount_point:
        return [
            "This storage service is on the store's machine, so the backup may be on the same disk. Make "
            "another one elsewhere."
        ]
    if destination.same_disk is None:
        return [
            "This backup is in memory or inside a container, so it is only temporary. Make another one on "
            "a disk."
        ]
    if destination.same_disk:
        return [
            "This backup is on the same disk as the store, and would be lost with it. Make another one "
            "elsewhere."
        ]
    return []


def only_metadata(options: Namespace) -> str:
    """The line that ``backup`` prints if it does not copy the objects. Empty for the local backend."""
    database, objects = places_of(options.settings)
    if objects is not None:
        return ""
    if folder_line := folder_records.backup_line(database.parent):
        return folder_line
    # A backup must not fail because a cron job lacks the credentials with which the backend is built.
    with contextlib.suppress(CommandFailed):
        if not has_opaque_backend(options):
            return "This is only the metadata of a gateway. The objects are in the cloud."
    return NOT_IN_BACKUP.format(backend=options.settings.storage.backend)


def _is_remote(text: str) -> bool:
    """Whether a destination looks like an address, and not like a path that this system can open."""
    if Path(text).drive:  # on Windows, a letter or a share
        return False

    # "//nas/backups" is a network share, unless there is a local "/nas".
    if re.match(r"//[^/]", text):
        host, _, _ = text.removeprefix("//").partition("/")
        if not os.path.lexists(f"/{host}"):
            return True
    return REMOTE.match(text) is not None


def _file_systems_of_store(database: Path, objects: Path | None) -> Iterator[FileSystem]:
    """The file systems of the database, of the objects, and of each further disk that answers."""
    yield file_system_of(database)
    if objects is None:
        return

    yield file_system_of(objects)
    with contextlib.suppress(OSError, BackendFailed):  # the backup reports faults of disks itself
        further_disks = read_list(objects)[1:]
        for disk in further_disks:
            with contextlib.suppress(OSError):
                if in_time(is_present, Path(disk.path, "blobs")):
                    yield in_time(file_system_of, disk.path)
