"""Creates a store from a backup, for ``bleepstore restore``."""

from __future__ import annotations

import asyncio
import contextlib
import shlex
import shutil
from argparse import Namespace
from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import islice
from pathlib import Path

from bleepstore.backups.due_rules import due_rules
from bleepstore.backups.folder_records import start_line
from bleepstore.backups.needed_files import files_to_bring_back
from bleepstore.backups.record_texts import record_text, write_record
from bleepstore.interprocess import system
from bleepstore.problems import Problems
from bleepstore.settings import Settings
from bleepstore.sqlite import directory_locks
from bleepstore.sqlite.after_restore import after_restore
from bleepstore.sqlite.backup_files import check_backup_files
from bleepstore.sqlite.copying import first_damage
from bleepstore.sqlite.foreign_schema import check_schema, drop_objects
from bleepstore.sqlite.integrity import DAMAGED_METADATA
from bleepstore.sqlite.key_rows import TESTED_KEYS
from bleepstore.sqlite.mount_points import why_no_new_store
from bleepstore.sqlite.moved_database import BACKUP_MARKER
from bleepstore.sqlite.schema import connect
from bleepstore.sqlite.stored_keys import active_keys
from bleepstore.sqlite.unused_store import (
    configured_buckets,
    files_with_data,
    is_unused,
    lock_path,
    remove_store,
)
from bleepstore.storage.disk_files import file_calls, is_present, make_folder, sync_folder
from bleepstore.terminal import DONE, FOUND, CommandFailed, print_outcome

from bleepstore_backend_local.backend import LocalBackend
from bleepstore_backend_local.backup.blobs import RestoringCopy, started
from bleepstore_backend_local.backup.copy_to_disks import SpreadingCopy
from bleepstore_backend_local.backup.folder import (
    DATABASE,
    OBJECTS,
    check_names,
    copy_file,
    key_reminders,
    locked,
    places_of,
    store_id,
    summary,
)
from bleepstore_backend_local.backup.kept_states import kept_states, states_line
from bleepstore_backend_local.backup.missing_inline import databases_in_folder
from bleepstore_backend_local.backup.notes import read_notes
from bleepstore_backend_local.backup.restored_damage import RestoredDamage
from bleepstore_backend_local.backup.restored_disks import attach_disks, check_disks
from bleepstore_backend_local.backup.restored_rules import acting_rules
from bleepstore_backend_local.backup.saved_keys import check_restored_keys
from bleepstore_backend_local.backup.trial import FREE_PORTS, TRIAL, begin_trial, is_trial_restore
from bleepstore_backend_local.backup.unused_files import UnusedFiles, unused_files
from bleepstore_backend_local.blobs.root_files import DISK_LIST

RESCAN = "Before you start the gateway, update it from the cloud: "
SESSIONS_ENDED = "All sessions have ended: clients must request new temporary credentials."
NOT_OF_GATEWAY = "is not the backup of a gateway: restore it with storage.backend: local"
NOT_VERIFIED = "--verify has checked no objects, because this backup has only metadata."
NOT_READ = "Without --verify, the content of the files was not checked. To check it: `bleepstore scrub`"
UNKNOWN_EXCLUSIONS = (
    "warning: the new store does not know the names that were excluded after this backup. Add an --exclude "
    "for each at its first start, or those files are served, and lifecycle rules can delete them."
)
SHOWN = 20
"""Maximum number of users in the output."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NewStore:
    """The store that a restore creates, and the steps that are the same for a folder and for a URL."""

    database: Path
    objects: Path | None
    """``None`` if the backup has only metadata."""
    settings: Settings
    disks: Sequence[Path]
    complete: Callable[[str], str]
    serves_folder: bool
    is_trial: bool

    @classmethod
    def of(cls, options: Namespace, *, serves_folder: bool) -> NewStore:
        """Raises CommandFailed if the options do not fit this kind of store."""
        database, objects = places_of(options.settings)
        for is_asked, part in (
            (serves_folder, "served folders"),
            (options.disk, "stores with several disks"),
        ):
            if is_asked and (refusal := system.not_on_windows(part)):
                raise CommandFailed(refusal)
        objects = None if serves_folder else objects
        if objects is None and (options.missing or options.disk):
            is_folder = serves_folder or options.settings.storage.backend == "files"
            reason = "This backup has only metadata" if is_folder else "A gateway has no files"
            raise CommandFailed(f"--missing and --disk need the backup of a local store. {reason}")
        if serves_folder and is_present(database.parent / OBJECTS):
            raise CommandFailed(f"{database.parent}: holds a local store: restore into a new directory")
        return cls(
            database=database,
            objects=objects,
            settings=options.settings,
            disks=options.disk,
            complete=options.complete,
            serves_folder=serves_folder,
            is_trial=not options.missing and is_trial_restore(database, objects, asked=options.trial),
        )

    @property
    def directory(self) -> Path:
        return self.database.parent

    @property
    def work_folder(self) -> Path:
        """A restore from a URL rebuilds the database in it."""
        return self.database.with_name(f"{self.database.name}.restoring")

    def check_free(self) -> None:
        """Raises CommandFailed if there is a store that was used, or a file with data of one."""
        database = self.database
        if is_present(database):
            if not is_unused(database, self.objects, configured_buckets(self.settings)):
                raise CommandFailed(
                    f"{database}: there is a store already: restore into a new directory, or bring back only "
                    "its lost files with --missing"
                )
        elif why := why_no_new_store(database.parent, self.objects):
            raise CommandFailed(why)
        elif left := files_with_data(database):  # SQLite would apply a log to the restored database
            raise CommandFailed(f"{left[0]}: is of a database that is gone: move {database}-* away first")

    @contextlib.asynccontextmanager
    async def locked(self, store: str) -> AsyncIterator[None]:
        """Create the directory, and keep servers out of it. ``store``: the id of the backup."""
        if self.objects is not None:
            check_disks(self.objects, store, self.disks)
        make_folder(self.directory)
        with await directory_locks.admit(lock_path(self.database), directory_locks.new_token()):
            self.check_free()
            if self.is_trial:
                begin_trial(self.database)
            yield
            lock_path(self.database).unlink()

    @contextlib.asynccontextmanager
    async def started(self, store: str) -> AsyncIterator[LocalBackend]:
        """The backend with all its disks."""
        assert self.objects is not None
        if self.disks or is_present(self.objects / DISK_LIST):
            async with started(self.objects, store):
                await asyncio.to_thread(attach_disks, self.objects, self.disks)
        async with started(self.objects, store) as target:
            yield target

    def put_database(self, backup: Path, bring: Callable[[Path, Path], object] = copy_file) -> list[str]:
        """Bring the database, make it safe to run, and give it its name. Returns lines for the operator."""
        new = self.database.with_name(f"restored-{self.database.name}")
        for path in new.parent.glob(f"{new.name}*"):  # SQLite would apply the journal of an interrupted run
            path.unlink()
        bring(backup, new)
        foreign = check_schema(new)  # again, because other people may be able to change the backup
        with contextlib.closing(connect(new, read_only=False)) as connection:
            dropped = drop_objects(connection, foreign)
            precautions = after_restore(connection, as_trial=self.is_trial)
        # Other records stay: losses until they are acknowledged, and damaged objects because files are
        # reused.
        Problems(self.directory).resolve(DAMAGED_METADATA)
        (self.directory / TESTED_KEYS).unlink(missing_ok=True)
        if is_present(self.work_folder):
            shutil.rmtree(self.work_folder)
        file_calls.replace(new, self.database)
        sync_folder(self.directory)
        lines = [f"The new store leaves out {item}, which this release does not create." for item in dropped]
        return [*map(self.complete, (*lines, *precautions.lines()))]

    async def rule_lines(self, database: Path) -> Sequence[str]:
        """What the restored store will delete and send, or that it is a trial."""
        if self.is_trial:
            return (TRIAL,)
        shared = None if self.objects is not None else "served folder" if self.serves_folder else "cloud"
        lines = [*await acting_rules(database, shared), *await due_rules(database, self.settings.lifecycle)]
        return [*map(self.complete, lines)]

    def exclusion_lines(self) -> list[str]:
        """Call it before the record is restored. An existing record has the present names. Raises OSError."""
        if self.serves_folder and record_text(self.directory).strip() in ("", "{}"):
            return [UNKNOWN_EXCLUSIONS]
        return []

    def access_lines(self, database: Path) -> list[str]:
        """A trial has no clients to keep out, and the printed commands could reach its original."""
        return [] if self.is_trial else [*map(self.complete, access_lines(database))]

    def unverified_lines(self, *, verify: bool) -> list[str]:
        return [NOT_VERIFIED] if verify and self.objects is None else []

    def start_lines(self) -> list[str]:
        if not self.serves_folder:
            return []
        line = self.complete(start_line(self.directory, self.settings))
        return [f"{line.removesuffix('`')}{FREE_PORTS * self.is_trial}`"]

    def rescan_lines(self) -> list[str]:
        is_gateway = self.objects is None and not self.serves_folder
        return [RESCAN + self.complete("`bleepstore rescan --fix`")[1:-1]] if is_gateway else []


def _check_backup(folder: Path, *, for_gateway: bool) -> None:
    """Raises CommandFailed or MetadataFailed if the database of a backup cannot be restored."""
    backup = folder / DATABASE
    check_schema(backup)
    if (finding := first_damage(backup)) is not None:
        raise CommandFailed(
            f"{backup}: is damaged ({finding}): restore another backup, or run "
            f"`bleepstore salvage {shlex.quote(str(folder))} NEW`"
        )
    if for_gateway and is_present(folder / OBJECTS):
        raise CommandFailed(f"{folder}: {NOT_OF_GATEWAY}")
    if not for_gateway and not is_present(folder / OBJECTS):
        raise CommandFailed(
            f"{folder}: has no {OBJECTS}/. For a gateway, give its configuration with --config"
        )
    if not for_gateway:
        check_names(backup)


async def restore(options: Namespace, folder: Path, new: NewStore) -> int:
    """Create a store from a backup in a folder. Returns the exit code.

    The database is written last. So a server refuses to start after an interrupted restore, and the same
    command continues it. Raises CommandFailed, OSError, sqlite3.Error, MetadataFailed, MetadataUnavailable,
    BackendFailed, StoreMismatch.
    """
    backup = folder / DATABASE
    objects = new.objects
    settings = new.settings
    damage = RestoredDamage()
    changes = ""
    check_backup_files(folder, to_restore=True)
    if not is_present(backup):
        raise CommandFailed(f"{folder}: holds no finished backup (bleepstore restore DIR BACKUP)")
    new.check_free()
    is_plain_copy = objects is None and not is_present(folder / BACKUP_MARKER)  # from SQLite's VACUUM INTO
    with contextlib.nullcontext() if is_plain_copy else locked(folder, shared=True):
        await asyncio.to_thread(_check_backup, folder, for_gateway=objects is None)
        notes, rules = read_notes(folder), await new.rule_lines(backup)
        exclusions = new.exclusion_lines()
        async with new.locked(store_id(backup)):
            remove_store(new.database, objects)
            if record := record_text(folder):
                write_record(new.directory, record)
            if objects is not None:
                damage, changes = await _copy_files(folder, new, verify=options.verify, as_json=options.json)
            advice = await asyncio.to_thread(new.put_database, backup)
        place = str(await asyncio.to_thread(folder.absolute))
        await damage.record(options.open_store, [place])
        contents = await asyncio.to_thread(summary, backup)
        keys, states = await check_restored_keys(folder, settings.encryption), kept_states(folder)
        code = FOUND if keys.faulty or damage.blobs else DONE
        unused = UnusedFiles() if objects is None else await unused_files(backup, objects)
        facts = {**contents._asdict(), "intact": code == DONE, "unused_files": unused.files}
        facts |= {"trial": True} if new.is_trial else {}
        print_outcome(
            {"directory": str(new.directory), **facts},
            f"{new.directory}: {contents}{changes}",
            *new.unverified_lines(verify=options.verify),
            *([new.complete(NOT_READ)] if objects is not None and not options.verify else ()),
            *damage.lines(
                "the backup", new.complete(f"`bleepstore restore {shlex.quote(place)} --missing`")[1:-1]
            ),
            *map(new.complete, (*keys.lines, *unused.lines())),
            *([states_line(states)] if states else ()),
            *exclusions,
            *new.start_lines(),
            *new.rescan_lines(),
            *await asyncio.to_thread(key_reminders, backup),
            *files_to_bring_back(notes.needed_files, backup, new.directory, settings),
            *advice,
            *rules,
            *await asyncio.to_thread(new.access_lines, backup),
            as_json=options.json,
        )
    return code


async def _copy_files(
    folder: Path, new: NewStore, *, verify: bool, as_json: bool
) -> tuple[RestoredDamage, str]:
    """Returns the damage, and a summary of the copied files."""
    backup = folder / DATABASE
    source = LocalBackend(folder / OBJECTS)
    notes = read_notes(folder)
    verify |= notes.has_more_damage
    async with new.started(store_id(backup)) as target:
        copy = (RestoringCopy if target.disk_set() is None else SpreadingCopy)(
            backup, source, target, verify=verify, suspects=notes.damaged_blobs, as_json=as_json
        )
        await copy.run()
    return await RestoredDamage.of(copy, databases_in_folder(folder)), copy.changes


def access_lines(database: Path) -> list[str]:
    """What a restore changes for clients. Raises sqlite3.Error."""
    return [SESSIONS_ENDED, *_restored_keys(active_keys(database))]


def _restored_keys(users: Mapping[str, Sequence[str]]) -> Iterator[str]:
    """Lines with the restored users and keys, and the commands that remove them."""
    if not users:
        return
    yield "Restored users and active access keys, including those that were removed after the backup:"
    for name, keys in islice(users.items(), SHOWN):
        yield f"  {name}: {', '.join(keys) or 'no active key'}"
    if len(users) > SHOWN:
        yield f"  {len(users) - SHOWN:,} more: start the server and run `bleepstore user list`"
    yield (
        "Secret keys that were replaced after the backup are valid again, and so are users and keys that "
        "were removed or disabled. Repeat these changes before clients can reach the server."
    )
    yield "To remove one: `bleepstore user remove NAME`, or `bleepstore user key NAME --remove ACCESS_KEY`"
