"""The steps that keep an update from making a backup worse, and their report."""

from __future__ import annotations

import asyncio
import contextlib
import errno
import math
import shlex
import sqlite3
from argparse import ArgumentParser, ArgumentTypeError, Namespace
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from bleepstore._time_units import DAY
from bleepstore.backups.due_rules import has_clock_jumped
from bleepstore.metadata import MetadataFailed
from bleepstore.settings import Duration
from bleepstore.sqlite.backup_files import check_backup_files
from bleepstore.sqlite.foreign_schema import check_schema
from bleepstore.storage import StorageFault
from bleepstore.storage.disk_files import is_present
from bleepstore.terminal import CommandFailed, Line, counted, format_time

from bleepstore_backend_local.backup.folder import DATABASE, OBJECTS, Contents, failures, locked
from bleepstore_backend_local.backup.kept_states import (
    KeptState,
    keep_state,
    kept_states,
    remove_state,
    remove_unfinished_state,
    states_line,
)
from bleepstore_backend_local.backup.removals import Removal, find_removal
from bleepstore_backend_local.backup.saved_keys import (
    KeyReport,
    keep_intact_keys,
    keys_of_backup,
    update_keys_of_state,
)

KEEP_DAYS = 30
MAX_DAYS = 36_500


def add_keep_option(parser: ArgumentParser) -> None:
    text = f"keep the previous state this long if much is removed from it; 0: never (default: {KEEP_DAYS})"
    parser.add_argument("--keep-days", metavar="DAYS", type=_days, help=text)


def _days(text: str) -> int:
    """A duration is rounded up to whole days."""
    with contextlib.suppress(ValueError):
        days = int(text) if text.isdecimal() else math.ceil(Duration.parse(text) / DAY)
        if days <= MAX_DAYS:
            return days
    raise ArgumentTypeError(
        f"{text!r} is not a number of days from 0 to {MAX_DAYS}, or a duration such as 7d"
    )


def _is_full(error: BaseException | None) -> bool:
    """Whether an error or one of its causes comes from a full disk."""
    while error is not None:
        if isinstance(error, OSError) and error.errno in (errno.ENOSPC, errno.EDQUOT):
            return True
        if getattr(error, "sqlite_errorcode", None) == sqlite3.SQLITE_FULL:
            return True
        error = error.__cause__
    return False


@contextlib.contextmanager
def states_named_if_full(folder: Path) -> Iterator[None]:
    """Convert errors like ``failures``. If the disk is full, name the earlier states that take its space."""
    try:
        with failures(folder):
            yield
    except CommandFailed as error:
        with contextlib.suppress(OSError):
            if _is_full(error) and (states := kept_states(folder)):
                raise CommandFailed(
                    f"{error}. The backup has {counted(len(states), 'earlier state')}: to free space, remove "
                    f"those that you do not need. The oldest is {states[0].path}"
                ) from error
        raise


class Safeguards:
    """One run of ``backup`` calls the methods in their order, while it has locked the folder.

    They raise CommandFailed, OSError, sqlite3.Error.
    """

    def __init__(self, options: Namespace, store: Path) -> None:
        """``store``: the directory of the store's database."""
        self._folder: Path = options.destination
        self._days: int = KEEP_DAYS if options.keep_days is None else options.keep_days
        self._store = store
        self._encryption = options.settings.encryption
        self._line = Line(as_json=options.json)
        self._complete = options.complete
        self._is_node = options.settings.metadata.engine != "sqlite"
        self._removal = Removal(Contents(0, 0))
        self._keys = KeyReport()
        self._kept: Path | None = None
        self._states: list[KeptState] = []
        self._expired: list[Path] = []
        self._state_lines: list[str] = []
        self._has_outdated_state = False

    async def remove_expired_states(self, database: Path) -> None:
        """This comes first, so that their space is free for the run. ``database`` is the store's."""
        await asyncio.to_thread(remove_unfinished_state, self._folder)
        for state in await asyncio.to_thread(kept_states, self._folder):
            if state.is_due and await asyncio.to_thread(has_clock_jumped, database):
                self._line.say(
                    f"{state.path}: has expired, but stays, because the clock is far from the last time that "
                    "the store knows. If it is right, start the server and run "
                    "`bleepstore admin confirm-clock`."
                )
            elif state.is_due:
                try:
                    await asyncio.to_thread(remove_state, state.path)
                except CommandFailed:
                    self._line.say(f"{state.path}: has expired, but is in use. A later run removes it.")
                else:
                    self._expired.append(state.path)
                    self._line.say(f"{state.path}: has expired, and is removed.")

    async def keep_state_before_loss(self, new: Path) -> None:
        """``new``: the database that will replace that of the backup."""
        if not is_present(self._folder / DATABASE):
            return
        self._removal = await asyncio.to_thread(find_removal, self._folder / DATABASE, new)
        if not (self._removal.loss and self._days):
            return
        try:
            self._kept = await keep_state(self._folder, self._days)
        except (OSError, StorageFault) as error:
            if not _is_full(error):
                raise
            removed = self._removal.removed
            facts = f"The run would remove {removed}. " if removed and removed.objects else ""
            raise CommandFailed(
                f"{self._folder}: has no room to keep its previous state, so it was not updated and nothing "
                f"was removed. {facts}{self._removal.loss} Free some space, use another folder, or accept "
                "the loss with --keep-days 0"
            ) from error

    async def keep_intact_keys(self, new: Path) -> None:
        self._keys = await keep_intact_keys(self._folder, new, self._store, self._encryption)

    async def update_states(self) -> None:
        """Call this when the backup has its new database."""
        self._states = await asyncio.to_thread(kept_states, self._folder)
        present = await keys_of_backup(self._folder) if self._states else ()
        if not any(row.key.provider and row.key.generation > 1 for row in present):
            return
        for state, _ in self._states:
            try:
                await asyncio.to_thread(check_backup_files, state)
                check_schema(state / DATABASE)
                with locked(state):
                    left = await update_keys_of_state(state, present)
            except (CommandFailed, MetadataFailed, OSError, sqlite3.Error, UnicodeError) as error:
                self._has_outdated_state = True
                self._state_lines.append(
                    f"{state}: may still have old forms of data keys ({error}). Run the backup again, or "
                    "remove this folder."
                )
            else:
                if left:
                    self._state_lines.append(
                        f"{state}: keeps the old form of {counted(left, 'data key')}, for which the store "
                        "has no new one. Keep the root key of that time as long as you keep this folder."
                    )

    @property
    def has_failed(self) -> bool:
        """Whether the run must end with exit code 1."""
        return bool(self._keys.faulty) or self._has_outdated_state

    def facts(self) -> dict[str, Any]:
        """Members of the JSON output."""
        removed = self._removal.removed
        return {
            "removed": None if removed is None else removed._asdict(),
            "kept": None if self._kept is None else str(self._kept),
            "states": [{"directory": str(path), "expires": expires} for path, expires in self._states],
            "expired": [*map(str, self._expired)],
            "damaged_keys": [*self._keys.faulty],
        }

    def lines(self) -> Iterator[str]:
        yield from map(self._complete, self._keys.lines)
        removed, loss = self._removal
        if removed is not None and removed.objects:
            yield f"Removed from the backup, because the store has deleted or replaced them: {removed}."
        if self._kept is not None:
            expires = dict(self._states).get(self._kept)
            end = format_time(expires) if expires else "you remove it"
            yield f"{loss} The previous state is kept in {self._kept} until {end}."
            restore = f"`bleepstore restore NEW {shlex.quote(str(self._kept))}`"
            if not self._is_node:  # restore refuses the configuration of a cluster
                restore = self._complete(restore)
            what = "it" if is_present(self._folder / OBJECTS) else "its metadata, but no files,"
            yield f"To get {what} back: {restore[1:-1]}"
        elif loss:
            yield f"{loss} The previous state is not kept, because of --keep-days 0."
        elif self._states:
            yield states_line(self._states)
        yield from self._state_lines
