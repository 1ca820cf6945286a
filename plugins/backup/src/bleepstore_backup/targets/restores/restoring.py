"""``bleepstore restore NEW URL``: creates a store from a backup at a target.

The database is rebuilt in a work folder of the new directory, and gets its name after the blobs and the keys.
"""

from __future__ import annotations

import asyncio
import contextlib
import shlex
from argparse import Namespace
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from bleepstore.backups.folder_records import files_line, start_line
from bleepstore.backups.found_damage import describe_holder
from bleepstore.backups.needed_files import files_to_bring_back
from bleepstore.backups.point_options import check_apart
from bleepstore.backups.record_texts import restores_record, write_record
from bleepstore.sqlite.copying import first_damage
from bleepstore.sqlite.system_files import remove_empty_folder
from bleepstore.sqlite.unused_store import has_blobs, remove_store
from bleepstore.storage.disk_files import file_calls, is_present, make_folder, sync_file
from bleepstore.terminal import DONE, FOUND, CommandFailed, Line, print_outcome

from bleepstore_backup.blobs import remove_unused_blobs, started
from bleepstore_backup.folder import (
    DATABASE,
    OBJECTS,
    id_of_objects,
    key_reminders,
    places_of,
    summary,
)
from bleepstore_backup.opaque_backend import check_blob_names
from bleepstore_backup.restores.restore import NEEDS_CONFIGURATION, OF_LOCAL_STORE, NewStore
from bleepstore_backup.restores.restored_damage import RestoredDamage
from bleepstore_backup.restores.trial import FREE_PORTS
from bleepstore_backup.restores.unused_files import UnusedFiles, unused_files
from bleepstore_backup.saved_keys import check_restored_keys, keys_of_backup
from bleepstore_backup.targets.files import TargetFiles
from bleepstore_backup.targets.opening import key_file_of
from bleepstore_backup.targets.point_selection import describe_point
from bleepstore_backup.targets.points import Point
from bleepstore_backup.targets.restores.downloading import (
    PointBlobs,
    PointCopy,
    download_database,
    opened_backup,
)
from bleepstore_backup.targets.restores.restored_keys import KeyFiles
from bleepstore_backup.targets.restores.saved_databases import databases_at_target
from bleepstore_backup.targets.target_detection import UNDELETE

OWN_FILES = "own-files"
"""This mark in the work folder means: the first disk was empty, so only restores wrote its files."""
TAKE_OVER = "If the original store is no longer running, let this one continue its backups:"
NOT_SAVED = (
    "The configuration is not in the backup, and neither are the credentials of the root account and other "
    "configured accounts: provide them to the server again, for example with --config FILE. Without its "
    "configuration, the server uses the public default credentials and makes no scheduled backups."
)


async def restore_from_url(options: Namespace) -> int:
    """Restore, print, and return the exit code. Raises CommandFailed, and the errors of ``failures``."""
    database, _ = places_of(options.settings)
    check_apart(options.backup, database.parent)
    NewStore.of(options, serves_folder=False).check_free()
    async with opened_backup(options, options.backup) as (files, point):
        serves_folder = restores_record(files.url, point.folder_record, options.settings, database)
        return await Restore(options, files, point, NewStore.of(options, serves_folder=serves_folder)).run()


class Restore:
    def __init__(self, options: Namespace, files: TargetFiles, point: Point, new: NewStore) -> None:
        self._options = options
        self._files = files
        self._point = point
        new = replace(new, is_of_cluster=point.is_of_cluster)
        self._new = replace(new, objects=None) if point.serves_bucket and new.may_be_gateway else new
        self._blobs = PointBlobs(files, point)
        self._keys = KeyFiles(point, new.directory, new.settings)
        self._changes = ""
        self._damage = RestoredDamage()

    async def run(self) -> int:
        new = self._new
        point = self._point
        self._check_fits()
        if not self._options.json:
            Line().say(f"{self._files.url}: restoring {describe_point(point)}")
        async with new.locked(point.store):
            saved = await self._download_database()
            await self._check_intact(saved)
            if new.is_opaque:
                await asyncio.to_thread(check_blob_names, saved)
            rules = await new.rule_lines(saved)
            exclusions = new.exclusion_lines()
            remove_store(new.database, new.objects)
            if new.serves_folder:
                write_record(new.directory, point.folder_record)
            if new.objects is not None:
                await self._download_blobs(saved, new.objects)
            self._keys.write()
            data_keys = await check_restored_keys(new.work_folder, self._keys.settings, self._blobs)
            has_root_key = self._keys.has_root_keys(await keys_of_backup(new.work_folder))
            reminders = await asyncio.to_thread(key_reminders, saved, has_root_key=has_root_key)
            advice = await asyncio.to_thread(new.put_database, saved, _move, point.run)
        open_store = partial(self._options.open_store, settings=self._keys.settings)
        key_file = str(key_file_of(self._options).absolute())  # the server may get another configuration
        await self._damage.record(open_store, [self._files.url, "--key-file", key_file])
        is_intact = not (self._damage.blobs or data_keys.faulty)
        warnings = [*map(new.complete, data_keys.lines), *reminders]
        await self._print(warnings, [*rules, *advice, *exclusions], is_intact=is_intact)
        return DONE if is_intact else FOUND

    def _check_fits(self) -> None:
        new = self._new
        url = self._files.url
        if new.objects is None and not self._point.metadata_only:
            raise CommandFailed(f"{url}: {OF_LOCAL_STORE}")
        if new.objects is not None and self._point.metadata_only:
            raise CommandFailed(f"{url}: contains only metadata. {NEEDS_CONFIGURATION}")
        owner = "" if new.objects is None or is_present(new.database) else id_of_objects(new.objects)
        if owner not in ("", self._point.store):
            raise CommandFailed(
                f"{new.objects}: contains another store's files: restore into a new directory"
            )

    async def _download_database(self) -> Path:
        folder = self._new.work_folder
        make_folder(folder)
        for path in folder.glob(f"{DATABASE}-*"):
            path.unlink()
        try:
            return await download_database(self._files, self._point, folder)
        except CommandFailed:
            with contextlib.suppress(OSError):
                remove_empty_folder(folder)
            raise

    async def _check_intact(self, saved: Path) -> None:
        """Refuse a database with damaged rows, which releases up to 0.5 could save: they had no checksums.

        It stays in the work folder for a salvage.
        """
        if (finding := await asyncio.to_thread(first_damage, saved)) is None:
            return
        url = self._files.url
        number = self._point.number
        remedy = "choose another backup with --number"
        if self._new.objects is not None:
            async with started(saved.parent / OBJECTS, self._point.store):
                pass  # a salvage needs this folder, and downloads the files that it lacks
            key_file = key_file_of(self._options).absolute()
            words = (saved.parent, "NEW", "--backup", url, "--number", number, "--key-file", key_file)
            remedy += f", or run `bleepstore salvage {shlex.join(map(str, words))}`"
        raise CommandFailed(f"{url}: the database of backup {number} is damaged ({finding}): {remedy}")

    async def _download_blobs(self, saved: Path, objects: Path) -> None:
        is_continued = await asyncio.to_thread(
            _has_only_own_files, objects, self._new.work_folder / OWN_FILES
        )
        async with self._new.started(self._point.store) as target:
            if is_continued:  # the interrupted restore may have had another point
                await remove_unused_blobs(saved, await asyncio.to_thread(objects.resolve))
            copy = PointCopy(saved, self._blobs, target, self._options)
            await copy.run()
        self._changes = copy.changes
        self._damage = await RestoredDamage.of(copy, databases_at_target(self._files, self._new))

    async def _print(self, warnings: Sequence[str], advice: Sequence[str], *, is_intact: bool) -> None:
        new = self._new
        point = self._point
        keys = self._keys
        contents = await asyncio.to_thread(summary, new.database)
        unused = UnusedFiles() if new.objects is None else await unused_files(new.database, new.objects)
        needed = {name: path for name, path in point.needed_files.items() if name != "backup.key_file"}
        start = self._start_command()
        take_over = self._command("backup", "--take-over")
        print_outcome(
            {"directory": str(new.directory), **contents.document(), "intact": is_intact}
            | {"unused_files": unused.files, "url": self._files.url, "number": point.number}
            | {"time": point.time, "damaged": [*map(describe_holder, self._damage.holders)]}
            | {"key_files": {name: str(path) for name, path in keys.paths.items()}}
            | {"start_command": start}
            | ({"trial": True} if new.is_trial else {"take_over_command": take_over}),
            f"{new.directory}: {contents} from {describe_point(point)}{self._changes}",
            *new.unverified_lines(verify=self._options.verify),
            *self._damage_lines(),
            *map(new.complete, unused.lines()),
            *keys.lines,
            *warnings,
            NOT_SAVED,
            *files_to_bring_back(needed, new.database, new.directory, keys.settings),
            *advice,
            *await asyncio.to_thread(new.access_lines, new.database),
            *new.backend_lines(),
            *self._next_steps(take_over, start),
            as_json=self._options.json,
        )

    def _next_steps(self, take_over: str, start: str) -> Iterator[str]:
        if self._new.serves_folder:
            yield files_line(self._new.directory, self._new.settings)
        yield from self._new.location_lines
        yield from self._new.cluster_lines()
        if self._new.is_node:  # only a running node can make a backup
            yield "Start this node, and the others with empty data directories:"
            yield f"  {start}"
            yield TAKE_OVER
            yield f"  {take_over}"
            return
        # The server backs up when it starts, and that fails until it has taken over the target.
        if not self._new.is_trial:
            yield TAKE_OVER
            yield f"  {take_over}"
        yield "Start the server:"
        yield f"  {start}"

    def _damage_lines(self) -> Iterator[str]:
        damage = self._damage
        point = self._point
        yield from damage.lines(f"backup {point.number}", self._command("restore", "--missing"))
        if {holder.blob for holder in damage.holders} - {*point.damaged}:
            yield f"{UNDELETE}."

    def _start_command(self) -> str:
        new = self._new
        text = start_line(new.directory, new.settings) if new.serves_folder else new.serve_command()
        return self._keys.variables + new.for_node(text).split("`")[1] + FREE_PORTS * new.is_trial

    def _command(self, name: str, option: str) -> str:
        """A command line for the new store and the target."""
        words = [name, self._files.url, option]
        return self._keys.variables + self._new.for_node(f"`bleepstore {shlex.join(words)}`")[1:-1]


def _has_only_own_files(objects: Path, mark: Path) -> bool:
    """Whether an interrupted restore began with an empty folder. If it is empty now, write the mark."""
    if id_of_objects(objects) or has_blobs(objects):
        return is_present(mark)
    mark.touch()
    return False


def _move(source: Path, target: Path) -> None:
    with source.open("r+b") as file:
        sync_file(file.fileno())
    file_calls.replace(source, target)
