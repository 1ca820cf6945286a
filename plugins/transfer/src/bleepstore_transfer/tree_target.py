"""Exports to a local directory: a file ``DIRECTORY/BUCKET/KEY`` for each object, and an index.

A file becomes visible when it is complete. Then its line is added to the index. Size and time show that a
file is unchanged since then, and only the line shows which object it is a copy of.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import stat
from collections.abc import AsyncGenerator, Callable, Sequence
from contextlib import ExitStack, aclosing
from dataclasses import dataclass
from pathlib import Path

from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, ObjectRecord
from bleepstore.objects.file_tree import (
    DISK_ERRORS,
    FileTree,
    has_size_and_time,
    partial_file,
    set_time,
    write_pieces,
    write_whole,
)
from bleepstore.terminal import CommandFailed

from bleepstore_transfer.batched_calls import BatchedCalls
from bleepstore_transfer.export_targets import Comparison, Original, State, Target
from bleepstore_transfer.import_sources import PIECE, SMALL
from bleepstore_transfer.run_report import ObjectFault, Report
from bleepstore_transfer.tree_index import Index, IndexWriter, line_of
from bleepstore_transfer.tree_names import INDEX, PARTIAL


@dataclass(slots=True)
class _Place:
    path: str
    """Relative to the directory."""
    escape_reason: str
    has_other_time: bool = False
    """Whether the file there has another time than its object."""
    refused: Sequence[str] = ()
    """The properties that the line of a new file lacks."""


class TreeTarget(Target):
    at_once = 64

    def __init__(self, root: Path, services: Services) -> None:
        self._root = root
        self._metadata = services.metadata
        self._new_id: Callable[[], str] = services.new_id
        self._closing = ExitStack()
        self._index = Index(root / INDEX)
        self._report: Report | None = None
        self._tree = FileTree(root)
        self._places: dict[str, _Place] = {}
        """The objects that are being exported, by key."""
        self._lstat = BatchedCalls(os.lstat)
        self._put = BatchedCalls(self._put_whole)

    async def start(self, report: Report, *, dry_run: bool) -> None:
        """Create the directory, and read the index of earlier exports. Raises CommandFailed."""
        self._report = report
        try:
            if dry_run:
                if self._root.exists() and not self._root.is_dir():
                    raise NotADirectoryError(None, "not a directory")
                await asyncio.to_thread(self._index.load)
                return
            self._root.mkdir(mode=0o700, parents=True, exist_ok=True)
            self._index = await asyncio.to_thread(
                self._closing.enter_context, IndexWriter(self._root / INDEX)
            )
            # The index is locked now, so these files are from an interrupted export, not from a running one.
            for leftover in self._root.glob(f"{PARTIAL}*"):
                leftover.unlink()
            self._tree.spelling.probe(f"{PARTIAL}{self._new_id()}")
        except OSError as error:
            raise CommandFailed(f"{error.filename or self._root}: {error.strerror or error}") from error

    async def stop(self) -> None:
        await asyncio.to_thread(self._closing.close)

    async def bucket(self, bucket: BucketRecord) -> None:
        """Create the folder, also for an empty bucket. If this fails, its objects are reported later."""
        self._tree.forget()
        if isinstance(self._index, IndexWriter):
            with contextlib.suppress(OSError):
                self._tree.make_folders(self._root / bucket.name)

    # --- objects ----------------------------------------------------------------------------------------

    async def _place(self, original: Original) -> _Place:
        key = original.row.key
        place = self._places.get(key)
        if place is None:
            bucket = original.bucket
            place = _Place(*await self._tree.path_of(self._metadata, bucket, key, folder=f"{bucket.name}/"))
            self._places[key] = place
        return place

    def release(self, key: str) -> None:
        self._places.pop(key, None)

    async def compare(self, original: Original) -> Comparison:
        """Compare the file with its line in the index, and the line with the row. Raises ObjectFault."""
        row = original.row
        place = await self._place(original)
        try:
            status = await self._lstat(self._root / place.path)
        except (FileNotFoundError, NotADirectoryError):
            return Comparison(State.ABSENT)
        except OSError as error:
            raise ObjectFault(error.strerror or str(error)) from error
        if not stat.S_ISREG(status.st_mode) or status.st_size != row.size:
            return Comparison(State.OTHER)
        place.has_other_time = not has_size_and_time(status, row)
        if place.has_other_time or not self._index.has_bytes_of(place.path, row):
            # The file will be read, and may get a new time, so it must not be behind a link.
            await self._make_folders(place)
            return Comparison(State.UNPROVEN)
        return Comparison(State.SAME)

    async def _make_folders(self, place: _Place) -> None:
        try:
            await asyncio.to_thread(self._tree.make_folders, (self._root / place.path).parent)
        except OSError as error:
            raise _fault(place, error) from error

    async def put(self, original: Original) -> None:
        """Write a temporary file and rename it. Raises ObjectFault."""
        row = original.row
        place = await self._place(original)
        try:
            async with aclosing(original.read()) as pieces:
                if row.size <= SMALL:
                    data = b"".join([piece async for piece in pieces])
                    await self._put((self._root / place.path, row, data))
                else:
                    await self._put_pieces(self._root / place.path, row, pieces)
        except OSError as error:
            if error.errno in DISK_ERRORS:
                raise CommandFailed(f"{self._root}: {error.strerror}") from error
            raise _fault(place, error) from error
        place.has_other_time = False
        place.refused = self._update_index(original, place)
        if place.escape_reason and self._report is not None:
            text = f"saved as {place.path} because {place.escape_reason}"
            self._report.add_note("escaped", original.bucket.name, row.key, text, path=place.path)

    async def complete(self, original: Original, *, is_new: bool) -> list[str]:
        """Update the line of a file that was there. Raises ObjectFault."""
        place = await self._place(original)
        if place.has_other_time and isinstance(self._index, IndexWriter):
            # An import uses a line only if the file has its time.
            try:
                await asyncio.to_thread(set_time, self._root / place.path, original.row)
            except OSError as error:
                raise _fault(place, error) from error
        refused = place.refused if is_new else self._update_index(original, place)
        return [f"{name}, which an import would refuse" for name in refused]

    def _put_whole(self, file: tuple[Path, ObjectRecord, bytes]) -> None:
        """Write a small file, in a thread. Raises OSError."""
        place, row, data = file
        self._tree.make_folders(place.parent)
        with self._partial() as partial:
            write_whole(partial, row, data)
            partial.replace(place)

    async def _put_pieces(self, place: Path, row: ObjectRecord, pieces: AsyncGenerator[bytes, None]) -> None:
        await asyncio.to_thread(self._tree.make_folders, place.parent)
        with self._partial() as partial:
            await write_pieces(partial, row, pieces)
            await asyncio.to_thread(partial.replace, place)

    def _partial(self) -> contextlib.AbstractContextManager[Path]:
        return partial_file(self._root / f"{PARTIAL}{self._new_id()}")

    def _update_index(self, original: Original, place: _Place) -> list[str]:
        """Returns the properties that the line lacks."""
        line, refused = line_of(original.bucket.name, place.path, original.row, original.lock)
        if isinstance(self._index, IndexWriter) and not self._index.has(place.path, line):
            self._index.add(line)
        return refused

    async def read(self, original: Original) -> AsyncGenerator[bytes, None]:
        place = await self._place(original)
        try:
            with (self._root / place.path).open("rb", buffering=0) as file:
                while piece := await asyncio.to_thread(file.read, PIECE):
                    yield piece
        except OSError as error:
            raise _fault(place, error) from error


def _fault(place: _Place, error: OSError) -> ObjectFault:
    return ObjectFault(f"{place.path}: {error.strerror or error}")
