"""Creates a store from a backup, for ``bleepstore restore``.

:func:`restore` reads a backup in a plain folder. :class:`NewStore` has the steps that it shares with a
restore from a URL. A backup has a database and *blobs*, the files with the data of objects. Without the local
backend, it has only the database. A *trial* is a test restore, whose store changes nothing outside.

The blobs are copied first, and the database gets its name last. So a server refuses to start after an
interrupted restore, and the same command continues it. The data of the backup is never changed.

A restore refuses (CommandFailed) before it removes or copies anything if

- the backup is unfinished or being updated, or its database is damaged or was tampered with,
- the backup is of another kind of store than the configuration and the options describe,
- the new store's disk is not mounted, or a further disk has the files of another store, or
- the directory has a store that is running or was used, or the log of a database that is gone.

The only store that it deletes is an *unused* one: without objects, uploads, users or jobs, and with only the
buckets of the configuration. Each blob is verified, even if the directory already has it. Damaged or missing
blobs and data keys do not stop a restore. It lists them, and ends with exit code 1.
"""

from __future__ import annotations

import asyncio
import contextlib
import shlex
from argparse import Namespace
from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import islice
from pathlib import Path

from bleepstore.backups.due_rules import due_rules
from bleepstore.backups.folder_records import start_line
from bleepstore.backups.needed_files import files_to_bring_back
from bleepstore.backups.record_texts import record_text, write_record
from bleepstore.cli.options import served_bucket_options
from bleepstore.config.data_directory import CLOUDS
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
from bleepstore.sqlite.system_files import remove_tree
from bleepstore.sqlite.unused_store import (
    configured_buckets,
    files_with_data,
    is_unused,
    lock_path,
    remove_store,
)
from bleepstore.storage.disk_files import file_calls, is_present, make_folder, sync_folder
from bleepstore.terminal import DONE, FOUND, CommandFailed, print_outcome

from bleepstore_backup.blobs import BlobCopy, RestoringCopy, started
from bleepstore_backup.folder import (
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
from bleepstore_backup.kept_states import kept_states, states_line
from bleepstore_backup.local_backend import DISK_LIST, LocalBackend
from bleepstore_backup.notes import read_notes
from bleepstore_backup.opaque_backend import (
    LOST_OBJECTS,
    NO_TRASH,
    SHARED_BLOBS,
    STOP_ORIGINAL,
    check_blob_names,
    check_read_only,
    has_opaque_backend,
)
from bleepstore_backup.restores.copy_to_disks import SpreadingCopy
from bleepstore_backup.restores.missing_inline import databases_in_folder
from bleepstore_backup.restores.restored_damage import RestoredDamage
from bleepstore_backup.restores.restored_disks import attach_disks, check_disks
from bleepstore_backup.restores.restored_rules import acting_rules
from bleepstore_backup.restores.trial import FREE_PORTS, TRIAL, begin_trial, is_trial_restore
from bleepstore_backup.restores.unused_files import UnusedFiles, unused_files
from bleepstore_backup.saved_keys import check_restored_keys
from bleepstore_backup.store_location import CLUSTER_STEPS, location_lines

RESCAN = "The server will rescan the cloud when it starts. Listings and writes get 503 until it is done."
MOVE_DATA = "If the backend {backend} keeps its data in the old data directory, {verb} it to {directory}."
SESSIONS_ENDED = "All sessions have ended: clients must request new temporary credentials."
OF_LOCAL_STORE = "is the backup of a local store: restore it with storage.backend: local"
NEEDS_CONFIGURATION = "If its store uses a cloud or a plugin's backend, pass its configuration with --config"
NOT_VERIFIED = "--verify checked no objects, because this backup contains only metadata."
UNKNOWN_EXCLUSIONS = (
    "warning: the new store does not know which names were excluded after this backup. Add an --exclude "
    "for each when you first start it. Otherwise those files are served, and lifecycle rules can delete "
    "them."
)
SHOWN = 20
"""Maximum number of users in the output."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NewStore:
    """The store that a restore creates, and the steps that are the same for a folder and for a URL."""

    database: Path
    objects: Path | None
    """The folder for the blobs. ``None`` if the backup has only metadata."""
    settings: Settings
    disks: Sequence[Path]
    """The further disks that ``--disk`` names."""
    complete: Callable[[str], str]
    """Adds the data directory or configuration to the commands that a text has in backticks."""
    serves_folder: bool
    is_trial: bool
    is_opaque: bool = False
    """Whether its blobs are in an opaque backend of a third party, where the original store has them too."""
    was_served: bool = False
    """Whether a server has used the directory, as in a restore that replaces a lost database."""
    location_lines: Sequence[str] = ()
    """What to change so that the usual start of the server finds this store."""
    is_of_cluster: bool = False
    """Whether the backup is that of a cluster."""

    @classmethod
    def of(cls, options: Namespace, *, serves_folder: bool) -> NewStore:
        """Describe the new store. Raises CommandFailed if the options do not fit this kind of store."""
        database, objects = places_of(options.settings)
        if serves_folder:
            _refuse_on_windows("served folders")
            objects = None
        if options.disk:
            _refuse_on_windows("stores with several disks")

        if objects is None and (options.missing or options.disk):
            raise CommandFailed(
                "--missing and --disk need the backup of a local store. This store's backups contain only "
                "metadata"
            )
        if serves_folder and is_present(database.parent / OBJECTS):
            raise CommandFailed(f"{database.parent}: holds a local store: restore into a new directory")

        is_opaque = not serves_folder and has_opaque_backend(options)
        is_trial = not options.missing and is_trial_restore(
            database, objects, requested=options.trial, is_opaque=is_opaque
        )
        if is_trial and is_opaque:
            check_read_only(options)
        # Without a DIR, the configuration has chosen the place. A trial runs next to its original.
        has_moved = options.directory is not None and not (is_trial or options.missing)
        return cls(
            database=database,
            objects=objects,
            settings=options.settings,
            disks=options.disk,
            complete=options.complete,
            serves_folder=serves_folder,
            is_trial=is_trial,
            is_opaque=is_opaque,
            was_served=is_present(database.parent / "status"),
            location_lines=location_lines(options.config, database.parent) if has_moved else (),
        )

    @property
    def directory(self) -> Path:
        return self.database.parent

    @property
    def is_node(self) -> bool:
        """Whether it becomes the first node of a cluster."""
        return self.settings.metadata.engine != "sqlite" or self._lacks_node_configuration

    @property
    def _lacks_node_configuration(self) -> bool:
        """A cluster with local storage is restored without a configuration, but does not start without it."""
        is_configured = self.settings.server.configuration_file or "metadata.engine" in self.settings.sources
        return self.is_of_cluster and not (is_configured or self.is_trial)

    def for_node(self, text: str) -> str:
        """Complete a text that ends with a command in backticks, which a node runs with its configuration."""
        text = self.complete(text)
        return f"{text.removesuffix('`')} --config FILE`" if self._lacks_node_configuration else text

    def cluster_lines(self) -> list[str]:
        """The steps before the start of a restored node."""
        if not self.is_node:
            return []
        line = (
            f"First stop all nodes. With PostgreSQL as the log, also use a new database: see {CLUSTER_STEPS}."
        )
        if self._lacks_node_configuration:
            return [line, "FILE is this node's configuration. Without it, the store runs as a single server."]
        return [line]

    @property
    def may_be_gateway(self) -> bool:
        """Whether it is local only by default. The backup of a served cloud bucket needs no configuration."""
        if self.objects is None or self.disks or is_present(self.objects):
            return False
        return "storage.backend" not in self.settings.sources

    @property
    def work_folder(self) -> Path:
        """The folder in which a restore from a URL rebuilds the database."""
        return self.database.with_name(f"{self.database.name}.restoring")

    def check_free(self) -> None:
        """Refuse the directory if a restore could destroy data in it, or if its disk is not mounted.

        Raises CommandFailed.
        """
        database = self.database
        if is_present(database):
            if not is_unused(database, self.objects, configured_buckets(self.settings)):
                other_way = "recover only its lost files with --missing"
                if self.objects is None:
                    other_way = f"stop its server and move {database}* away first"
                raise CommandFailed(
                    f"{database}: a store already exists: restore into a new directory, or {other_way}"
                )
            return

        unmounted = why_no_new_store(database.parent, self.objects)
        if unmounted:
            raise CommandFailed(unmounted)

        # SQLite would apply a leftover log to the restored database.
        leftovers = files_with_data(database)
        if leftovers:
            raise CommandFailed(
                f"{leftovers[0]}: is left over from a database that no longer exists: move {database}-* "
                "away first"
            )

    @contextlib.asynccontextmanager
    async def locked(self, store: str) -> AsyncIterator[None]:
        """Create the directory, and keep servers out of it. ``store`` is the store id in the backup."""
        if self.objects is not None:
            check_disks(self.objects, store, self.disks)
        make_folder(self.directory)
        with await directory_locks.admit(lock_path(self.database), directory_locks.new_token()):
            # A server may have used the directory since the caller checked it. Now none can.
            self.check_free()
            if self.is_trial:
                # The mark is written before any data, so that a trial never looks like a real store.
                begin_trial(self.database)
            yield
            lock_path(self.database).unlink()

    @contextlib.asynccontextmanager
    async def started(self, store: str) -> AsyncIterator[LocalBackend]:
        """Run the backend of the new store, with all its disks."""
        assert self.objects is not None
        if self.disks or is_present(self.objects / DISK_LIST):
            # The first start writes the store id, which the marks of the further disks need.
            async with started(self.objects, store):
                await asyncio.to_thread(attach_disks, self.objects, self.disks)
        async with started(self.objects, store) as target:
            yield target

    def put_database(
        self, backup: Path, bring: Callable[[Path, Path], object] = copy_file, backup_run: str = ""
    ) -> list[str]:
        """Install the backup's database, which completes the store. Returns lines for the operator.

        ``bring`` copies or moves the file. ``backup_run`` identifies a backup at a URL.
        """
        temporary = self.database.with_name(f"restored-{self.database.name}")
        # SQLite would apply the journal of an interrupted restore to the new copy.
        for path in temporary.parent.glob(f"{temporary.name}*"):
            path.unlink()
        bring(backup, temporary)

        # The copy is checked again, because other people may have changed the backup since the first check.
        foreign_schema = check_schema(temporary)
        if self.is_opaque:
            check_blob_names(temporary)
        # A served folder is scanned anyway, and a served bucket asks its cloud for each request.
        is_served = self.serves_folder or bool(served_bucket_options(temporary))
        needs_rescan = self.objects is None and not (is_served or self.is_opaque)
        with contextlib.closing(connect(temporary, read_only=False)) as connection:
            dropped = drop_objects(connection, foreign_schema)
            # Jobs are suspended and sessions ended before the rename, so that no server can resume them.
            precautions = after_restore(
                connection, as_trial=self.is_trial, backup_run=backup_run, needs_rescan=needs_rescan
            )

        # These two records are about the directory's previous database. Other problems stay: losses until
        # they are acknowledged, and damaged objects because their files are reused.
        Problems(self.directory).resolve(DAMAGED_METADATA)
        (self.directory / TESTED_KEYS).unlink(missing_ok=True)
        if is_present(self.work_folder):
            remove_tree(self.work_folder)

        # The rename is last, because a repeated restore refuses the finished store, and could not clean up.
        file_calls.replace(temporary, self.database)
        sync_folder(self.directory)

        lines = [f"The new store omits {item}, which this release does not create." for item in dropped]
        lines += precautions.lines()
        return [self.complete(line) for line in lines]

    async def rule_lines(self, database: Path) -> Sequence[str]:
        """Lines about what the restored store will delete and replicate, or that it is a trial."""
        if self.is_trial:
            return (TRIAL,)

        # A store without blobs shares its objects with the original, so its rules delete the real ones.
        shared_place = None
        if self.is_opaque:
            shared_place = "storage backend"
        elif self.objects is None:
            shared_place = "served folder" if self.serves_folder else "cloud"

        lines = list(await acting_rules(database, shared_place))
        lines += await due_rules(database, self.settings.lifecycle)
        return [self.complete(line) for line in lines]

    def exclusion_lines(self) -> list[str]:
        """A warning if the names that a served folder excludes may be out of date. Raises OSError.

        The directory's own record of the folder has the current names, if it exists. So call this before the
        backup's record is restored.
        """
        if self.serves_folder and record_text(self.directory).strip() in ("", "{}"):
            return [UNKNOWN_EXCLUSIONS]
        return []

    def access_lines(self, database: Path) -> list[str]:
        """Lines about the sessions that have ended, and the users and keys that are valid again."""
        if self.is_trial:
            # A trial has no clients to keep out, and the printed commands could reach its original.
            return []
        lines = [self.complete(line) for line in access_lines(database)]
        if self.is_node and active_keys(database):
            lines.append(
                "In a cluster, start all nodes that way, because the first one waits for the others."
            )
        return lines

    def unverified_lines(self, *, verify: bool) -> list[str]:
        """A note if ``--verify`` had no objects to check."""
        if verify and self.objects is None:
            return [NOT_VERIFIED]
        return []

    def serve_command(self) -> str:
        """The command in backticks that starts a restored store, unless it serves a folder."""
        return f"`bleepstore serve DIR {served_bucket_options(self.database)}`"

    def start_lines(self) -> list[str]:
        """The command that starts the store."""
        if self.serves_folder:
            line = self.complete(start_line(self.directory, self.settings))
        elif served_bucket_options(self.database):
            first_step = "Start" if self.is_trial else "Stop the original server, then start"
            line = self.complete(
                f"The backup has no objects. {first_step} this store: {self.serve_command()}"
            )
        elif self.is_node:
            line = self.for_node(
                f"Start this node, and the others with empty directories: {self.serve_command()}"
            )
        else:
            line = self.complete(f"Start the server: {self.serve_command()}")

        port_options = FREE_PORTS if self.is_trial else ""
        return [f"{line.removesuffix('`')}{port_options}`"]

    def backend_lines(self) -> list[str]:
        """What to do about the changes that the original has made in its backend since the backup."""
        if self.objects is not None or self.serves_folder:
            return []
        if served_bucket_options(self.database):  # its server asks the cloud for each request
            return []

        backend = self.settings.storage.backend
        lines = []
        if self.is_opaque:
            lines.append(SHARED_BLOBS.format(backend=backend))
        if backend not in CLOUDS and not self.was_served:
            verb = "copy" if self.is_trial else "move"
            lines.append(MOVE_DATA.format(backend=backend, verb=verb, directory=self.directory))

        if not self.is_opaque:
            lines.append(RESCAN)
        elif self.is_trial:
            lines.append(self.complete(LOST_OBJECTS))
        else:
            lines += [STOP_ORIGINAL, f"{self.complete(LOST_OBJECTS)} {NO_TRASH}"]
        return lines


def _without_backticks(command: str) -> str:
    return command[1:-1]


def _refuse_on_windows(feature: str) -> None:
    refusal = system.not_on_windows(feature)
    if refusal:
        raise CommandFailed(refusal)


def _check_backup(folder: Path, new: NewStore) -> None:
    """Refuse a backup that is damaged, unsafe or of the wrong kind. Raises CommandFailed, MetadataFailed."""
    backup = folder / DATABASE
    check_schema(backup)
    finding = first_damage(backup)
    if finding is not None:
        remedy = "restore another backup"
        if new.objects is not None:
            remedy += f", or run `bleepstore salvage {shlex.quote(str(folder))} NEW`"
        raise CommandFailed(f"{backup}: is damaged ({finding}): {remedy}")

    has_blobs = is_present(folder / OBJECTS)
    if new.objects is None:
        if has_blobs:
            raise CommandFailed(f"{folder}: {OF_LOCAL_STORE}")
        if new.is_opaque:
            check_blob_names(backup)
        return

    if not has_blobs:
        raise CommandFailed(f"{folder}: has no {OBJECTS}/. {NEEDS_CONFIGURATION}")
    check_names(backup)  # the name of a blob must not lead out of the store


async def restore(options: Namespace, folder: Path, new: NewStore) -> int:
    """Create a store from the backup in ``folder``, print the result, and return the exit code.

    Raises CommandFailed, OSError, sqlite3.Error, MetadataFailed, MetadataUnavailable, BackendFailed,
    StoreMismatch.
    """
    backup = folder / DATABASE
    check_backup_files(folder, to_restore=True)
    if not is_present(backup):
        raise CommandFailed(f"{folder}: holds no finished backup (bleepstore restore DIR BACKUP)")
    if new.may_be_gateway and not is_present(folder / OBJECTS) and served_bucket_options(backup):
        new = replace(new, objects=None)
    objects = new.objects
    new.check_free()

    # The lock keeps a backup run from deleting blobs during the restore. A database that was copied with
    # SQLite's VACUUM INTO has no marker to lock.
    is_plain_copy = objects is None and not is_present(folder / BACKUP_MARKER)
    backup_lock = contextlib.nullcontext() if is_plain_copy else locked(folder, shared=True)
    with backup_lock:
        await asyncio.to_thread(_check_backup, folder, new)
        notes = read_notes(folder)
        new = replace(new, is_of_cluster=notes.is_of_cluster)
        rule_lines = await new.rule_lines(backup)
        exclusion_lines = new.exclusion_lines()

        damage = RestoredDamage()
        changes = ""
        async with new.locked(store_id(backup)):
            remove_store(new.database, objects)  # locked() has checked that it is unused
            served_folder_record = record_text(folder)
            if served_folder_record:
                write_record(new.directory, served_folder_record)
            if objects is not None:
                damage, changes = await _copy_files(folder, new, verify=options.verify, as_json=options.json)
            # The database is last. With it, a server would start even though blobs are still missing.
            database_lines = await asyncio.to_thread(new.put_database, backup)

        # The store is complete. The remaining steps record its damage, and report.
        place = str(await asyncio.to_thread(folder.absolute))
        await damage.record(options.open_store, [place])
        contents = await asyncio.to_thread(summary, backup)
        keys = await check_restored_keys(folder, new.settings)
        states = kept_states(folder)
        is_intact = not keys.faulty and not damage.blobs
        unused = UnusedFiles()
        if objects is not None:
            unused = await unused_files(backup, objects)

        document = {
            "directory": str(new.directory),
            **contents.document(),
            "intact": is_intact,
            "unused_files": unused.files,
        }
        if new.is_trial:
            document["trial"] = True

        lines = new.unverified_lines(verify=options.verify)
        repair_command = new.complete(f"`bleepstore restore {shlex.quote(place)} --missing`")
        lines += damage.lines("the backup", _without_backticks(repair_command))
        lines += map(new.complete, (*keys.lines, *unused.lines()))
        if states:
            lines.append(states_line(states))

        print_outcome(
            document,
            f"{new.directory}: {contents}{changes}",
            *lines,
            *exclusion_lines,
            *new.backend_lines(),
            *await asyncio.to_thread(key_reminders, backup),
            *files_to_bring_back(notes.needed_files, backup, new.directory, new.settings),
            *rule_lines,
            *database_lines,
            *new.location_lines,
            *new.cluster_lines(),
            *new.start_lines(),
            *await asyncio.to_thread(new.access_lines, backup),
            as_json=options.json,
        )
    return DONE if is_intact else FOUND


async def _copy_files(
    folder: Path, new: NewStore, *, verify: bool, as_json: bool
) -> tuple[RestoredDamage, str]:
    """Copy the blobs into the new store. Returns the damage, and a summary of the copied files."""
    backup = folder / DATABASE
    source = LocalBackend(folder / OBJECTS)
    async with new.started(store_id(backup)) as target:
        copy: BlobCopy
        if target.disk_set() is None:
            # Files are linked or copied without a check, so all are read afterwards.
            copy = RestoringCopy(backup, source, target, verify=True, as_json=as_json)
        else:
            copy = SpreadingCopy(backup, source, target, verify=verify, as_json=as_json)
        await copy.run()

    damage = await RestoredDamage.of(copy, databases_in_folder(folder))
    return damage, copy.changes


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
    yield (
        f"To do that, first start the server with --host 127.0.0.1{FREE_PORTS}. Pass the endpoint that it "
        "prints as --endpoint to `bleepstore user remove NAME` or "
        "`bleepstore user key NAME --remove ACCESS_KEY`. Then stop the server."
    )
