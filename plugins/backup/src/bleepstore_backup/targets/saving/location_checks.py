"""Refuses places for a target and for its key that would not protect the store."""

from __future__ import annotations

import contextlib
import os
from argparse import Namespace
from collections.abc import Iterator
from pathlib import Path

from bleepstore.backups import record_texts
from bleepstore.backups.recorded_runs import recorded_runs
from bleepstore.config.served_folders.served_folder import path_below
from bleepstore.settings import Settings
from bleepstore.sqlite.schema import connect
from bleepstore.storage import BackendFailed
from bleepstore.storage.folder_urls import folder_of
from bleepstore.terminal import CommandFailed

from bleepstore_backup.folder import check_outside, places_of
from bleepstore_backup.local_backend import in_time, read_list
from bleepstore_backup.saving.destination import (
    Destination,
    check_mounted,
    describe,
)
from bleepstore_backup.targets.files import TargetFiles
from bleepstore_backup.targets.saving.service_address import is_on_this_machine
from bleepstore_backup.targets.target_detection import refuse_plain_backup

_SERVICE_SETTINGS = ("endpoint_url", "endpoint", "account", "profile")
_SERVICE_VARIABLES = {"s3": ("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"), "az": ("AZURE_STORAGE_ACCOUNT",)}
_BACKENDS = {"s3": "aws", "gs": "gcp", "az": "azure"}


def service_of(url: str, settings: Settings) -> str:
    """What tells two targets with one URL apart, such as their endpoints."""
    scheme = url.partition(":")[0]
    section = settings.sections.get(f"backup.{_BACKENDS.get(scheme, scheme)}")
    values = [str(getattr(section, name, "")) for name in _SERVICE_SETTINGS]
    values += [os.environ.get(name, "") for name in _SERVICE_VARIABLES.get(scheme, ())]
    return next(filter(None, values), "").rstrip("/")


def check_places(settings: Settings, url: str, key_file: Path) -> None:
    """Refuse a key or a target that would be lost with the store, or be read with it.

    Raises CommandFailed.
    """
    target = folder_of(url)
    for name, folder in _folders_of_store(settings):
        if _is_inside(key_file, folder):
            raise CommandFailed(
                f"{key_file}: the backup key is in {name} {folder}, and would be lost with it: move the key "
                "elsewhere"
            )
        if target is not None and _is_inside(target, folder):
            raise CommandFailed(f"{url}: is inside {name} {folder}: choose a folder outside it")
        if target is not None and _is_inside(folder, target):
            raise CommandFailed(
                f"{url}: contains {name} {folder}: choose a folder that is used only for backups"
            )
    if target is not None:
        check_outside(target)
        if _is_inside(key_file, target):
            raise CommandFailed(
                f"{key_file}: the backup key is inside the target {url}, so anyone with the backups could "
                "read them: move the key elsewhere"
            )


def check_configured_places(settings: Settings) -> None:
    """Check the places in the settings as a run would, for ``config check``. Raises CommandFailed."""
    section = settings.sections["backup"]
    if section.to:
        key = section.key_file
        try:
            check_places(settings, section.to, key)
            refuse_plain_backup(section.to)
        except CommandFailed as error:
            reason = str(error).replace(str(key), settings.shown(key))
            raise CommandFailed(f"{settings.sources['backup.to']}: backup: {reason}") from None


def _folders_of_store(settings: Settings) -> Iterator[tuple[str, Path]]:
    database, objects = places_of(settings)
    yield "the data directory", database.parent
    if (served := record_texts.served_path(settings)) is not None:
        yield "the served folder", served
    if objects is not None:
        yield "the store's folder", objects
        with contextlib.suppress(OSError, BackendFailed):  # the run reports faults of disks itself
            yield from (("the store's disk", Path(disk.path)) for disk in read_list(objects)[1:])


def _is_inside(path: Path, folder: Path) -> bool:
    with contextlib.suppress(TimeoutError):  # a disk hangs
        if in_time(lambda folder: path_below(path, folder), folder) is not None:
            return True
    # Before the first start, the folder does not exist.
    return Path(os.path.normpath(path.absolute())).is_relative_to(os.path.normpath(folder.absolute()))


def service_destination(files: TargetFiles) -> Destination:
    """Where the storage service of an open target is. This may block."""
    # A service on this machine does not reveal which disk it uses.
    return Destination("other", "", same_disk=None if is_on_this_machine(files.backend) else False)


def checked_destination(options: Namespace, url: str) -> Destination | None:
    """Where the target's folder is. ``None`` for a storage service.

    Raises CommandFailed if its disk seems not to be mounted, and OSError.
    """
    if (folder := folder_of(url)) is None:
        return None
    database, objects = places_of(options.settings)
    destination = describe(folder, database, objects)
    if not options.allow_unmounted:
        check_mounted(folder, destination, recorded_runs(database.parent))
    return destination


async def check_other_server(files: TargetFiles, name: str, database: Path) -> None:
    """Check that a file of the target is not an object of this store. Raises CommandFailed.

    Addresses cannot show that, because a server has many. The ETag can: each file has a random salt.
    """
    bucket, _, prefix = files.url.partition("://")[2].partition("/")
    query = "SELECT etag FROM current c JOIN buckets b ON b.id = c.bucket_id WHERE b.name = ? AND c.key = ?"
    with contextlib.closing(connect(database, read_only=True)) as connection:
        own = connection.execute(query, (bucket, f"{prefix}/{name}".lstrip("/").encode())).fetchone()
    if own is None:
        return
    with files.failures():
        file = await files.backend.stat(files.backend.name_of(*name.split("/", 1)))
    if file is not None and (file.token or "").strip('"') == own[0].strip('"'):
        raise CommandFailed(
            f"{files.url}: is a bucket of this store, so its backups would be lost with it: choose another "
            "server, a cloud or a disk"
        )
