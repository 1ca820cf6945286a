"""Reads everything that the restore of one point would read, and names what is missing or damaged."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from bleepstore.metadata import Holder, MetadataFailed
from bleepstore.settings import Settings
from bleepstore.sqlite.copying import first_damage
from bleepstore.sqlite.foreign_schema import check_schema
from bleepstore.sqlite.scan import Scan
from bleepstore.sqlite.schema import connect
from bleepstore.storage import ENDINGS, Blob
from bleepstore.terminal import CommandFailed, counted, format_bar, format_bytes

from bleepstore_backend_local.backup.blobs import BATCH, LOOKUP_BATCH, fault_of_row, in_groups
from bleepstore_backend_local.backup.folder import DATABASE, check_names
from bleepstore_backend_local.backup.targets.database_files import rebuild
from bleepstore_backend_local.backup.targets.files import FILE_FAULTS, TargetFiles, blob_file
from bleepstore_backend_local.backup.targets.points import Point
from bleepstore_backend_local.backup.targets.saved_blobs import SavedBlobs
from bleepstore_backend_local.backup.targets.upkeep.key_check import check_keys


@dataclass(slots=True, kw_only=True)
class Findings:
    """It is true if a restore would fail or lose something."""

    files: dict[str, str] = field(default_factory=dict)
    """The faults of the files of the target, by their names."""
    objects: list[tuple[Holder, str]] = field(default_factory=list)
    others: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    """Facts that are not faults."""
    is_fatal: bool = False

    def __bool__(self) -> bool:
        return bool(self.files or self.objects or self.others)

    def lines(self) -> Iterator[str]:
        for holder, fault in self.objects:
            version = f" (version {holder.version})" if holder.version not in (None, "", "null") else ""
            which = " (unfinished upload)" if holder.upload else version
            yield f"{holder.bucket}/{holder.key}{which}: {fault}"
        shown = {fault for _, fault in self.objects}
        yield from (fault for fault in self.files.values() if fault not in shown)
        yield from self.others


class PointCheck:
    """Raises TargetFailed, and the errors of ``failures``."""

    def __init__(self, files: TargetFiles, point: Point, folder: Path) -> None:
        """``folder``: an empty one for the database."""
        self._files = files
        self._point = point
        self._folder = folder
        self._database = folder / DATABASE
        self._findings = Findings()
        self._faults = dict[str, str]()
        self._blobs = self._bytes = self._all_bytes = 0

    @property
    def read(self) -> str:
        return f"{counted(self._blobs, 'file')} ({format_bytes(self._bytes)})"

    def progress(self) -> str:
        if not self._all_bytes:
            return f"checking the database of backup {self._point.number}"
        return f"{format_bar(self._bytes, self._all_bytes)} {self.read} of {format_bytes(self._all_bytes)}"

    async def run(self, settings: Settings) -> Findings:
        findings = self._findings
        scan = Scan(self._database)
        await self._check_database()
        if findings:
            findings.is_fatal = True
            return findings
        if self._point.metadata_only:
            findings.notes.append("It has only metadata. The data of its objects was not checked.")
        else:
            await self._check_blobs(scan)
        async for inline in scan.inline_blobs(ENDINGS):
            if not inline.whole:
                self._faults[inline.name] = "its bytes in the database were damaged in the store"
        names = [*self._faults]
        for at in range(0, len(names), LOOKUP_BATCH):
            findings.objects += [
                (one, self._faults[one.blob]) for one in await scan.holders(names[at:][:LOOKUP_BATCH])
            ]
        named = {*findings.files.values(), *(fault for _, fault in findings.objects)}
        findings.others += sorted({*self._faults.values()} - named)
        report = await check_keys(self._point, self._database, SavedBlobs(self._files), settings)
        findings.others += report.faults
        findings.notes += report.notes
        return findings

    async def _check_database(self) -> None:
        point = self._point
        findings = self._findings
        try:
            await rebuild(self._files, point, self._database)
        except FILE_FAULTS as fault:
            for name in (point.base_file, point.file):
                if text := await self._fault_of(name):
                    findings.files[name] = text
            findings.files = findings.files or {point.file: str(fault)}
            return
        try:
            check_schema(self._database)
            if (damage := await asyncio.to_thread(first_damage, self._database)) is not None:
                findings.others.append(f"The database is damaged: {damage}")
            elif not point.metadata_only:
                check_names(self._database)
        except (CommandFailed, MetadataFailed) as error:
            findings.others.append(str(error).replace(f"{self._database}:", "The database"))

    async def _fault_of(self, name: str) -> str:
        try:
            async for _ in self._files.read(name):
                pass
        except FILE_FAULTS as fault:
            return str(fault)
        return ""

    async def _check_blobs(self, scan: Scan) -> None:
        """The names go through a table, because many objects can share one blob."""
        with contextlib.closing(connect(self._folder / "blobs.db", read_only=False)) as table:
            table.executescript(
                "PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF; "
                "CREATE TABLE blobs (name, size, PRIMARY KEY (name, size)) WITHOUT ROWID; BEGIN"
            )
            async for blob in scan.blobs(ENDINGS):
                if fault := fault_of_row(blob):
                    self._faults[str(blob.name)] = fault
                else:
                    table.execute("INSERT OR IGNORE INTO blobs VALUES (?, ?)", (blob.name, blob.size))
            self._all_bytes = int(table.execute("SELECT total(size) FROM blobs").fetchone()[0])
            rows = table.execute("SELECT name, size FROM blobs")
            while batch := rows.fetchmany(BATCH):
                await self._read_blobs([Blob(name=name, size=size) for name, size in batch])

    async def _read_blobs(self, blobs: Sequence[Blob]) -> None:
        saved = SavedBlobs(self._files)
        unsent = set(self._point.damaged)

        async def read(blob: Blob) -> None:
            left = blob.size
            try:
                reader = await saved.open(blob)
                try:
                    async for piece in reader:
                        self._bytes, left = self._bytes + len(piece), left - len(piece)
                finally:
                    await reader.close()
            except FILE_FAULTS as fault:
                if blob.name in unsent:
                    self._faults[blob.name] = "it was damaged or missing in the store, and was not saved"
                else:
                    self._faults[blob.name] = self._findings.files[blob_file(blob.name)] = str(fault)
            self._blobs, self._bytes = self._blobs + 1, self._bytes + left

        await in_groups(read, blobs)
