"""Creates, lists and removes the folders ``earlier-TIME`` of a backup. Each is a complete backup.

A state with the file ``expires`` is removed after the time in that file. All other states stay. The caller
has locked the backup.
"""

from __future__ import annotations

import asyncio
import contextlib
import filecmp
import itertools
import os
import re
import shutil
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import NamedTuple

from bleepstore.backups.folder_records import copy_record
from bleepstore.metadata import MetadataFailed, MetadataUnavailable
from bleepstore.sqlite.backup_files import check_backup_files
from bleepstore.sqlite.moved_database import BACKUP_MARKER
from bleepstore.storage import ENDINGS
from bleepstore.storage.disk_files import file_calls, is_present, sync_folder, write_file
from bleepstore.terminal import counted

from bleepstore_backend_local.backup.blobs import (
    AT_ONCE,
    files_in,
    link_or_copy,
    remove_unused_blobs,
    started,
)
from bleepstore_backend_local.backup.folder import (
    DATABASE,
    OBJECTS,
    id_of_objects,
    locked,
    make_backup_folder,
    unless_damaged,
)
from bleepstore_backend_local.backup.notes import read_notes, write_notes
from bleepstore_backend_local.blobs.blob_paths import is_blob_name

EXPIRES = "expires"
UNFINISHED = "unfinished-earlier"
"""The name of a state while it is created or removed."""
_NAME = re.compile(r"earlier-\d{8}T\d{6}Z(-\d+)?")
_TIME = "%Y-%m-%dT%H:%M:%SZ"


class KeptState(NamedTuple):
    path: Path
    expires: str | None
    """A time such as ``2026-01-31T03:00:00Z``. These texts sort as their times do."""

    @property
    def is_due(self) -> bool:
        return self.expires is not None and self.expires <= datetime.now(UTC).strftime(_TIME)


def kept_states(folder: Path) -> list[KeptState]:
    """The states in a backup folder, the oldest first. Raises OSError."""
    paths = sorted(path for path in folder.iterdir() if _NAME.fullmatch(path.name) and not path.is_symlink())
    return [KeptState(path, _expiry(path)) for path in paths if is_present(path / DATABASE)]


def states_line(states: list[KeptState]) -> str:
    return f"The backup also has {counted(len(states), 'earlier state')}. The latest is {states[-1].path}."


def _expiry(state: Path) -> str | None:
    """A mark that cannot be read removes nothing."""
    with contextlib.suppress(OSError, ValueError, MetadataFailed):
        check_backup_files(state)
        text = (state / EXPIRES).read_text(encoding="ascii").strip()
        return datetime.strptime(text, _TIME).replace(tzinfo=UTC).isoformat().replace("+00:00", "Z")
    return None


async def keep_state(folder: Path, days: int | None) -> Path:
    """Keep the present state of a backup, with hard links if possible. Returns its folder.

    ``days``: ``None`` keeps it until the operator removes it. If a run has kept the same state already, the
    longer period applies. If it raises OSError, nothing was kept.
    """
    database = folder / DATABASE
    name = time.strftime("earlier-%Y%m%dT%H%M%SZ", time.gmtime(database.stat().st_mtime))
    expires = None if days is None else (datetime.now(UTC) + timedelta(days=days)).strftime(_TIME)
    for number in itertools.count(1):
        state = folder / (name if number == 1 else f"{name}-{number}")
        if not await asyncio.to_thread(os.path.lexists, state):
            await _create(folder, state, expires)
            break
        await asyncio.to_thread(check_backup_files, state)
        if is_present(state / DATABASE) and await asyncio.to_thread(_is_equal, database, state / DATABASE):
            if expires is None:
                (state / EXPIRES).unlink(missing_ok=True)
                sync_folder(state)
            elif (_expiry(state) or expires) < expires:
                _mark(state, expires)
            break
    return state


def _is_equal(first: Path, second: Path) -> bool:
    return first.samefile(second) or filecmp.cmp(first, second, shallow=False)


def _mark(state: Path, expires: str) -> None:
    write_file(state / EXPIRES, f"{expires}\n".encode())


async def _create(folder: Path, state: Path, expires: str | None) -> None:
    new = folder / UNFINISHED
    await asyncio.to_thread(remove_unfinished_state, folder)
    try:
        make_backup_folder(new)
        if is_present(folder / OBJECTS):
            async with started(new / OBJECTS, id_of_objects(folder / OBJECTS)):
                await asyncio.to_thread(_link_blobs, folder / OBJECTS, new / OBJECTS)
        # No command changes the database of a backup in place, so a link is enough.
        await asyncio.to_thread(link_or_copy, folder / DATABASE, new / DATABASE)
        if is_present(new / OBJECTS):
            with contextlib.suppress(MetadataUnavailable), unless_damaged():
                await remove_unused_blobs(
                    new / DATABASE, new / OBJECTS
                )  # files of this run or an interrupted one
        write_notes(new, read_notes(folder))
        copy_record(folder, new)
        if expires is not None:
            _mark(new, expires)
        file_calls.rename(new, state)
    except BaseException:
        shutil.rmtree(new, ignore_errors=True)
        raise
    sync_folder(folder)


def _link_blobs(source: Path, target: Path) -> None:
    """It lists the files and not the rows, so that it also works with a damaged database."""
    with ThreadPoolExecutor(AT_ONCE) as pool:
        for number in ENDINGS:
            part = Path("blobs", f"{number:02x}")
            files = files_in(source / part) if is_present(source / part) else []
            if blobs := [path for path in files if is_blob_name(path.name)]:
                list(pool.map(link_or_copy, blobs, [target / part / path.name for path in blobs]))
                sync_folder(target / part)


def remove_state(state: Path) -> None:
    """Raises CommandFailed if a command reads the state, and OSError."""
    (state / BACKUP_MARKER).touch(mode=0o600)
    with locked(state), contextlib.suppress(PermissionError):
        state.rename(state.parent / UNFINISHED)
    if is_present(state):  # Windows renames no folder with an open file, such as a lock
        file_calls.rename(state, state.parent / UNFINISHED)
    sync_folder(state.parent)
    remove_unfinished_state(state.parent)


def remove_unfinished_state(folder: Path) -> None:
    """Raises OSError. No symbolic link is followed."""
    path = folder / UNFINISHED
    if path.is_symlink() or not path.is_dir():
        path.unlink(missing_ok=True)
    else:
        shutil.rmtree(path)
