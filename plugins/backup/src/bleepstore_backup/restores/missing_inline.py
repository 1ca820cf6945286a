"""Small objects are in the database, so an intact copy of a damaged one is in the database of a backup."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncGenerator, Callable, Collection, Iterator
from pathlib import Path

from bleepstore.metadata import MetadataBusy, MetadataFailed
from bleepstore.sqlite.backup_files import check_backup_files
from bleepstore.sqlite.foreign_schema import check_schema
from bleepstore.sqlite.maintenance.inline_repair import InlineMending, intact_inline
from bleepstore.storage.disk_files import is_present
from bleepstore.terminal import CommandFailed, print_error

from bleepstore_backup.folder import DATABASE, unless_damaged
from bleepstore_backup.kept_states import kept_states

NO_INTACT_COPY = "its bytes in the database are damaged, and the backups have no intact copy"

SavedDatabases = Callable[[Collection[str]], AsyncGenerator[tuple[str, Path]]]
"""Yields the name and the database of the backups that may have one of these blobs intact, newest first.

The caller removes each blob that it has found from the collection.
"""


def usable_states(folder: Path) -> Iterator[Path]:
    """The earlier states of a backup in a plain folder, newest first. Raises OSError."""
    for state in reversed(kept_states(folder)):
        try:
            check_backup_files(state.path, to_restore=True)
        except MetadataFailed as fault:
            print_error(f"{state.path} was skipped: {fault}")
        else:
            yield state.path


def databases_in_folder(folder: Path) -> SavedDatabases:
    async def databases(_: Collection[str]) -> AsyncGenerator[tuple[str, Path]]:
        for state in (folder, *usable_states(folder)):
            if is_present(state / DATABASE):
                try:
                    check_schema(state / DATABASE)
                except MetadataFailed as fault:
                    print_error(f"{state} was skipped: {fault}")
                else:
                    yield str(state), state / DATABASE

    return databases


async def repair_inline(repair: InlineMending, saved: SavedDatabases) -> None:
    """Repair the damaged small objects from backups.

    Reads only as many backups as are needed. Raises CommandFailed, and the errors of ``failures``.
    """
    await repair.find_damage()
    async with contextlib.aclosing(saved(repair.lacking)) as backups:
        while repair.lacking and (backup := await anext(backups, None)):
            try:
                with unless_damaged():
                    await repair.take_from(backup[1])
            except MetadataBusy as error:
                raise CommandFailed(
                    f"small objects cannot be repaired now: {error}. Then run the same command again"
                ) from error


async def last_intact(blobs: Collection[str], saved: SavedDatabases) -> dict[str, str]:
    """The name of the last backup that has each of these inline blobs intact, if there is one."""
    lacking = set(blobs)
    intact_in = dict[str, str]()
    async with contextlib.aclosing(saved(lacking)) as backups:
        while lacking and (backup := await anext(backups, None)):
            with unless_damaged():
                intact_in |= {name: backup[0] for name, _ in intact_inline(backup[1], lacking)}
            lacking -= intact_in.keys()
    return intact_in
