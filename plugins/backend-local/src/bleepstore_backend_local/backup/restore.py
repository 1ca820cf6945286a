"""Creates a store from a backup, for ``bleepstore restore``."""

from __future__ import annotations

import asyncio
import contextlib
import shlex
from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from itertools import islice
from pathlib import Path

from bleepstore.backups.due_rules import due_rules
from bleepstore.backups.folder_records import copy_record, start_line
from bleepstore.backups.needed_files import files_to_bring_back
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
from bleepstore.storage.disk_files import is_present, make_folder, sync_folder
from bleepstore.terminal import DONE, FOUND, CommandFailed, print_outcome

from bleepstore_backend_local.backend import LocalBackend
from bleepstore_backend_local.backup.blobs import BlobCopy, started
from bleepstore_backend_local.backup.folder import (
    DATABASE,
    OBJECTS,
    check_names,
    copy_file,
    key_reminders,
    locked,
    store_id,
    summary,
)
from bleepstore_backend_local.backup.kept_states import kept_states, states_line
from bleepstore_backend_local.backup.notes import read_notes
from bleepstore_backend_local.backup.restored_disks import attach_disks, check_disks
from bleepstore_backend_local.backup.saved_keys import check_restored_keys
from bleepstore_backend_local.backup.spreading import SpreadingCopy
from bleepstore_backend_local.backup.unused_files import UnusedFiles, unused_files
from bleepstore_backend_local.blobs.root_files import DISK_LIST

RESCAN = "Before you start the gateway, update it from the cloud: "
SESSIONS_ENDED = "All sessions have ended: clients must request new temporary credentials."
SHOWN = 20
"""Maximum number of users in the output."""


def _check_free(database: Path, objects: Path | None, settings: Settings) -> None:
    """Raises CommandFailed if there is a store that was used, or a file with data of one."""
    if is_present(database):
        if not is_unused(database, objects, configured_buckets(settings)):
            raise CommandFailed(
                f"{database}: there is a store already: restore into a new directory, or bring back only its "
                "lost files with --missing"
            )
    elif why := why_no_new_store(database.parent, objects):
        raise CommandFailed(why)
    elif left := files_with_data(database):  # SQLite would apply a log to the restored database
        raise CommandFailed(f"{left[0]}: is of a database that is gone: move {database}-* away first")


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
        raise CommandFailed(
            f"{folder}: is not the backup of a gateway: restore it with storage.backend: local"
        )
    if not for_gateway and not is_present(folder / OBJECTS):
        raise CommandFailed(
            f"{folder}: has no {OBJECTS}/. For a gateway, give its configuration with --config"
        )
    if not for_gateway:
        check_names(backup)


async def restore(
    folder: Path,
    database: Path,
    objects: Path | None,
    settings: Settings,
    *,
    disks: Sequence[Path] = (),
    verify: bool = False,
    as_json: bool = False,
    complete: Callable[[str], str] = str,
    serves_folder: bool = False,
) -> int:
    """Create a store from a backup. Returns the exit code. ``objects``: ``None`` for a gateway.

    The database is written last. So a server refuses to start after an interrupted restore, and the same
    command continues it. Raises CommandFailed, OSError, sqlite3.Error, MetadataFailed, MetadataUnavailable,
    BackendFailed, StoreMismatch.
    """
    backup, code, changes = folder / DATABASE, DONE, ""
    check_backup_files(folder)
    if not is_present(backup):
        raise CommandFailed(f"{folder}: holds no finished backup (bleepstore restore DIR BACKUP)")
    _check_free(database, objects, settings)
    is_plain_copy = objects is None and not is_present(folder / BACKUP_MARKER)  # from SQLite's VACUUM INTO
    with contextlib.nullcontext() if is_plain_copy else locked(folder, shared=True):
        await asyncio.to_thread(_check_backup, folder, for_gateway=objects is None)
        notes, rules = read_notes(folder), await due_rules(backup, settings.lifecycle)
        if objects is not None:
            check_disks(objects, store_id(backup), disks)
        make_folder(database.parent)
        with await directory_locks.admit(lock_path(database), directory_locks.new_token()):
            _check_free(database, objects, settings)
            remove_store(database, objects)
            copy_record(folder, database.parent)
            if objects is not None:
                code, changes = await _copy_files(folder, objects, disks, verify=verify, as_json=as_json)
            advice = await asyncio.to_thread(_put_database, backup, database)
            lock_path(database).unlink()
        contents = await asyncio.to_thread(summary, backup)
        keys, states = await check_restored_keys(folder, settings.encryption), kept_states(folder)
        code = FOUND if keys.faulty else code
        unused = UnusedFiles() if objects is None else await unused_files(backup, objects)
        facts = {**contents._asdict(), "intact": code == DONE, "unused_files": unused.files}
        print_outcome(
            {"directory": str(database.parent), **facts},
            f"{database.parent}: {contents}{changes}",
            *map(complete, (*keys.lines, *unused.lines())),
            *([states_line(states)] if states else ()),
            *([complete(start_line(database.parent, settings))] if serves_folder else ()),
            *([RESCAN + complete("`bleepstore rescan --fix`")[1:-1]] * (not objects and not serves_folder)),
            *await asyncio.to_thread(key_reminders, backup),
            *files_to_bring_back(notes.needed_files, backup, database.parent, settings),
            *map(complete, advice),
            *rules,
            SESSIONS_ENDED,
            *_restored_keys(await asyncio.to_thread(active_keys, backup)),
            as_json=as_json,
        )
    return code


async def _copy_files(
    folder: Path, objects: Path, disks: Sequence[Path], *, verify: bool, as_json: bool
) -> tuple[int, str]:
    """Returns the exit code, and a summary of the copied files."""
    backup, source, notes = folder / DATABASE, LocalBackend(folder / OBJECTS), read_notes(folder)
    verify |= notes.has_more_damage
    async with _started_with_disks(objects, store_id(backup), disks) as target:
        copy = (BlobCopy if target.disk_set() is None else SpreadingCopy)(
            backup, source, target, verify=verify, suspects=notes.damaged_blobs, as_json=as_json
        )
        return await copy.run(), copy.changes


@contextlib.asynccontextmanager
async def _started_with_disks(
    objects: Path, store: str, disks: Sequence[Path]
) -> AsyncIterator[LocalBackend]:
    if disks or is_present(objects / DISK_LIST):
        async with started(objects, store):
            await asyncio.to_thread(attach_disks, objects, disks)
    async with started(objects, store) as target:
        yield target


def _put_database(backup: Path, database: Path) -> list[str]:
    """Copy the database, make it safe to run, and give it its name. Returns lines for the operator."""
    new = database.with_name(f"restored-{database.name}")
    for path in new.parent.glob(f"{new.name}*"):  # SQLite would apply the journal of an interrupted run
        path.unlink()
    copy_file(backup, new)
    foreign = check_schema(new)  # again, because other people may be able to change the backup
    with contextlib.closing(connect(new, read_only=False)) as connection:
        dropped = drop_objects(connection, foreign)
        precautions = after_restore(connection)
    # Other records stay: losses until they are acknowledged, and damaged objects because files are reused.
    Problems(database.parent).resolve(DAMAGED_METADATA)
    (database.parent / TESTED_KEYS).unlink(missing_ok=True)
    new.replace(database)
    sync_folder(database.parent)
    lines = [f"The new store leaves out {item}, which this release does not create." for item in dropped]
    return [*lines, *precautions.lines()]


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
    yield "To remove one: bleepstore user remove NAME, or bleepstore user key NAME --remove ACCESS_KEY"
