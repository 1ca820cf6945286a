"""Reads the metadata of a read-only store: a backup, or a file system that is mounted read-only.

It writes nothing next to the database, only to a temporary folder. SQLite can read a database without a
write-ahead log in place. A disk snapshot that was taken while a server ran also has a log: then both files
are copied to the temporary folder, and the log is applied to the copy.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import sqlite3
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NoReturn

from bleepstore.metadata import MetadataFailed, MetadataUnavailable
from bleepstore.metadata.commands import Command
from bleepstore.sqlite.claims import check_unclaimed
from bleepstore.sqlite.concurrency.read_horizon import ReadHorizon
from bleepstore.sqlite.directory_locks import has_writer
from bleepstore.sqlite.integrity import with_remedy
from bleepstore.sqlite.maintenance.database_measures import checksum_measures
from bleepstore.sqlite.moved_database import BACKUP_MARKER
from bleepstore.sqlite.reader import Reader
from bleepstore.sqlite.reads import SqliteReads
from bleepstore.sqlite.scan import Scan
from bleepstore.sqlite.schema import connect
from bleepstore.storage import Measure
from bleepstore.storage.disk_files import lock, open_lock


def why_read_only(database: Path) -> str | None:
    """Why no server may write to the store, in one line; ``None`` if one may."""
    folder = database.parent
    if not database.exists():
        return None
    if (folder / BACKUP_MARKER).exists():
        return f"{folder}: is a backup: restore it with 'bleepstore restore DIR {folder}'"
    if not os.access(folder, os.W_OK):
        return f"{folder}: cannot be written to by this user, or is mounted read-only"
    return None


class SnapshotEngine(SqliteReads):
    """An engine for command-line tools that only read. No server can start with it."""

    is_writer = False
    fresh = False
    read_only = True
    holder = "snapshot"
    may_be_served = False
    """Whether to read a database that a server on this machine uses, instead of refusing it."""
    database: Path
    """A file with the whole database, from :meth:`attach` until :meth:`stop`."""

    def __init__(self, path: Path, why: str, *, is_checked: bool = False, durable: bool = True) -> None:
        """Create a read-only engine. ``why`` is the reason why no server may write to the store.

        ``is_checked``: if it is a backup, the caller has checked its files and its schema.

        ``durable``: the server has synced each commit (see ``wal_damage``).
        """
        self._durable = durable
        self._is_checked = is_checked
        self._path = path
        self._why = why
        self._open = contextlib.ExitStack()

    async def start(self) -> NoReturn:
        """Always fails, because servers and tools that write call it."""
        raise MetadataFailed(self._why)

    async def attach(self) -> bool:
        """Open the database for reading. Raises MetadataFailed if a server or a backup is writing to it."""
        from bleepstore.sqlite.files.private_folder import private_folder

        try:
            self._check_backup()
            is_served = self.may_be_served and has_writer(self._path.with_name(f"{self._path.name}-writer"))
            if not is_served:
                self._hold()
            scratch = self._open.enter_context(private_folder())
            self.database = database = self._path if is_served else self._whole(scratch)
            self._horizon = ReadHorizon(scratch / "readers", self.holder)
            self._open.callback(self._horizon.close)
            self._scan = Scan(database)
            self._reader = Reader(database, self._horizon)
            self._open.callback(self._reader.close)
            ((self.store_id,),) = await self._reader.rows("SELECT store_id FROM state")
        except OSError as error:
            raise MetadataFailed(f"{error.filename or self._path}: {error.strerror}") from error
        except (sqlite3.Error, UnicodeDecodeError, MetadataUnavailable) as error:
            raise MetadataFailed(f"{self._path}: {with_remedy(error)}") from error
        self.attached = True
        return True

    def _check_backup(self) -> None:
        if not self._is_checked and os.path.lexists(self._path.parent / BACKUP_MARKER):
            from bleepstore.sqlite.backup_files import check_backup_files
            from bleepstore.sqlite.foreign_schema import check_schema

            check_backup_files(self._path.parent, with_blobs=True, to_restore=True)
            check_schema(self._path)

    def _hold(self) -> None:
        """Keep the next backup from starting, and detect a server that writes here through another mount."""
        folder = self._path.parent
        marker = folder / BACKUP_MARKER
        server = self._path.with_name(f"{self._path.name}-server")
        for path, user in ((marker, "backup"), (server, "server")):
            if path.exists() and not lock(self._open.enter_context(open_lock(path)), shared=path is marker):
                raise MetadataFailed(f"{folder}: is in use by a running {user}")
        check_unclaimed(marker, allow_this_process=True)
        check_unclaimed(server)

    def _whole(self, scratch: Path) -> Path:
        """The path of a database without a log: the original, or a copy to which the log was applied."""
        log = self._path.with_name(f"{self._path.name}-wal")
        if not log.exists() or not log.stat().st_size:
            return self._path
        from bleepstore.sqlite.wal_damage import DamagedLog, check_log

        copy = scratch / "metadata.db"
        shutil.copyfile(self._path, copy)
        shutil.copyfile(log, copy.with_name(f"{copy.name}-wal"))
        try:
            check_log(copy, durable=self._durable)
        except DamagedLog:
            raise DamagedLog(self._path) from None
        with contextlib.closing(connect(copy, read_only=False)) as connection:
            connection.execute("PRAGMA journal_mode = DELETE").fetchone()  # applies the log
        return copy

    async def stop(self) -> None:
        """Close. Idempotent."""
        if self.attached:
            await self._scan.close()
        self._open.close()

    async def measures(self) -> Sequence[Measure]:
        return checksum_measures(self._reader)

    async def apply(self, command: Command) -> Any:
        raise MetadataUnavailable(f"{self._path.parent}: is opened read-only")
