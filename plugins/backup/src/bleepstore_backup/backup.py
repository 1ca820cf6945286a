"""``bleepstore backup``: copies a store to a folder, even while its server runs.

A backup folder has a copy of the store's database, and the *blobs* that this database names: the files with
the data of objects. Only the local backend's blobs are copied; with any other, just the database is saved.
Each run updates the same folder. For a URL, this module only checks the options and calls ``targets/``.

:func:`back_up` has the steps of a run. It copies the database under a temporary name, adds the missing blobs,
and then renames the database. Until this rename, the folder is still a valid backup of the previous run.
After it, the run deletes the backup's blobs that the new database does not name. If that would lose much, the
previous backup is first kept in a subfolder, as an *earlier state*. A run also deletes the earlier states
that have expired. It deletes no data in the store.

A run verifies the blobs that it adds, those that an interrupted run has left, and a thirtieth of the others
for each day since the last run. It replaces damaged ones from the store.

The exit code is

- 0 if the backup is complete. Only then is its time recorded as that of the last backup.
- 1 if the backup was updated, but objects or data keys are damaged or missing, or an earlier state
  could not be updated.
- 2 (CommandFailed) if the run fails or refuses. It refuses a store that is missing, is a test restore, or has
  a damaged database. It refuses a folder that is in use, holds other files or the backup of another store,
  lies among a store's files, or seems not to be mounted. It gives up if it needs blobs from a missing disk.

``specs/backups/plain-folders.md`` has all rules.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import shlex
import sqlite3
from argparse import ArgumentParser, Namespace
from collections.abc import Callable, Collection, Mapping, Sequence
from functools import partial
from pathlib import Path
from time import time_ns
from typing import NamedTuple

from bleepstore.backups import folder_records
from bleepstore.backups.found_damage import _recorded_blobs
from bleepstore.backups.needed_files import files_to_save, needed_files
from bleepstore.exchange import Services
from bleepstore.metadata import MetadataUnavailable
from bleepstore.sqlite.backup_files import check_backup_files
from bleepstore.sqlite.claims import claimed_by_command
from bleepstore.sqlite.copying import copy_database, first_damage, garbage_kept
from bleepstore.sqlite.files.folder_kinds import refuse_path_of_target
from bleepstore.sqlite.files.trial_mark import IS_TRIAL, is_trial
from bleepstore.sqlite.foreign_schema import check_schema
from bleepstore.sqlite.moved_database import BACKUP_MARKER
from bleepstore.sqlite.snapshot import SnapshotEngine, why_read_only
from bleepstore.sqlite.unused_store import lock_path
from bleepstore.storage.disk_files import file_calls, is_present, sync_folder
from bleepstore.terminal import (
    DONE,
    FOUND,
    NO_STORE,
    CommandFailed,
    add_json_option,
    counted,
    print_error,
    print_outcome,
)

from bleepstore_backup.blobs import remove_unused_blobs, started, unshare_lock, unused_blob_files
from bleepstore_backup.daily_shares import DEFAULT_SHARE, shares_since
from bleepstore_backup.folder import (
    DATABASE,
    OBJECTS,
    check_objects,
    check_outside,
    failures,
    key_reminders,
    locked,
    make_backup_folder,
    places_of,
    store_id,
    summary,
    unless_damaged,
)
from bleepstore_backup.interrupts import run_interruptibly
from bleepstore_backup.local_backend import LOCK, LocalBackend, disk_timeout, is_blob_name
from bleepstore_backup.notes import Notes, read_notes, write_notes
from bleepstore_backup.restorable_copy import damage_behind, damage_remedy, make_restorable
from bleepstore_backup.saving.copy_from_disks import GatheringCopy, Incomplete
from bleepstore_backup.saving.destination import (
    FILE_URL,
    Destination,
    only_metadata,
    place_warnings,
)
from bleepstore_backup.saving.intact_data import keep_good_data
from bleepstore_backup.saving.run_record import (
    add_destination_options,
    end_backups,
    note_time,
    record_damage,
    run_recorded,
)
from bleepstore_backup.saving.safeguards import Safeguards, add_keep_option, states_named_if_full
from bleepstore_backup.settings import ACTIONS, add_key_option, is_url
from bleepstore_backup.store_location import OtherStore


class Source(NamedTuple):
    """The store that is copied."""

    database: Path
    objects: Path | None
    """The folder with the blobs. ``None`` if the store has none."""
    is_node: bool
    """Whether the store is a node of a cluster."""
    disk_timeout: float
    node: Services | None = None
    """The services of a writable node. They update its metadata, and read blobs from other nodes."""
    is_read_only: bool = False
    """Whether nothing can be recorded in the store, for example because it is a file system snapshot."""
    directory: Path | None = None
    """The data directory, if ``database`` is a copy in another place."""
    metadata_note: str = ""
    """Tells the operator what the backup lacks, if ``objects`` is ``None``."""

    @property
    def data_directory(self) -> Path:
        return self.directory or self.database.parent


class Copied(NamedTuple):
    """The result of copying the blobs."""

    code: int
    """The exit code: ``DONE`` (0), or ``FOUND`` (1) if there is damage."""
    changes: str
    """The end of the summary line, with the numbers of new and replaced files."""
    lines: Sequence[str]
    """Further lines for the operator."""
    damaged_blobs: Sequence[str]
    only_in_backup: int = 0
    """The number of files that the store has lost, and that are intact in the backup."""
    repaired_blobs: Sequence[str] = ()


def configure(parser: ArgumentParser) -> None:
    text = (
        "a URL (s3://, gs://, az://, file://) for encrypted backups with a history; or a folder (without "
        "file://) for a single unencrypted copy, which each run updates"
    )
    parser.add_argument("destination", metavar="DEST", nargs="?", help=f"{text} (default: backup.to)")
    text = "with a folder: check all data in DEST now, instead of a thirtieth each day"
    parser.add_argument("--verify", action="store_true", help=text)
    add_keep_option(parser)
    add_destination_options(parser)
    add_key_option(parser)
    text = "with a URL: continue the backups that another copy of this store has made there"
    parser.add_argument("--take-over", action="store_true", help=text)
    add_json_option(parser)
    parser.set_defaults(arrange=_arrange)


def _arrange(options: Namespace) -> None:
    """Treat a single positional argument as DEST, unless it is a data directory."""
    if options.destination is not None or options.directory is None:
        return

    argument = options.directory
    has_database = os.path.lexists(Path(argument, DATABASE))
    is_data_directory = has_database and not os.path.lexists(Path(argument, BACKUP_MARKER))
    if not is_data_directory:
        options.directory = None
        options.destination = argument


def _configured_url(options: Namespace) -> str:
    """The setting ``backup.to``, or an empty text."""
    return getattr(options.settings.sections.get("backup"), "to", "")


def _check_options(options: Namespace) -> None:
    """Refuse a mistyped command, and options that the destination would ignore. Raises CommandFailed."""
    text: str = options.destination
    if _configured_url(options) and text in ACTIONS and not os.path.lexists(text):
        raise CommandFailed(
            f"did you mean `bleepstore backups {text}`? To back up into a new folder, write ./{text}"
        )

    if not is_url(text):
        if not options.ended:
            refuse_path_of_target(text)
        refused = {
            "--key-file: a backup in a folder is not encrypted. Use a file:// URL": options.key_file,
            "--take-over: is only for backups at a URL": options.take_over,
        }
    else:
        refused = {
            "--verify: is only for a folder. For a URL, run `bleepstore backups check URL`": options.verify,
            "--keep-days: is only for a folder. For a URL, set backup.keep": options.keep_days is not None,
            "--allow-unmounted: is only for a folder or a file:// URL": (
                options.allow_unmounted and not text.startswith(FILE_URL)
            ),
        }
    for message, is_given in refused.items():
        if is_given:
            raise CommandFailed(message)


def run(options: Namespace) -> int:
    """Back up, print, and return the exit code. Raises CommandFailed."""
    database, objects = places_of(options.settings)
    if is_trial(database):
        raise CommandFailed(f"{database.parent}: {IS_TRIAL}, which makes no backups")

    if options.destination is None:
        options.destination = _configured_url(options)
        if not options.destination and not os.path.lexists(database):
            raise CommandFailed(f"{database}: {NO_STORE}")
        if not options.destination:
            raise CommandFailed(
                "DEST is required: specify a folder or a URL, or pass a --config file that sets backup.to"
            )
    _check_options(options)

    if is_url(options.destination):
        from bleepstore_backup.targets.backup_command import back_up_to_url

        return back_up_to_url(options, database, objects)

    # The checks need the text, because a Path drops the "./" and "//" that tell a folder from an address.
    as_typed = options.destination
    options.destination = Path(as_typed)
    with failures(options.destination):
        if not is_present(database):
            raise CommandFailed(f"{database}: {NO_STORE}")
        if options.ended:  # this only records that no more backups are expected there
            return end_backups(options, as_typed, database)

        folder_records.check_outside(options.settings, options.destination)
        make_backup = partial(_back_up_or_explain, options, database, objects)
        return run_recorded(options, as_typed, database, objects, make_backup)


def _back_up_or_explain(
    options: Namespace, database: Path, objects: Path | None, destination: Destination
) -> int:
    """Make the backup. If a full disk or a damaged database stops it, add the remedy to the error."""
    folder: Path = options.destination
    with states_named_if_full(folder):
        try:
            return run_interruptibly(_open_and_back_up(options, database, objects, destination))
        except Exception as error:
            finding = damage_behind(error, database)
            if finding is None:
                raise

            backup_arguments = [str(folder)] if is_present(folder / DATABASE) else []
            remedy = damage_remedy(options.settings, backup_arguments)
            raise CommandFailed(
                f"{database}: is damaged ({finding}), so {folder} was not updated: {remedy}"
            ) from error


async def _open_and_back_up(
    options: Namespace, database: Path, objects: Path | None, destination: Destination
) -> int:
    """Open the store, back it up, and record the damage that was found. Returns the exit code."""
    is_node = options.settings.metadata.engine != "sqlite"
    async with contextlib.AsyncExitStack() as stack:
        claims = stack.enter_context(contextlib.ExitStack())
        source = Source(
            database,
            objects,
            is_node=is_node,
            disk_timeout=disk_timeout(options.settings),
            metadata_note=only_metadata(options),
        )
        read_only_reason = why_read_only(database)
        if read_only_reason is not None:
            durable = not is_node and options.settings.metadata.durability == "full"
            snapshot = SnapshotEngine(database, read_only_reason, durable=durable)
            stack.push_async_callback(snapshot.stop)
            await snapshot.attach()
            source = source._replace(database=snapshot.database, is_read_only=True, directory=database.parent)
        elif is_node:
            node = await stack.enter_async_context(options.open_store(shared=True))
            source = source._replace(node=node)
        else:
            # A backup can run next to a server only if file locks work. Otherwise a claim keeps servers out.
            claims.enter_context(claimed_by_command(lock_path(database)))
            if objects is not None:
                claims.enter_context(claimed_by_command(objects / LOCK))

        files_for = partial(needed_files, database.parent, options.settings, options.configuration_file)
        safeguards = Safeguards(options, database.parent)
        copied = await back_up(
            source,
            options.destination,
            destination,
            files_for,
            safeguards,
            verify=options.verify,
            as_json=options.json,
        )
        claims.close()
        if source.is_read_only:
            return copied.code

        if copied.only_in_backup:
            restore = f"bleepstore restore DIR {shlex.quote(str(options.destination.absolute()))} --missing"
            lost = counted(copied.only_in_backup, "file")
            print_error(
                options.complete(f"the store has lost {lost} that the backup contains: run `{restore}`")
            )
        if copied.damaged_blobs:
            await record_damage(options, source.node, copied.damaged_blobs)
        return copied.code


def _remove_unfinished(database: Path) -> None:
    """Remove an incomplete copy and its journal. SQLite would apply this journal to the next copy."""
    for path in database.parent.glob(f"{database.name}*"):
        path.unlink()


async def back_up(
    source: Source,
    folder: Path,
    destination: Destination,
    files_for: Callable[[Path], Mapping[str, str]],
    safeguards: Safeguards,
    *,
    verify: bool = False,
    as_json: bool = False,
) -> Copied:
    """Update a backup folder to the current state of the store, and print the result.

    ``files_for`` returns the files that a database needs but that are not in a backup, such as key files.
    Raises CommandFailed, OSError, sqlite3.Error, MetadataFailed, MetadataUnavailable, MetadataBusy.
    """
    store = store_id(source.database)
    if source.node is None and source.objects is not None:  # in a cluster, other nodes may have the blobs
        check_objects(source.objects, store)
    check_outside(folder)
    await asyncio.to_thread(check_backup_files, folder, with_blobs=True)
    make_backup_folder(folder)

    backup_database = folder / DATABASE
    new_database = folder / f"{DATABASE}.new"
    with locked(folder):
        _remove_unfinished(new_database)
        _check_same_store(backup_database, store)
        # Expired states are removed before the copy, so that it can use their space.
        await safeguards.remove_expired_states(source.database)

        # The server must keep the blobs of deleted objects from before the database is copied until the last
        # blob is. Otherwise it could remove a blob that the copied database still names.
        blobs_kept = contextlib.nullcontext() if source.is_read_only else garbage_kept(source.database)
        with blobs_kept as keep_only:
            began = time_ns() // 1_000_000
            if source.node is not None:
                await source.node.metadata.current()  # catch up with the cluster's log
            try:
                await asyncio.to_thread(copy_database, source.database, new_database, of_node=source.is_node)
                schema_lines = make_restorable(new_database, source.database)
                if keep_only is not None:
                    await asyncio.to_thread(keep_only, new_database)
                await safeguards.keep_state_before_loss(new_database)
            except BaseException:
                with contextlib.suppress(PermissionError):  # on Windows, while the thread has it open
                    _remove_unfinished(new_database)
                raise
            copied = await _copy_blobs(source, folder, new_database, began, verify=verify, as_json=as_json)

        # Data keys are checked after the copy, because the test of a key may read a blob of the backup.
        await safeguards.keep_intact_keys(new_database)

        # The notes are written before the rename. Otherwise a crash could leave a backup whose damaged blobs
        # pass as intact.
        files = await asyncio.to_thread(files_for, new_database)
        write_notes(
            folder, Notes(files, copied.damaged_blobs, checked_at=began, is_of_cluster=source.is_node)
        )
        folder_records.copy_record(source.data_directory, folder)

        # This rename commits the backup. It is synced before any blob is deleted, or a power failure could
        # bring back the previous database without its blobs.
        file_calls.replace(new_database, backup_database)
        sync_folder(folder)

        if source.objects is not None:
            await remove_unused_blobs(backup_database, folder / OBJECTS)
        await safeguards.update_states(copied.repaired_blobs)

    if safeguards.has_failed:
        copied = copied._replace(code=FOUND)
    if copied.code == DONE and not source.is_read_only:
        note_time(source.database, source.objects, began / 1000)

    contents = await asyncio.to_thread(summary, backup_database)
    document = {
        "directory": str(folder),
        **contents.document(),
        "intact": copied.code == DONE,
        "same_disk": destination.same_disk,
        "metadata_only": source.objects is None,
        **safeguards.facts(),
    }
    print_outcome(
        document,
        f"{folder}: {contents}{copied.changes}",
        *copied.lines,
        *safeguards.lines(),
        *place_warnings(destination),
        *schema_lines,
        *await asyncio.to_thread(key_reminders, backup_database),
        *files_to_save(files),
        as_json=as_json,
    )
    return copied


def _check_same_store(backup_database: Path, store: str) -> None:
    """Refuse to replace the backup of a store with another id than ``store``. Raises CommandFailed."""
    if not is_present(backup_database):
        return

    check_schema(backup_database)
    try:
        saved_store = store_id(backup_database)
    except (sqlite3.Error, UnicodeError, TypeError):
        if first_damage(backup_database) is None:
            raise
        # A damaged database may be replaced. The id is also in objects/, and is compared before blobs are
        # copied there.
        return
    if saved_store != store:
        raise OtherStore(f"{backup_database.parent}: holds the backup of another store")


async def _copy_blobs(
    source: Source, folder: Path, new_database: Path, now: int, *, verify: bool, as_json: bool
) -> Copied:
    """Copy the blobs of the new database that the backup lacks, and verify those that are due at ``now``."""
    if source.objects is None:
        return Copied(DONE, changes="", lines=[source.metadata_note], damaged_blobs=())

    previous_database = folder / DATABASE
    notes = read_notes(folder)
    # The backup's file may be a hard link to the store's, and then has the same damage.
    damaged_in_store = _recorded_blobs(source.data_directory)
    unshare_lock(folder / OBJECTS)
    async with started(folder / OBJECTS, store_id(new_database)) as target:
        is_update = is_present(previous_database)
        leftovers = await _leftover_blobs(folder)
        copy = GatheringCopy(
            new_database,
            LocalBackend(source.objects, disk_timeout=source.disk_timeout),
            target,
            verify=verify or notes.has_more_damage or leftovers is None,
            suspects={*notes.damaged_blobs, *damaged_in_store, *(leftovers or ())},
            due_endings=shares_since(notes.checked_at, now, DEFAULT_SHARE),
            elsewhere=None if source.node is None else source.node.storage,
            as_json=as_json,
        )
        try:
            # A node has only its share of the files, and its cluster repairs losses.
            code = await copy.run(looks_for_losses=is_update and not source.is_node)
        except BaseException as error:
            with contextlib.suppress(OSError):  # the first error is the one to report
                if isinstance(error, Incomplete):  # some blobs may be on a missing disk
                    _remove_unfinished(new_database)
                _note_damaged_copies(folder, notes, target, {*copy.faulty_blobs, *copy.failed_copies})
            raise

    lines = [f"{disk} The backup did not need it." for disk in copy.missing_disks]
    if copy.damaged and is_present(previous_database):
        is_previous_intact = await asyncio.to_thread(first_damage, previous_database) is None
        if is_previous_intact:
            lines += await keep_good_data(folder, new_database, copy.damaged)

    damaged_blobs = sorted({holder.blob for holder in copy.damaged})
    return Copied(code, copy.changes, lines, damaged_blobs, copy.only_in_backup, copy.repaired)


async def _leftover_blobs(folder: Path) -> set[str] | None:
    """The blobs that interrupted runs have added. ``None`` if no readable database tells them from others."""
    database = folder / DATABASE
    if is_present(database):
        with contextlib.suppress(MetadataUnavailable), unless_damaged():
            return {path.name async for path in unused_blob_files(database, folder / OBJECTS)}
    return None


def _note_damaged_copies(folder: Path, notes: Notes, target: LocalBackend, faulty: Collection[str]) -> None:
    """Add the damaged files of an abandoned run to the notes.

    The next run does not copy these files again, so it would otherwise treat them as intact.
    """
    copied = [name for name in faulty if is_blob_name(name) and is_present(target.path(name))]
    if copied:
        write_notes(folder, notes._replace(damaged_blobs=sorted({*notes.damaged_blobs, *copied})))
