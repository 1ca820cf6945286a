"""Compares the blobs at a target with those that its points need, and sends bad ones again."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from pathlib import Path
from time import monotonic

from bleepstore.sqlite.scan import Scan
from bleepstore.storage import ENDINGS, Blob, StorageFault

from bleepstore_backend_local.backup.blobs import AT_ONCE, BATCH, fault_of_row, in_groups
from bleepstore_backend_local.backup.small_blobs import read_labels
from bleepstore_backend_local.backup.targets.encryption import encrypted_size
from bleepstore_backend_local.backup.targets.files import TargetFiles, blob_file
from bleepstore_backend_local.backup.targets.saved_blobs import listed_blobs, send_blob
from bleepstore_backend_local.backup.targets.source_store import Source
from bleepstore_backend_local.backup.targets.upkeep.blob_tables import BlobTables
from bleepstore_backend_local.backup.targets.upkeep.check_reads import CheckReads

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
_RESENT = """
    SELECT count(*), min(name) FROM vanished
    WHERE name IN sent AND name IN chosen AND name NOT IN (SELECT name FROM bad)"""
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

    def __init__(self, files: TargetFiles, tables: BlobTables, source: Source, reads: CheckReads) -> None:
        self._files = files
        self._tables = tables
        self._reads = reads
        self._store = source.storage
        self._database = source.database
        self.mended = 0
        """The number of files that were sent again, also by the run, and are intact now."""
        self.example = ""
        """The fault of one of them."""
        self.spoilt: list[str] = []
        """The faults of the files that were bad again right after they were sent."""
        self.is_late = False
        """The time has ended before all blobs that are due were read."""

    async def compare(self, suspects: Iterable[bytes]) -> None:
        """List the blobs, and read ``suspects`` and others that may be bad."""
        tables = self._tables
        async for rows in listed_blobs(self._files):
            tables.run_for_each("INSERT OR REPLACE INTO listed VALUES (?, ?, ?)", rows)
        tables.run_for_each("INSERT OR IGNORE INTO chosen VALUES (?)", zip(suspects))
        tables.run("INSERT OR IGNORE INTO chosen SELECT name FROM vanished WHERE name IN sent")
        await self._choose()
        for names in tables.chosen():
            self._note(names, await in_groups(self._read_now, names))
        self.mended, example = tables.run(_RESENT).fetchone()
        self.example = _described(example, MISSING) if example else ""
        tables.run("DELETE FROM vanished")
        tables.run("INSERT INTO vanished SELECT name FROM sent EXCEPT SELECT name FROM listed")
        tables.run("DELETE FROM sent WHERE name IN vanished")
        tables.run("INSERT OR IGNORE INTO sent SELECT name FROM listed")

    async def read_and_mend(self, seconds: float, unsent: Iterable[bytes]) -> None:
        """``seconds``: for how long the blobs of the table ``unread`` are read.

        ``unsent``: blobs that points name as damaged in the store. They are missing only if the target had
        them.
        """
        tables = self._tables
        await self._read_due(monotonic() + seconds)
        tables.run("DELETE FROM dropped")
        tables.run_for_each("INSERT OR IGNORE INTO dropped VALUES (?, 0)", zip(unsent))
        tables.run(_NOTE_MISSING, MISSING)
        tables.run("DELETE FROM sizes WHERE name NOT IN (SELECT name FROM listed)")
        tables.run("INSERT OR REPLACE INTO sizes SELECT name, size FROM listed EXCEPT SELECT * FROM sizes")
        if self._store and tables.value("SELECT 1 FROM bad"):
            async for blobs in stored_blobs(self._database, self._fault):
                await self._mend(blobs)

    def is_listed(self, file: str) -> bool:
        return bool(self._tables.value("SELECT 1 FROM listed WHERE name = ?", bytes.fromhex(file[-32:])))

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
                odd = await self._odd_names(blobs)
                tables.run_for_each("INSERT OR IGNORE INTO chosen VALUES (?)", zip(odd))
        tables.run("DELETE FROM chosen WHERE name NOT IN needed OR name NOT IN (SELECT name FROM listed)")

    async def _odd_names(self, blobs: Sequence[Blob]) -> list[bytes]:
        """The names of the blobs whose files do not have the size that they would get now."""
        assert self._store is not None
        labels = await read_labels(self._store, [blob.name for blob in blobs])
        odd = []
        for blob in blobs:
            name = bytes.fromhex(blob.name)
            expected = encrypted_size(2 + len(labels.get(blob.name, b"")) + blob.size)
            if self._tables.value(_NEW_SIZE, name) != expected:
                odd.append(name)
        return odd

    async def _read_due(self, deadline: float) -> None:
        """Each step is recorded, so the next check continues after the deadline or a kill."""
        tables = self._tables
        for ending, done in tables.run("SELECT ending, done FROM unread ORDER BY rowid").fetchall():
            after = done
            while names := [name for (name,) in tables.run(_UNREAD, after, ending)]:
                faults = await self._read_in_turn(names)
                self._note(names[: len(faults)], faults)
                after = [after, *names][len(faults)]
                tables.run("UPDATE unread SET done = ? WHERE ending = ?", after, ending)
                self._reads.save()
                if len(faults) < len(names):
                    return
                if monotonic() >= deadline:
                    self.is_late = True
                    return
            tables.run("DELETE FROM unread WHERE ending = ?", ending)

    async def _read_in_turn(self, names: Sequence[bytes]) -> list[str]:
        """The faults of as many blobs as the limit allows."""
        if not self._reads.is_limited:
            return await in_groups(self._read_now, names)
        faults = []
        for name in names:
            if (fault := await self._reads.read_blob(blob_file(name.hex()))) is None:
                break
            faults.append(fault)
        return faults

    async def _read_now(self, name: bytes) -> str:
        size = self._tables.value("SELECT size FROM listed WHERE name = ?", name)
        return await self._reads.read_now(blob_file(name.hex()), size)

    def _note(self, names: Sequence[bytes], faults: Sequence[str]) -> None:
        pairs = [*zip(names, faults, strict=True)]
        self._tables.run_for_each("DELETE FROM bad WHERE name = ?", ((n,) for n, fault in pairs if not fault))
        self._tables.run_for_each("INSERT OR REPLACE INTO bad VALUES (?, ?)", (p for p in pairs if p[1]))

    async def _mend(self, blobs: Sequence[Blob]) -> None:
        sent: dict[bytes, int] = {}

        async def send(blob: Blob) -> None:
            assert self._store is not None
            if len(self.spoilt) >= AT_ONCE and not (sent or self.mended):
                return  # the target spoils each file, and each run tries again
            try:
                size = await send_blob(self._files, self._store, blob, replace=True)
            except StorageFault:  # the store cannot read it either, so the finding stays
                return
            if fault := await self._reads.read_now(blob_file(blob.name)):
                self.spoilt.append(fault)
            else:
                sent[bytes.fromhex(blob.name)] = size

        try:
            await in_groups(send, blobs)
        finally:
            self.mended += len(sent)
            self.example = self._fault(min(sent)) if sent else self.example
            for table in ("vanished", "bad"):
                self._tables.run_for_each(f"DELETE FROM {table} WHERE name = ?", zip(sent))  # noqa: S608 - constants
            self._tables.run_for_each("INSERT OR REPLACE INTO sizes VALUES (?, ?)", sent.items())
            self._tables.run_for_each("INSERT OR IGNORE INTO sent VALUES (?)", zip(sent))


def _described(name: bytes, fault: str) -> str:
    return f"{blob_file(name.hex())} {MISSING}" if fault == MISSING else fault
