"""Checks and opens the folders of backup and store, and has functions that backup and restore share."""

from __future__ import annotations

import contextlib
import errno
import os
import shutil
import sqlite3
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from bleepstore.config.built_in_engine import built_in_engine
from bleepstore.metadata import MetadataBusy, MetadataFailed, MetadataUnavailable
from bleepstore.metadata.commands import ENCRYPTION_LEVEL
from bleepstore.settings import Settings
from bleepstore.sqlite.claims import check_unclaimed, claimed
from bleepstore.sqlite.directory_locks import is_own
from bleepstore.sqlite.integrity import is_damage
from bleepstore.sqlite.moved_database import BACKUP_MARKER
from bleepstore.sqlite.schema import connect
from bleepstore.sqlite.system_files import content_of
from bleepstore.storage import Aside, StorageFault
from bleepstore.storage.disk_files import file_calls, is_present, lock, make_folder, open_lock, sync_file
from bleepstore.terminal import CommandFailed, counted, format_bytes

from bleepstore_backup.local_backend import MARK, STORE_ID, copy_label

DATABASE = "metadata.db"
OBJECTS = "objects"
HIDDEN_BUCKETS = "(SELECT id FROM {}.buckets WHERE instr(name, '@'))"
"""A subquery for snapshots, unfinished forks and dropped buckets. Insert the name of the database."""


def places_of(settings: Settings) -> tuple[Path, Path | None]:
    """Paths of the database and of the blobs. Only the blobs of the local backend are backed up.

    Raises CommandFailed if the metadata engine has no database file.
    """
    engine = settings.metadata.engine
    database: Path | None = getattr(settings.sections.get(f"metadata.{engine}"), "path", None)
    if database is None:
        raise CommandFailed(f"metadata.engine: {engine} cannot be backed up or restored by this command")
    if settings.storage.backend != "local":
        return database, None
    return database, settings.sections["storage.local"].root_dir


def is_empty(folder: Path) -> bool:
    """Whether a folder is missing, or has only system files. Raises OSError."""
    return not is_present(folder) or not any(content_of(folder))


def make_backup_folder(folder: Path) -> None:
    """Create a backup folder, or use an existing one. Raises CommandFailed if it contains other files."""
    if not is_present(folder / BACKUP_MARKER):
        if not is_empty(folder):
            raise CommandFailed(
                f"{folder}: holds other files and is not a backup: choose a new or empty folder"
            )
        make_folder(folder)
        create_private(folder / BACKUP_MARKER)


@contextlib.contextmanager
def locked(folder: Path, *, shared: bool = False) -> Iterator[None]:
    """Lock a backup folder. Raises CommandFailed if another backup or restore uses it."""
    in_use = CommandFailed(f"{folder}: is in use by another backup or restore")
    with open_lock(folder / BACKUP_MARKER) as file, contextlib.ExitStack() as stack:
        if not lock(file, shared=shared):
            raise in_use
        try:
            stack.enter_context(claimed(folder / BACKUP_MARKER))
        except OSError as error:
            if error.errno == errno.EBUSY:
                raise in_use from error
            if not shared or error.errno not in (errno.ENOSPC, errno.EDQUOT, errno.EACCES):
                raise  # a restore must also work if it cannot write its claim
            check_unclaimed(folder / BACKUP_MARKER)
        yield


@contextlib.contextmanager
def unless_damaged() -> Iterator[None]:
    """Leave the block if a database that it reads is damaged."""
    try:
        yield
    except (sqlite3.Error, UnicodeError, TypeError) as error:
        if isinstance(error, sqlite3.Error) and not is_damage(error) and not _lacks_table(error):
            raise


def _lacks_table(error: sqlite3.Error) -> bool:
    return getattr(error, "sqlite_errorcode", 0) == sqlite3.SQLITE_ERROR


def store_id(database: Path) -> str:
    """The id in a database that no process writes to. Raises sqlite3.Error."""
    with contextlib.closing(connect(database, read_only=True)) as connection:
        return str(connection.execute("SELECT store_id FROM state").fetchone()[0])


def id_of_objects(objects: Path) -> str:
    """The id of the store that a folder belongs to. Empty if it has none."""
    try:
        return (objects / STORE_ID).read_text().split(" ")[0]
    except FileNotFoundError:
        return ""


def check_owner(database: Path) -> None:
    """Check that the server could read the files that this process writes. Raises CommandFailed."""
    if not is_own(database):
        raise CommandFailed(f"{database}: belongs to another user: run this as the server's user")


def check_outside(folder: Path) -> None:
    """Refuse a folder among the files of a disk, which scrub and drains move. Raises CommandFailed."""
    names = ("blobs", "tmp", "journal", *(where.value for where in Aside))
    real = folder.resolve()
    for parent in (real, *real.parents):
        if parent.name in names and any(is_present(parent.parent / mark) for mark in (STORE_ID, MARK)):
            raise CommandFailed(
                f"{folder}: is inside {parent}, which belongs to a store: choose another folder"
            )


def check_objects(objects: Path, store: str) -> None:
    """Check that a folder of objects belongs to the store. Raises CommandFailed."""
    if id_of_objects(objects) != store:
        raise CommandFailed(
            f"{objects}: does not hold the objects of this store: mount its disk, or use --config to pass "
            "the configuration that sets their directory or their storage backend"
        )


class Contents(NamedTuple):
    """Number and total size of the objects in a database, including old versions, but not snapshots."""

    objects: int
    bytes: int

    def __str__(self) -> str:
        return f"{counted(self.objects, 'object')}, {format_bytes(self.bytes)}"

    def document(self) -> dict[str, int | None]:
        return {"objects": self.objects, "bytes": self.bytes}


class ServedContents(Contents):
    """The rows of a served cloud bucket. Reports hide their numbers, because most objects have no row."""

    def __str__(self) -> str:
        return "the settings of a served cloud bucket"

    def document(self) -> dict[str, int | None]:
        return {"objects": None, "bytes": None}


def summary(database: Path) -> Contents:
    """Count the objects and bytes in a database. Raises sqlite3.Error."""
    versions = (
        "SELECT bucket_id, size FROM current UNION ALL SELECT bucket_id, size FROM history WHERE NOT marker"
    )
    with contextlib.closing(connect(database, read_only=True)) as connection:
        query = f"SELECT count(*), coalesce(sum(size), 0) FROM ({versions})"  # noqa: S608 - constants
        query += f" WHERE bucket_id NOT IN {HIDDEN_BUCKETS.format('main')}"
        kind = Contents if built_in_engine().served_bucket(database) is None else ServedContents
        return kind(*connection.execute(query).fetchone())


def key_reminders(database: Path, *, has_root_key: bool = False) -> list[str]:
    """Lines about the keys that the encrypted objects of a backup need. Raises sqlite3.Error."""
    with contextlib.closing(connect(database, read_only=True)) as connection:
        if connection.execute("SELECT feature_level FROM state").fetchone()[0] < ENCRYPTION_LEVEL:
            return []
        providers = [name for (name,) in connection.execute("SELECT DISTINCT provider FROM keys ORDER BY 1")]
    providers = [name for name in providers if name != "local" or not has_root_key]
    lost = "not in the backup. If a key is lost, the objects that it protects are lost."
    known = {
        "": "There is no root key: anyone with the backup can read its encrypted objects.",
        "local": f"The root key is {lost}",
    }
    return [known.get(name, f"The keys of the provider {name} are {lost}") for name in providers]


def check_names(database: Path) -> None:
    """Refuse a database in which the name of a blob is a path to another folder. Raises CommandFailed.

    Otherwise a person who can change a backup could make the restored server delete any file of its user.
    """
    tables = ("current", "history", "segments", "garbage")
    wrong = " UNION ALL ".join(f"SELECT blob FROM {table} WHERE instr(blob, '/')" for table in tables)  # noqa: S608 - constants
    with contextlib.closing(connect(database, read_only=True)) as connection:
        bad_row = connection.execute(f"{wrong} LIMIT 1").fetchone()
    if bad_row is not None:
        raise CommandFailed(f"{database}: was tampered with: it refers to the file {bad_row[0][:256]}")


def create_private(path: Path) -> None:
    """Create an empty file, unless it exists. On Windows, ``touch`` would use the folder's permissions."""
    os.close(file_calls.open(path, os.O_WRONLY | os.O_CREAT, 0o600))


def copy_file(source: Path, target: Path) -> None:
    """Copy a file with its label, and sync the copy. Only its owner can read it."""
    create_private(target)
    shutil.copyfile(source, target)
    with target.open("r+b") as file:
        copy_label(source, file.fileno())
        sync_file(file.fileno())


@contextlib.contextmanager
def failures(where: Path) -> Iterator[None]:
    """Convert the errors of disks, the database and the backend to CommandFailed."""
    try:
        yield
    except OSError as error:
        raise CommandFailed(f"{error.filename or where}: {error.strerror}") from error
    except (sqlite3.Error, MetadataFailed, MetadataUnavailable, MetadataBusy, StorageFault) as error:
        raise CommandFailed(f"{where}: {error}") from error
