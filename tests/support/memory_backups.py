"""A store and the target of its backups, for tests without commands or processes.

The database and the record are real files. The blobs and the target are in memory. The test sets the time.
"""

from __future__ import annotations

import contextlib
import hashlib
import math
import random
import shutil
from dataclasses import replace
from pathlib import Path
from typing import Any

from bleepstore._time_units import DAY
from bleepstore.settings import Duration, Settings
from bleepstore.sqlite.after_restore import after_restore
from bleepstore.sqlite.copying import copy_database
from bleepstore.sqlite.engine import SqliteEngine
from bleepstore.sqlite.schema import connect
from bleepstore.storage import Blob, OutOfSpace
from bleepstore.testing.memory import MemoryBackend
from bleepstore_backup.settings import BackupSettings
from bleepstore_backup.targets.database_files import rebuild
from bleepstore_backup.targets.files import TargetFiles, blob_file
from bleepstore_backup.targets.local_record import folder_for, locked_record
from bleepstore_backup.targets.points import Point, point_file, read_point
from bleepstore_backup.targets.removal_marks import mark_removed
from bleepstore_backup.targets.saved_blobs import SavedBlobs
from bleepstore_backup.targets.saving.run import Run
from bleepstore_backup.targets.saving.source_store import Source
from bleepstore_backup.targets.upkeep.after_run import Upkeep
from bleepstore_testing.kits.metadata.kit_store import Store
from bleepstore_testing.memory_backends.memory_native import NativeMemoryBackend
from bleepstore_testing.memory_backends.memory_upstream import Held, Upstream

HOUR = DAY // 24
URL = "memory://backups"


class Killed(Exception):
    """No code of a run handles this error, so it stands for the end of the process."""


class MemoryTarget(Upstream):
    now = 20_000 * DAY + HOUR
    """The target's clock. It begins at one o'clock UTC."""
    max_files = math.inf
    cuts_blobs = False

    def hold(self, name: str, data: bytes, *values: Any) -> Held:
        if len(self.objects) >= self.max_files:
            raise OutOfSpace("no space")
        if self.cuts_blobs and name.startswith("blobs"):
            data = data[:-1]
        self.objects[name] = replace(super().hold(name, data, *values), modified=self.now)
        return self.objects[name]

    def names(self, prefix: str = "") -> set[str]:
        return {name for name in self.objects if name.startswith(prefix)}

    def numbers(self) -> list[int]:
        return sorted(int(name.removeprefix("points/")) for name in self.names("points/0"))

    def write(self, name: str, data: bytes = b"foreign") -> None:
        self.put(*name.split("/", 1), data)

    def damage(self, name: str, how: str = "changed") -> Held:
        """``how``: changed, cut or missing. Returns the intact file."""
        intact = self.objects.pop(name)
        if how == "changed":
            self.objects[name] = replace(intact, data=intact.data[:-1] + bytes([intact.data[-1] ^ 1]))
        elif how == "cut":
            self.objects[name] = replace(intact, data=intact.data[:-1])
        return intact

    def called(self, method: str, prefix: str = "") -> list[str]:
        """The names in all calls of a method of the backend."""
        return [name for call, name in self.calls if call == method and name.startswith(prefix)]


class MemoryBackups:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.directory = folder / "data"
        self.target = MemoryTarget()
        self.storage = MemoryBackend()
        self.metadata = Store(lambda: SqliteEngine(self.directory / "metadata.db", durable=False))
        self.key = bytes(32)
        self.section: dict[str, Any] = {"keep": Duration(2 * DAY)}
        """The settings of ``backup`` that are set."""
        self.node: Any = None
        """The services of a cluster's node."""
        self.skew = 0
        """Milliseconds by which the store's clock is ahead of the target's."""
        self.reading_seconds = math.inf
        self.facts: dict[str, Any] = {}
        """The facts of the record after the last run."""
        self.lines: list[str] = []
        self.received_bytes = 0
        self._contents: dict[str, bytes] = {}

    async def start(self) -> None:
        self.directory.mkdir(parents=True)
        await self.metadata.open()
        self.bucket = await self.metadata.make_bucket()

    def time_ns(self) -> int:
        return (self.target.now + self.skew) * 1_000_000

    @property
    def record_folder(self) -> Path:
        return folder_for(self.directory, URL)

    def files(self) -> TargetFiles:
        return TargetFiles(URL, NativeMemoryBackend(self.target), [self.key])

    async def put(self, key: str, size: int = 100, *, inline: bool = False) -> str:
        """Write an object. Returns the name that its blob gets at the target."""
        blob = hashlib.sha256(self.metadata.new_blob().encode()).hexdigest()[:32]
        content = random.Random(blob).randbytes(size)
        self._contents[blob] = content
        if inline:
            await self.metadata.put(self.bucket, key, blob=blob, data=content)
        else:
            self.storage.memory.blobs[blob] = content
            await self.metadata.put(self.bucket, key, blob=blob, size=size)
        return blob_file(blob)

    async def enlarge_database(self) -> None:
        """Its base gets several blocks, so reading the names of its blobs does not reach its end."""
        for number in range(3):
            await self.put(f"inline-{number}", 50_000, inline=True)

    async def delete(self, key: str) -> None:
        assert await self.metadata.delete(self.bucket, key)

    async def back_up(self, hours: int = 0, *, take_over: bool = False, finding: str = "") -> Point:
        """Let time pass, and make a run. It must have no finding, or one with the text ``finding``."""
        self.target.now += hours * HOUR
        settings = Settings(
            sections={"backup": BackupSettings(**self.section)},
            sources={f"backup.{name}": "test" for name in self.section},
        )
        source = Source(
            settings=settings,
            database=self.directory / "metadata.db",
            storage=self.storage,
            node=self.node,
            needed_files=lambda _: {},
        )
        files = self.files()
        with locked_record(self.directory, URL) as record:
            record.database.executescript("PRAGMA synchronous = OFF; PRAGMA journal_mode = MEMORY")
            upkeep = Upkeep(source, files, record, self.reading_seconds)
            point = await upkeep.run_and_check(Run(source, files, record), take_over=take_over)
            self.facts = dict(record.database.execute("SELECT name, value FROM facts"))
            assert finding in upkeep.findings, upkeep.findings
            assert finding or not upkeep.findings, upkeep.findings
        self.lines = upkeep.lines
        self.received_bytes = files.received_bytes
        return point

    async def later(self, hours: int = 24, **options: Any) -> Point:
        """Add an empty object, so that the run makes a new point, and call :meth:`back_up`."""
        await self.metadata.put(self.bucket, f"note-{self.metadata.now}", size=0)
        return await self.back_up(hours, **options)

    async def remove(self, *numbers: int) -> None:
        """Remove points like ``bleepstore backups remove``."""
        for number in numbers:
            await self.files().delete(point_file(number))
            await mark_removed(self.files(), number)

    def forget_base(self) -> None:
        """The next point gets a new base."""
        for path in self.record_folder.glob("base.*"):
            path.unlink()

    async def saved(self, number: int) -> set[str]:
        """The keys of a point's objects that have a blob at the target. It checks their bytes."""
        database = await self._rebuilt(number)
        query = "SELECT key, blob, size FROM current WHERE size AND blob NOT IN (SELECT blob FROM inline)"
        with contextlib.closing(connect(database, read_only=True)) as connection:
            rows = connection.execute(query).fetchall()
        for key, blob, size in rows:
            reader = await SavedBlobs(self.files()).open(Blob(name=blob, size=size))
            assert b"".join([piece async for piece in reader]) == self._contents[blob], key
        return {key.decode() for key, _, _ in rows}

    async def restored(self, number: int) -> Path:
        """A new data directory with the database of a point."""
        database = await self._rebuilt(number)
        with contextlib.closing(connect(database, read_only=False)) as connection:
            after_restore(connection, as_trial=False)
        return database.parent

    def image(self) -> Path:
        """A copy of the data directory, as a snapshot of its disk has it."""
        directory = self._new_directory()
        copy_database(self.directory / "metadata.db", directory / "metadata.db", durable=False)
        if self.record_folder.exists():
            shutil.copytree(self.directory / "backups", directory / "backups")
        return directory

    async def switch_to(self, directory: Path) -> None:
        self.directory = directory
        await self.metadata.reopen()

    async def _rebuilt(self, number: int) -> Path:
        database = self._new_directory() / "metadata.db"
        await rebuild(self.files(), await read_point(self.files(), number), database)
        return database

    def _new_directory(self) -> Path:
        directory = self.folder / f"copy-{len([*self.folder.iterdir()])}"
        directory.mkdir()
        return directory
