"""``bleepstore restore --missing``: brings back the files that an existing store needs and lacks.

The rows of the store say which files it needs. A blob never changes, so the file with its name is the right
one, whatever happened to its objects and keys. While this runs, the server keeps the blobs that the store had
at its start. So if an object is deleted in that time, its file is removed afterwards as usual.
``missing_keys`` restores data keys, and ``missing_inline`` small objects.
"""

from __future__ import annotations

import asyncio
import contextlib
import shlex
from argparse import Namespace
from collections.abc import Awaitable, Callable, Collection, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from bleepstore.backups.found_damage import RecordedDamage, describe_holder
from bleepstore.exchange import Services
from bleepstore.metadata import Holder
from bleepstore.metadata.bucket_copies import HIDDEN
from bleepstore.sqlite.backup_files import check_backup_files
from bleepstore.sqlite.copying import garbage_kept
from bleepstore.sqlite.maintenance.inline_repair import InlineMending
from bleepstore.sqlite.moved_database import BACKUP_MARKER
from bleepstore.sqlite.snapshot import why_read_only
from bleepstore.storage import (
    ENDINGS,
    Blob,
    BlobMissing,
    DiskUnavailable,
    StorageBackend,
    StorageFault,
    Unavailable,
)
from bleepstore.storage.disk_files import is_present
from bleepstore.terminal import DONE, FOUND, CommandFailed, Line, counted, format_bytes, print_outcome

from bleepstore_backup.blobs import BATCH, in_groups, sync_blob_folders
from bleepstore_backup.folder import OBJECTS, check_owner, id_of_objects, locked, store_id
from bleepstore_backup.local_backend import DiskMissing, LocalBackend, disk_timeout
from bleepstore_backup.restores.copy_to_disks import BAD, copy_from_backup, replace_from_backup
from bleepstore_backup.restores.missing_inline import (
    NO_INTACT_COPY,
    SavedDatabases,
    databases_in_folder,
    repair_inline,
    usable_states,
)
from bleepstore_backup.restores.missing_keys import RestoredKeys, SavedKeys, keys_in_folder, restore_keys
from bleepstore_backup.restores.restore import NewStore


class Backups(NamedTuple):
    """Where each kind of data comes from."""

    files: Sequence[StorageBackend]
    keys: SavedKeys
    databases: SavedDatabases
    advice: str = ""
    """A line for the case that they lack a file."""


class MissingFiles:
    def __init__(self, services: Services, store: LocalBackend, backups: Sequence[StorageBackend]) -> None:
        # ``store`` has the disks of this server or node. ``services.storage`` also reads from other nodes.
        self._services = services
        self._store = store
        self._backups = backups
        self.checked = self.restored = self.restored_bytes = 0
        self.lacking: dict[str, str] = {}
        """Why a blob cannot be restored, by name."""
        self.whole: set[str] = set()
        """The suspects that can be read now."""

    def progress(self) -> str:
        size = format_bytes(self.restored_bytes)
        return f"{counted(self.checked, 'file')} checked, {self.restored:,} restored ({size})"

    async def run(self, suspects: Collection[str], *, read_all: bool) -> None:
        """Open each file, and read ``suspects`` completely. Raises StorageFault, MetadataUnavailable."""

        async def repair(blob: Blob) -> None:
            if fault := await self._repair(blob, read=read_all or blob.name in suspects):
                self.lacking[blob.name] = fault
            elif blob.name in suspects:
                self.whole.add(blob.name)
            self.checked += 1

        self.checked = 0
        batch: dict[str, Blob] = {}  # by name, because copies of an object share a blob
        async for blob in self._services.metadata.blobs(ENDINGS):
            if blob.name not in self.lacking:
                batch[blob.name] = blob
            if len(batch) == BATCH:
                await in_groups(repair, [*batch.values()])
                batch.clear()
        await in_groups(repair, [*batch.values()])

    async def _repair(self, blob: Blob, *, read: bool) -> str:
        """Restore a blob if it is missing or damaged. Returns the remaining fault, or an empty text."""
        try:
            if read:
                await self._store.verify(blob)
            else:
                await (await self._store.open(blob, 0, 0)).close()
        except BlobMissing:
            if await self._is_left_to_cluster(blob, read=read):
                return ""
            fault = await self._from_backups(copy_from_backup, blob)
        except DiskMissing:
            raise
        except (*BAD, DiskUnavailable):  # a further disk that is present raises it for a bad sector
            fault = await self._from_backups(replace_from_backup, blob)
            if fault and self._services.metadata.replicated:
                with contextlib.suppress(StorageFault):
                    await self._services.storage.verify(blob)  # takes the copy of another node
                    return ""
        else:
            return ""
        if not fault:
            self.restored += 1
            self.restored_bytes += blob.size
        return fault

    async def _from_backups(
        self, bring: Callable[[StorageBackend, LocalBackend, Blob], Awaitable[str]], blob: Blob
    ) -> str:
        """Take a blob from the first backup that has it intact.

        Returns an empty text, or the fault of the first backup if none has it.
        """
        faults = []
        for backup in self._backups:
            faults.append(await bring(backup, self._store, blob))
            if not faults[-1]:
                return ""
        return faults[0]

    async def _is_left_to_cluster(self, blob: Blob, *, read: bool) -> bool:
        """Whether another node has the blob, or is responsible for it and cannot be asked."""
        if not self._services.metadata.replicated:
            return False
        try:
            reader = await self._services.storage.open(blob, 0, None if read else 0)
            try:
                async for _ in reader:
                    pass
            finally:
                await reader.close()
        except StorageFault as fault:
            return isinstance(fault, Unavailable) and not read and not self._services.storage.keeps(blob.name)
        return True


async def restore_missing_from_folder(options: Namespace, folder: Path, new: NewStore) -> int:
    """Restore, print, and return the exit code. Raises CommandFailed, and the errors of ``failures``."""
    check_store(new.database)
    check_backup_files(folder, to_restore=True)
    if not is_present(folder / BACKUP_MARKER) or not id_of_objects(folder / OBJECTS):
        raise CommandFailed(f"{folder}: holds no backup with files (bleepstore restore DIR BACKUP --missing)")
    if id_of_objects(folder / OBJECTS) != store_id(new.database):
        raise CommandFailed(f"{folder}: holds the backup of another store")
    with locked(folder, shared=True):
        keys = keys_in_folder(folder, new.settings.encryption)
        states = [state / OBJECTS for state in (folder, *usable_states(folder))]
        files = [LocalBackend(objects) for objects in states if is_present(objects)]
        return await restore_missing(options, new, Backups(files, keys, databases_in_folder(folder)))


async def restore_missing(options: Namespace, new: NewStore, backups: Backups) -> int:
    """Restore missing files like :func:`restore_missing_from_folder`, once store and backup are checked."""
    database = new.database
    objects = new.objects
    assert objects is not None
    labels = options.settings.sections["storage.local"].labels
    store = LocalBackend(objects, labels=labels, disk_timeout=disk_timeout(options.settings))
    async with contextlib.AsyncExitStack() as stack:
        keep_only = stack.enter_context(garbage_kept(database))
        services: Services = await stack.enter_async_context(options.open_store(shared=True))
        # A restore can take days, and the garbage of later writes could fill the disk in that time.
        await asyncio.to_thread(keep_only, database)
        await store.attach(services.metadata.store_id)
        stack.push_async_callback(store.stop)
        await _check_disks(store)
        await store.abandoned()  # removes the unfinished files of an interrupted run
        keys = await restore_keys(services, backups.keys)
        files = MissingFiles(services, store, backups.files)
        damage = await RecordedDamage.of(services, database)
        async with Line(as_json=options.json).ticking(files.progress):
            await files.run(damage.blobs, read_all=False)
            if read_all := options.verify or damage.is_incomplete:  # later, because it can take hours
                await files.run(damage.blobs, read_all=True)
        await sync_blob_folders(store)  # an interrupted run may have left a file whose name is not synced
        advice = [backups.advice] if backups.advice and files.lacking else []
        inline = InlineMending(services, database)
        try:
            await repair_inline(inline, backups.databases)
        finally:  # the files are back, even if a cluster refuses the small objects
            await damage.update(files.whole | inline.mended, (), is_all_read=False)
        files.lacking |= dict.fromkeys(inline.lacking, NO_INTACT_COPY)
        holders = await services.metadata.holders([*files.lacking]) if files.lacking else ()
        await damage.update((), holders, is_all_read=read_all)
    keys = keys._replace(lines=[*map(options.complete, keys.lines), *advice])
    _print(database.parent, files, len(inline.mended), holders, keys, as_json=options.json)
    return FOUND if holders or keys.lacking else DONE


def check_store(database: Path) -> None:
    """Check that this process can add files to the store. Raises CommandFailed, OSError."""
    if not is_present(database):
        raise CommandFailed(f"{database}: there is no store: to create it, run restore without --missing")
    check_owner(database)
    if (reason := why_read_only(database)) is not None:
        raise CommandFailed(reason)


async def _check_disks(store: LocalBackend) -> None:
    """Refuse to restore while a disk is missing. Raises CommandFailed.

    If the disk came back, its files would be stored twice.
    """
    for disk in await store.disks():
        if disk.fault and disk.state != "drained":
            raise CommandFailed(
                f"the disk {disk.path} {disk.fault}, so nothing was restored: mount it, or abandon it with "
                f"`bleepstore disks forget DIR {shlex.quote(disk.path)}`, and run this again"
            )


def _print(
    directory: Path,
    files: MissingFiles,
    small: int,
    holders: Sequence[Holder],
    keys: RestoredKeys,
    *,
    as_json: bool,
) -> None:
    lacking = [
        {name: getattr(holder, name) for name in ("bucket", "key", "version", "upload", "blob")}
        | {"detail": files.lacking[holder.blob]}
        for holder in holders
    ]
    document = {"directory": str(directory), "files": files.restored, "bytes": files.restored_bytes}
    lines = [*keys.lines, *(() if as_json else _lines(files, holders))]
    text = f"{directory}: {counted(files.restored, 'file')} restored ({format_bytes(files.restored_bytes)})"
    text += f", {counted(small, 'small object')} repaired" if small else ""
    facts = {
        "small_objects": small,
        "lacking": lacking,
        "restored_keys": keys.restored,
        "damaged_keys": keys.lacking,
    }
    print_outcome(document | facts | {"intact": not (holders or keys.lacking)}, text, *lines, as_json=as_json)


def _lines(files: MissingFiles, holders: Sequence[Holder]) -> Iterator[str]:
    for holder in holders:
        yield f"{describe_holder(holder)}: {files.lacking[holder.blob]}"
    if holders:
        objects = {(holder.bucket, holder.key, holder.version, holder.upload) for holder in holders}
        yield (
            f"{counted(len(objects), 'object')} cannot be read: try another backup, upload them again, or "
            "delete them."
        )
    if any(HIDDEN in holder.bucket.strip(HIDDEN) for holder in holders):
        yield (
            "BUCKET@NAME is a snapshot, which cannot be changed: remove it with `bleepstore snapshot remove`."
        )
