"""Exports to a local directory: a file ``DIRECTORY/BUCKET/KEY`` for each object, and an index.

A file becomes visible when it is complete. Then its line is added to the index.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
from collections.abc import AsyncGenerator, Callable
from contextlib import ExitStack
from pathlib import Path

from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, ObjectRecord
from bleepstore.objects.file_tree import (
    DISK_ERRORS,
    FileTree,
    has_size_and_time,
    partial_file,
    write_pieces,
    write_whole,
)
from bleepstore.terminal import CommandFailed

from bleepstore_transfer.batched_calls import BatchedCalls
from bleepstore_transfer.export_targets import State, Target
from bleepstore_transfer.import_sources import PIECE, SMALL
from bleepstore_transfer.run_report import ObjectFault, Report
from bleepstore_transfer.tree_index import IndexWriter, line_of
from bleepstore_transfer.tree_names import INDEX, PARTIAL

MAX_PATHS = 1000
"""Maximum of remembered paths."""


class TreeTarget(Target):
    at_once = 64

    def __init__(self, root: Path, services: Services) -> None:
        self._root = root
        self._metadata = services.metadata
        self._new_id: Callable[[], str] = services.new_id
        self._closing = ExitStack()
        self._index: IndexWriter | None = None
        self._report: Report | None = None
        self._tree = FileTree(root)
        self._paths: dict[str, tuple[str, str]] = {}
        """Results of :meth:`_path` for keys that :meth:`put` may be called with next."""
        self._lstat = BatchedCalls(os.lstat)
        self._put = BatchedCalls(self._put_whole)

    async def start(self, report: Report, *, dry_run: bool) -> None:
        """Create the directory, and read the index of earlier exports. Raises CommandFailed."""
        self._report = report
        try:
            if dry_run:
                if self._root.exists() and not self._root.is_dir():
                    raise NotADirectoryError(None, "not a directory")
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
        self._paths.clear()
        self._tree.forget()
        if self._index is not None:
            with contextlib.suppress(OSError):
                self._tree.make_folders(self._root / bucket.name)

    # --- names ------------------------------------------------------------------------------------------

    async def _path(self, bucket: BucketRecord, key: str) -> tuple[str, str]:
        """The path of an object relative to the directory, and the reason if it is escaped."""
        return await self._tree.path_of(self._metadata, bucket, key, folder=f"{bucket.name}/")

    # --- objects ----------------------------------------------------------------------------------------

    async def state(self, bucket: BucketRecord, row: ObjectRecord) -> State:
        """Compare size and time. If they match, update the index. Raises ObjectFault."""
        if len(self._paths) > MAX_PATHS:  # from objects that differ, and are not overwritten
            self._paths.clear()
        path, escape_reason = await self._path(bucket, row.key)
        self._paths[row.key] = path, escape_reason
        try:
            status = await self._lstat(self._root / path)
        except (FileNotFoundError, NotADirectoryError):
            return State.ABSENT
        except OSError as error:
            raise ObjectFault(error.strerror or str(error)) from error
        if not has_size_and_time(status, row):
            return State.OTHER
        self._paths.pop(row.key, None)
        self._update_index(bucket, path, row)
        return State.SAME

    async def put(self, bucket: BucketRecord, row: ObjectRecord, pieces: AsyncGenerator[bytes, None]) -> None:
        """Write a temporary file and rename it. Raises ObjectFault."""
        known = self._paths.pop(row.key, None)
        path, reason = await self._path(bucket, row.key) if known is None else known
        place = self._root / path
        try:
            if row.size <= SMALL:
                data = b"".join([piece async for piece in pieces])
                await self._put((place, row, data))
            else:
                await self._put_pieces(place, row, pieces)
        except OSError as error:
            if error.errno in DISK_ERRORS:
                raise CommandFailed(f"{self._root}: {error.strerror}") from error
            raise ObjectFault(f"{path}: {error.strerror or error}") from error
        self._update_index(bucket, path, row)
        if reason and self._report is not None:
            self._report.add_note(
                "escaped", bucket.name, row.key, f"saved as {path} because {reason}", path=path
            )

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

    def _update_index(self, bucket: BucketRecord, path: str, row: ObjectRecord) -> None:
        line = line_of(bucket.name, path, row)
        if self._index is not None and not self._index.has(path, line):
            self._index.add(path, line)

    async def read(self, bucket: BucketRecord, row: ObjectRecord) -> AsyncGenerator[bytes, None]:
        path, _ = await self._path(bucket, row.key)
        try:
            with (self._root / path).open("rb", buffering=0) as file:
                while piece := await asyncio.to_thread(file.read, PIECE):
                    yield piece
        except OSError as error:
            raise ObjectFault(f"{path}: {error.strerror or error}") from error
