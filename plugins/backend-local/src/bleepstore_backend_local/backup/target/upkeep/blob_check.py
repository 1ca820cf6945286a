"""Compares the blobs at a target with those that its points need, and sends bad ones again."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from pathlib import Path
from time import monotonic

from bleepstore.sqlite.scan import Scan
from bleepstore.storage import ENDINGS, Blob, StorageFault

from bleepstore_backend_local.backup.blobs import BATCH, fault_of_row, in_groups
from bleepstore_backend_local.backup.target.files import FILE_FAULTS, TargetFiles, blob_file
from bleepstore_backend_local.backup.target.saved_blobs import listed_blobs, send_blob
from bleepstore_backend_local.backup.target.sealing import sealed_size
from bleepstore_backend_local.backup.target.source_store import Source
from bleepstore_backend_local.backup.target.upkeep.blob_tables import BlobTables

MISSING = "is missing"
_NOTE_MISSING = """
    INSERT OR REPLACE INTO bad SELECT name, ? FROM needed WHERE name NOT IN (SELECT name FROM listed)
    AND (name NOT IN (SELECT name FROM dropped) OR name IN (SELECT name FROM sizes))"""
_CHOOSE = """
    INSERT OR IGNORE INTO chosen SELECT name FROM bad
    UNION ALL SELECT name FROM listed JOIN sizes USING (name) WHERE listed.size != sizes.size"""
_UNREAD = """
    SELECT name FROM needed WHERE name > ? AND substr(name, -1) = ?
    AND name IN (SELECT name FROM listed) AND name NOT IN chosen ORDER BY name LIMIT 64"""
_NEW_SIZE = "SELECT size FROM listed WHERE name = ?1 AND NOT EXISTS (SELECT 1 FROM sizes WHERE name = ?1)"


async def stored_blobs(database: Path, is_wanted: Callable[[bytes], object]) -> AsyncIterator[list[Blob]]:
    """Some of the blobs of a database, in batches. Copies of an object may repeat a blob in a later batch."""
    batch: dict[str, Blob] = {}
    async for blob in Scan(database).blobs(ENDINGS):
        if not fault_of_row(blob) and is_wanted(bytes.fromhex(blob.name)):
            batch[blob.name] = blob
        if len(batch) == BATCH:
            yield [*batch.values()]
            batch.clear()
    yield [*batch.values()]


class BlobCheck:
    """One check. It needs the table ``needed``, and leaves its findings in ``bad``. Raises TargetFailed."""

    def __init__(self, files: TargetFiles, tables: BlobTables, source: Source) -> None:
        self._files, self._tables, self._store, self._database = (
            files,
            tables,
            source.storage,
            source.database,
        )
        self.mended = 0
        self.example = ""
        """The fault of one file that was mended."""

    async def run(self, seconds: float, suspects: Iterable[bytes], unsent: Iterable[bytes]) -> None:
        """``seconds``: for how long the blobs of the table ``unread`` are read.

        ``suspects``: further blobs to read. ``unsent``: blobs that points name as damaged in the store. They
        are missing only if the target had them.
        """
        tables = self._tables
        async for rows in listed_blobs(self._files):
            tables.run_for_each("INSERT OR REPLACE INTO listed VALUES (?, ?, ?)", rows)
        tables.run("DELETE FROM sent WHERE name NOT IN (SELECT name FROM listed)")
        tables.run_for_each("INSERT OR IGNORE INTO chosen VALUES (?)", zip(suspects))
        await self._choose()
        for names in tables.chosen():
            await self._read(names)
        await self._read_due(monotonic() + seconds)
        tables.run("DELETE FROM dropped")
        tables.run_for_each("INSERT OR IGNORE INTO dropped VALUES (?, 0)", zip(unsent))
        tables.run(_NOTE_MISSING, MISSING)
        tables.run("DELETE FROM sizes WHERE name NOT IN (SELECT name FROM listed)")
        tables.run("INSERT OR REPLACE INTO sizes SELECT name, size FROM listed EXCEPT SELECT * FROM sizes")
        if self._store and tables.value("SELECT 1 FROM bad"):
            async for blobs in stored_blobs(self._database, self._fault):
                await self._mend(blobs)

    def forget_unneeded(self) -> None:
        """A finding ends with the last point that names its blob."""
        self._tables.run("DELETE FROM bad WHERE name NOT IN needed")

    def findings(self, limit: int) -> dict[bytes, str]:
        """Some of the faults that are not mended, by the names of their blobs."""
        rows = self._tables.run("SELECT name, fault FROM bad LIMIT ?", limit)
        return {name: _described(name, fault) for name, fault in rows}

    def _fault(self, name: bytes) -> str:
        return _described(name, self._tables.value("SELECT fault FROM bad WHERE name = ?", name) or "")

    async def _choose(self) -> None:
        """Only a read proves damage, so an unexpected size just adds a file to those that are read."""
        tables = self._tables
        tables.run(_CHOOSE)
        if self._store and tables.value("SELECT 1 FROM listed WHERE name NOT IN (SELECT name FROM sizes)"):
            async for blobs in stored_blobs(self._database, lambda name: tables.value(_NEW_SIZE, name)):
                odd = filter(None, await in_groups(self._name_if_odd, blobs))
                tables.run_for_each("INSERT OR IGNORE INTO chosen VALUES (?)", zip(odd))
        tables.run("DELETE FROM chosen WHERE name NOT IN needed OR name NOT IN (SELECT name FROM listed)")

    async def _name_if_odd(self, blob: Blob) -> bytes | None:
        """The name of a blob, unless its file has the size that it would get now."""
        assert self._store is not None
        name, label = bytes.fromhex(blob.name), await self._store.read_label(blob.name) or b""
        return (
            None if self._tables.value(_NEW_SIZE, name) == sealed_size(2 + len(label) + blob.size) else name
        )

    async def _read_due(self, deadline: float) -> None:
        """Each step is recorded, so the next check continues after the deadline or a kill."""
        tables = self._tables
        for ending, done in tables.run("SELECT ending, done FROM unread ORDER BY rowid").fetchall():
            after = done
            while names := [name for (name,) in tables.run(_UNREAD, after, ending)]:
                await self._read(names)
                tables.run("UPDATE unread SET done = ? WHERE ending = ?", after := names[-1], ending)
                if monotonic() >= deadline:
                    return
            tables.run("DELETE FROM unread WHERE ending = ?", ending)

    async def _read(self, names: Sequence[bytes]) -> None:
        async def fault_of(name: bytes) -> str:
            try:
                async for _ in self._files.read(blob_file(name.hex())):
                    pass
            except FILE_FAULTS as fault:
                return str(fault)
            return ""

        faults = dict(zip(names, await in_groups(fault_of, names), strict=True))
        self._tables.run_for_each("DELETE FROM bad WHERE name = ?", ((n,) for n in names if not faults[n]))
        bad = (pair for pair in faults.items() if pair[1])
        self._tables.run_for_each("INSERT OR REPLACE INTO bad VALUES (?, ?)", bad)

    async def _mend(self, blobs: Sequence[Blob]) -> None:
        sent: list[bytes] = []

        async def send(blob: Blob) -> None:
            assert self._store is not None
            try:
                await send_blob(self._files, self._store, blob, replace=True)
            except StorageFault:  # the store cannot read it either, so the finding stays
                return
            sent.append(bytes.fromhex(blob.name))

        try:
            await in_groups(send, blobs)
        finally:
            self.mended += len(sent)
            self.example = self._fault(sent[0]) if sent else self.example
            for table in ("sizes", "bad"):
                self._tables.run_for_each(f"DELETE FROM {table} WHERE name = ?", zip(sent))  # noqa: S608 - constants
            self._tables.run_for_each("INSERT OR IGNORE INTO sent VALUES (?)", zip(sent))


def _described(name: bytes, fault: str) -> str:
    return f"{blob_file(name.hex())} {MISSING}" if fault == MISSING else fault
