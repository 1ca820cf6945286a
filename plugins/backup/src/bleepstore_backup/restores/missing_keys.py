"""``bleepstore restore --missing``: replaces the damaged data keys of a store by those of a backup."""

from __future__ import annotations

import contextlib
import shlex
from collections.abc import AsyncGenerator, Sequence
from pathlib import Path
from typing import NamedTuple

from bleepstore.exchange import Services
from bleepstore.metadata.commands import PutDataKey
from bleepstore.settings import EncryptionSettings
from bleepstore.sqlite.damaged_keys import check_data_keys, key_tests
from bleepstore.sqlite.foreign_schema import check_schema
from bleepstore.sqlite.key_rows import KeyRow
from bleepstore.sqlite.reads import SqliteReads
from bleepstore.storage.disk_files import is_present

from bleepstore_backup.folder import DATABASE, unless_damaged
from bleepstore_backup.saved_keys import keys_of_backup

NO_COPY = "this backup has no intact copy, so try another one"


class RestoredKeys(NamedTuple):
    restored: list[str]
    lacking: list[str]
    """``restored`` and ``lacking`` have the ids of keys."""
    lines: list[str]


SavedKeys = AsyncGenerator[tuple[str, Sequence[KeyRow]]]
"""The data keys of one backup after the other, each with the options of ``salvage`` that name its backup."""


async def keys_in_folder(folder: Path, settings: EncryptionSettings) -> SavedKeys:
    rows: Sequence[KeyRow] = ()
    if is_present(folder / DATABASE):
        check_schema(folder / DATABASE)
        with unless_damaged():
            rows = await keys_of_backup(folder, settings)
    yield shlex.join(["--backup", str(folder)]), rows


async def restore_keys(services: Services, backups: SavedKeys) -> RestoredKeys:
    """Replace the broken data keys from backups. Reads only as many backups as are needed.

    Raises MetadataFailed, MetadataUnavailable, MetadataBusy, OSError, sqlite3.Error.
    """
    result = RestoredKeys([], [], [])
    broken = {row.key.id: row for row in await check_data_keys(services) if row.is_broken}
    obstacles = dict.fromkeys(broken, NO_COPY)
    async with contextlib.aclosing(backups):
        while NO_COPY in obstacles.values() and (backup := await anext(backups, None)):
            for saved in backup[1]:
                if obstacles.get(id := saved.key.id) == NO_COPY:
                    obstacles[id] = await _obstacle(services, broken[id], saved, backup[0])
                    if not obstacles[id]:
                        await services.metadata.apply(PutDataKey(**services.stamp(), key=saved.key))
    for id, row in broken.items():
        if not obstacles[id]:
            result.restored.append(id)
            result.lines.append(f"The data key {id} was restored.")
        elif row.is_fault:
            result.lacking.append(id)
            result.lines.append(f"The data key {id} is {row.state} and was not restored: {obstacles[id]}.")
    if result.restored:
        result.lines.append(
            "If the root key was replaced after the backup, add the old key as the last line of the root "
            "key file, and run `bleepstore key rotate`."
        )
    return result


async def _obstacle(services: Services, row: KeyRow, saved: KeyRow, backup: str) -> str:
    """Why the key of the backup cannot replace that of the store, or an empty text."""
    assert isinstance(services.metadata, SqliteReads)
    tests = key_tests(services, services.metadata)
    if saved.state == "unchecked":  # the store can also ask its key service
        saved = await tests.test(saved)
    if saved.is_broken or (saved.state == "unchecked" and saved.checksum == row.checksum):
        return NO_COPY
    if row.state == "missing":
        return f"stop the server and run `bleepstore salvage DIR NEW {backup}`"
    if saved.state == "unchecked":
        return "its copy in the backup cannot be checked: pass the configuration that sets its root key"
    if not row.key.provider and await tests.decrypts(row.key, newest=True):
        return (
            "an earlier release encrypted objects with the damaged key, and they would be lost. Run "
            "`bleepstore key rotate` and `bleepstore rekey` to save them, then run this command again"
        )
    return ""
