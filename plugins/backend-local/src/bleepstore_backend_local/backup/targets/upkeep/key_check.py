"""Says whether the keys in a point fit its users and its encrypted objects."""

from __future__ import annotations

import contextlib
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from bleepstore.backups.needed_files import KEY_FILE, has_keys_of_users
from bleepstore.objects.encryption.keyring import context_of
from bleepstore.objects.encryption.root_keys import LOCAL, LocalProvider
from bleepstore.settings import EncryptionSettings, Settings
from bleepstore.sqlite.key_rows import KeyRow, query_of, read_keys
from bleepstore.sqlite.key_tests import KeyTests
from bleepstore.sqlite.schema import connect
from bleepstore.sqlite.stored_keys import source_keys
from bleepstore.storage import StorageBackend
from bleepstore.storage.disk_files import write_file

from bleepstore_backend_local.backup.targets.key_files import (
    ROOT_KEY_FILE,
    root_keys_in,
    saved_root_keys,
    saved_secret,
    with_root_keys,
)
from bleepstore_backend_local.backup.targets.points import Point


class KeyFindings(NamedTuple):
    faults: list[str]
    notes: list[str]

    def judge(self, name: str, loss: str, *, is_saved: bool, fits: bool, own_fits: bool) -> None:
        """Add a note or a fault about one key.

        A backup may leave its keys out on purpose. So only a saved key that does not fit is a fault.
        """
        if fits:
            self.notes.append(f"It has {name}, which fits.")
            return
        own = "The one on this machine fits: keep a copy elsewhere." if own_fits else f"Without it, {loss}."
        if is_saved:
            self.faults.append(f"The backup has {name}, but it lacks keys that are needed. {own}")
        else:
            self.notes.append(f"A restore also needs {name}, which the backup lacks. {own}")


async def check_keys(point: Point, database: Path, blobs: StorageBackend, settings: Settings) -> KeyFindings:
    """Check whether the keys in a point fit its database.

    It writes the key of the users into the folder of ``database``. Raises OSError, sqlite3.Error.
    """
    found = KeyFindings([], [])
    users = database.with_name("users.key")
    write_file(users, saved_secret(point, KEY_FILE))
    if source_keys(database):
        own = settings.auth.key_file or Path(point.needed_files.get(KEY_FILE, users))
        found.judge(
            f"the key file of the users ({KEY_FILE})",
            "users cannot sign",
            is_saved=KEY_FILE in point.secrets,
            fits=has_keys_of_users(users, database),
            own_fits=has_keys_of_users(own, database),
        )
    users.unlink()
    saved = with_root_keys(EncryptionSettings(), root_keys_in(saved_root_keys(point)))
    with contextlib.closing(connect(database, read_only=True)) as connection:
        query = query_of(connection)
        rows = await KeyTests(query, [blobs], saved).tested(await read_keys(query, None))
    if wrapped := [row for row in rows if row.key.provider == LOCAL and not row.is_broken]:
        found.judge(
            f"the root key ({ROOT_KEY_FILE})",
            "encrypted objects are lost",
            is_saved=bool(saved_root_keys(point)),
            fits=await _unwraps(saved, wrapped),
            own_fits=await _unwraps(settings.encryption, wrapped),
        )
    for provider in sorted({row.key.provider for row in rows} - {"", LOCAL}):
        found.notes.append(
            f"A restore also needs the keys of the provider {provider}, which were not checked."
        )
    found.faults.extend(
        f"The data key {row.key.id} is {row.state}, so its objects cannot be read."
        for row in rows
        if row.is_fault
    )
    return found


async def _unwraps(settings: EncryptionSettings, rows: Sequence[KeyRow]) -> bool:
    provider = LocalProvider(settings)
    keys = (row.key for row in rows)
    return all([await provider.is_intact(key.provider_key, key.wrapped, context_of(key)) for key in keys])
