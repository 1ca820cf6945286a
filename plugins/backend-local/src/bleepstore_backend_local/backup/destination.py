"""Checks that the destination of a backup is the place that the operator means. They change nothing."""

from __future__ import annotations

import contextlib
import os
import re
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

from bleepstore_backend_local.backup.file_systems import FileSystem, file_system_of
from bleepstore_backend_local.backup.folder import is_empty
from bleepstore_backend_local.disks.disk_list import read_list
from bleepstore_backend_local.disks.timed_calls import in_time

REMOTE = re.compile(r"[^/]*:(?!\d)|[^/]+@[^/]+:|\\\\")
"""URLs, and addresses as scp, rsync, rclone and Windows write them. A time, such as ``03:00``, is not one."""
FILE_URL = "file://"
OVERRIDE = "mount the disk, or give --allow-unmounted to write the backup there"


class Destination(NamedTuple):
    """Where a backup is, as ``BackupRun`` records it."""

    file_system: str
    mount_point: str
    same_disk: bool | None


def place_of(text: str) -> str:
    """The name of a destination in the record and in messages. An address loses its password and query."""
    if not _is_remote(text):
        return os.path.realpath(text)
    return re.sub(r"^((?:[^/]*//)?[^/:@]*):(?!//).*@", r"\1@", text).partition("?")[0]


def check_local(text: str) -> None:
    """Raises CommandFailed for the address of another machine, which would become the name of a folder."""
    if not _is_remote(text):
        return
    place = place_of(text)
    remedy = "mount the other machine (NFS, SMB, sshfs), or back up to a folder and copy it with `rsync -aH`"
    if text.lower().startswith(("s3:", "http:", "https:")):
        remedy = "for S3, name s3://BUCKET/PREFIX, and set backup.aws.endpoint_url if it is not AWS"
    elif text.lower().startswith("file:"):
        remedy = "write three slashes, as in file:///mnt/backups"
    message = (
        f"{place}: is an address, but a backup needs a folder on this machine or a storage URL: {remedy}"
    )
    if os.path.lexists(text):
        message += f". A local folder has this name, and earlier backups went there: ./{Path(place)}"
    raise CommandFailed(message)


def describe(folder: Path, database: Path, objects: Path | None) -> Destination:
    """Compare the disk of a folder with those of the store. Raises OSError."""
    own = file_system_of(folder)
    store = [*_file_systems_of_store(database, objects)]
    if any(other.device == own.device for other in store):
        return Destination("store", str(own.mount_point), same_disk=True)
    kind = "root" if own.device == file_system_of(Path("/")).device else "other"
    is_same = any(other.disks & own.disks for other in store)
    return Destination(kind, str(own.mount_point), None if own.is_transient and not is_same else is_same)


def check_mounted(folder: Path, destination: Destination, runs: Sequence[BackupRun]) -> None:
    """Raises CommandFailed if the disk of a folder seems not to be mounted, and OSError."""
    real = Path(os.path.realpath(folder))
    if (point := mount_points.unmounted_above(real)) is not None:
        raise CommandFailed(
            f"{folder}: {mount_points.FSTAB} names a disk for {point}, which is not mounted: {OVERRIDE}"
        )
    if destination.file_system == "other" or not is_empty(real):
        return
    earlier = [run for run in runs if run.file_system]
    for position, run in reversed(list(enumerate(earlier))):
        point = Path(run.mount_point)
        # In a container, a volume stays a mount point if the host has not mounted its disk.
        has_moved = run.file_system == "other" and run.mount_point == destination.mount_point
        is_mounted = Path(destination.mount_point).is_relative_to(point) and not has_moved
        if not real.is_relative_to(point) or is_mounted:
            continue
        # A later run below this mount point was allowed without the disk. So the override is needed once.
        later_places = (folder_of(later.place) or later.place for later in earlier[position + 1 :])
        if any(Path(place).is_relative_to(point) for place in later_places):
            return
        owner = "store's" if destination.file_system == "store" else "root"
        raise CommandFailed(
            f"{folder}: is empty and on the {owner} file system, but the last backup there went to a disk "
            f"that was mounted at {point}: {OVERRIDE}"
        )


def place_warnings(destination: Destination) -> list[str]:
    """The lines that ``backup`` prints about a place that does not protect the store."""
    if destination.same_disk is None:
        return ["This backup is in memory or inside a container, and ends with it. Also make one on a disk."]
    if destination.same_disk:
        return ["This backup is on the same disk as the store, and is lost with it. Also make one elsewhere."]
    return []


def only_metadata(directory: Path) -> str:
    """The line that ``backup`` prints for a store without blobs."""
    gateway = "This is only the metadata of a gateway. The objects are in the cloud."
    return folder_records.backup_line(directory) or gateway


def _is_remote(text: str) -> bool:
    if Path(text).drive:  # on Windows, a letter or a share
        return False
    is_share = re.match(r"//[^/]", text) and not os.path.lexists(f"/{text.split('/')[2]}")
    return bool(is_share or REMOTE.match(text))


def _file_systems_of_store(database: Path, objects: Path | None) -> Iterator[FileSystem]:
    yield file_system_of(database)
    if objects is not None:
        yield file_system_of(objects)
        with contextlib.suppress(OSError, BackendFailed):  # the backup reports faults of disks itself
            for disk in read_list(objects)[1:]:
                with contextlib.suppress(OSError):
                    if in_time(is_present, Path(disk.path, "blobs")):
                        yield in_time(file_system_of, disk.path)
