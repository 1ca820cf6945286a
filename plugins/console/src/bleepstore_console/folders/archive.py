"""Downloads of several objects as a ZIP archive, which is made while it is sent.

The content is not compressed. It has the form of compressed data all the same, because programs that read an
archive from its beginning, such as Java's, accept no other form if the size of a file follows its content.
Authority: https://pkware.cachefly.net/webdocs/casestudies/APPNOTE.TXT, 4.3.9 and 4.4.5
"""

from __future__ import annotations

import struct
import zipfile
from collections.abc import AsyncGenerator, AsyncIterator, Iterator, Sequence
from contextlib import aclosing
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime
from urllib.parse import quote

from bleepstore.client import Client, ClientError, Reply
from bleepstore.client.pages import in_turns
from starlette.responses import Response, StreamingResponse

from bleepstore_console.allowance import NO_ALLOWANCE, Memory
from bleepstore_console.client_calls import pages_of_keys
from bleepstore_console.file_dates import DATE
from bleepstore_console.folders.local_names import LocalNames
from bleepstore_console.folders.zip_directory import directory_end, directory_record
from bleepstore_console.visitor import Visitor, screen

MAX_KEYS = 100_000
"""Maximum keys in one form. A folder can have more objects."""
NOTES = "About this archive.txt"
EARLIEST = datetime(1980, 1, 1, tzinfo=UTC)
LATEST = datetime(2107, 12, 31, tzinfo=UTC)
PIECE = 64 * 1024
ENTRY_MEMORY = 150
"""Bytes for an object until the archive ends, in addition to its names."""


class _Output:
    """What was written to the archive and not sent yet."""

    def __init__(self) -> None:
        self._pieces: list[bytes] = []
        self._size = 0
        self.written = 0

    def write(self, data: bytes) -> int:
        self._pieces.append(bytes(data))
        self._size += len(data)
        self.written += len(data)
        return len(data)

    def flush(self) -> None:
        """Do nothing: :meth:`take` sends."""

    def close(self) -> None:
        """Do nothing."""

    def take(self, minimum: int = 0) -> Iterator[bytes]:
        """Yield all in one piece, if it has at least ``minimum`` bytes."""
        if self._size > minimum:
            yield b"".join(self._pieces)
            self._pieces.clear()
            self._size = 0


class Archive:
    """An archive of objects of one bucket."""

    def __init__(self, client: Client, bucket: str, prefix: str, memory: Memory) -> None:
        """Begin an archive whose names omit ``prefix``. Its directory counts against ``memory``."""
        self._client = client
        self._bucket = bucket
        self._prefix = prefix
        self._memory = memory
        self._names = LocalNames(memory.reserve)
        self._names.file(NOTES)
        self._output = _Output()
        self._zip = zipfile.ZipFile(self._output, "w", zipfile.ZIP_DEFLATED, compresslevel=0)
        self._directory: list[bytes] = []
        self._renamed: list[str] = []
        self._missing: list[str] = []
        self._first_left_out: str | None = None

    async def pieces(self, keys: Sequence[str]) -> AsyncIterator[bytes]:
        """The archive. A key with a slash at its end stands for all objects below it."""
        async for key in self._expanded(keys):
            try:
                async with aclosing(self._object(key)) as pieces:
                    async for piece in pieces:
                        yield piece
            except ClientError as error:
                if error.code != NO_ALLOWANCE:
                    raise
                self._first_left_out = key
                break
        async for piece in self._end():
            yield piece

    async def _expanded(self, keys: Sequence[str]) -> AsyncIterator[str]:
        async for key in in_turns(keys):
            if key and not key.endswith("/"):
                yield key
                continue
            async for page in pages_of_keys(self._client, self._bucket, key):
                for below in page:
                    yield below

    async def _end(self) -> AsyncIterator[bytes]:
        """The notes and the directory."""
        if self._renamed or self._missing or self._first_left_out is not None:
            with self._zip.open(_entry(NOTES, datetime.now(UTC)), "w") as file:
                async for line in in_turns(self._notes()):
                    file.write(f"{line}\r\n".encode())
                    for piece in self._output.take(PIECE):
                        yield piece
            self._list_entry()
        offset = self._output.written
        async for record in in_turns(self._directory):
            self._output.write(record)
            for piece in self._output.take(PIECE):
                yield piece
        self._output.write(directory_end(len(self._directory), self._output.written - offset, offset))
        for piece in self._output.take():
            yield piece

    def _list_entry(self) -> None:
        """Move the entry that was just written from zipfile's directory into ours."""
        self._directory.append(directory_record(self._zip.filelist.pop()))
        self._zip.NameToInfo.clear()

    async def _object(self, key: str) -> AsyncGenerator[bytes, None]:
        self._memory.reserve(ENTRY_MEMORY + 2 * len(key.encode()))
        try:
            reply = await self._client.get_object(self._bucket, key)
        except ClientError as error:
            # It was deleted, or the visitor may list it but not read it.
            self._missing.append(f"{key}: {error.message or error.code}")
            return
        async with reply:
            size = int(reply.headers.get("content-length", 0))
            name = key.removeprefix(self._prefix)
            if not name and not size:  # the marker of the folder itself
                return
            if name.endswith("/") and not size:
                self._zip.mkdir(_entry(self._names.folder(name), _date(reply)))
                self._list_entry()
                return
            entry = _entry(self._names.file(name), _date(reply))
            if entry.filename != name:
                self._renamed.append(f"{entry.filename}  was  {name}")
            entry.file_size = size
            with self._zip.open(entry, "w", force_zip64=size >= zipfile.ZIP64_LIMIT // 2) as file:
                async for data in reply:
                    file.write(data)
                    for piece in self._output.take(PIECE):
                        yield piece
            self._list_entry()
        for piece in self._output.take(PIECE):
            yield piece

    def _notes(self) -> Iterator[str]:
        if self._first_left_out is not None:
            yield "This archive is incomplete, because it has too many names. Download fewer folders."
            yield from (f"It ends before {self._first_left_out}", "")
        if self._renamed:
            yield "These names cannot be used on all disks, and were replaced:"
            yield from ("", *self._renamed, "")
        if self._missing:
            yield "These objects are not in the archive:"
            yield from ("", *self._missing, "")


def _entry(path: str, date: datetime) -> zipfile.ZipInfo:
    """The description of a file or folder, with its date."""
    entry = zipfile.ZipInfo(path, date.timetuple()[:6])
    entry.CRC = entry.compress_size = 0
    entry.compress_type = zipfile.ZIP_STORED if path.endswith("/") else zipfile.ZIP_DEFLATED
    entry._compresslevel = 0  # type: ignore[attr-defined]  # it has no public name before Python 3.13
    entry.external_attr = (0o40755 << 16) | 0x10 if path.endswith("/") else 0o100644 << 16
    # The date above has no time zone, this one is UTC.
    entry.extra = struct.pack("<HHBi", 0x5455, 5, 1, min(int(date.timestamp()), 2**31 - 1))
    return entry


def _date(reply: Reply) -> datetime:
    """The date of the file from which the object was made, if it is known."""
    try:
        date = datetime.fromtimestamp(float(reply.headers.get(f"x-amz-meta-{DATE}", "")), UTC)
    except (ValueError, OverflowError, OSError):
        date = parsedate_to_datetime(reply.headers["last-modified"])
    return min(max(date, EARLIEST), LATEST)


def _response(visitor: Visitor, keys: Sequence[str], prefix: str) -> Response:
    bucket = visitor.bucket
    name = quote(f"{prefix.rstrip('/').rpartition('/')[2] or bucket}.zip", safe="")
    return StreamingResponse(
        Archive(visitor.client, bucket, prefix, visitor.memory).pieces(keys),
        headers={"content-disposition": f"attachment; filename*=UTF-8''{name}"},
        media_type="application/zip",
    )


async def download_folder(visitor: Visitor) -> Response:
    """All objects below a prefix."""
    prefix = visitor.query.get("prefix", "")
    await visitor.client.list_objects(visitor.bucket, prefix=prefix, limit=1)
    return _response(visitor, [prefix], prefix)


async def download_selection(visitor: Visitor) -> Response:
    """The objects and folders that were chosen in a form."""
    form = await visitor.large_form(MAX_KEYS)
    keys = [str(key) for field in ("folder", "key") for key in form.getlist(field)]
    prefix = str(form.get("prefix", ""))
    if not keys:
        raise ClientError(400, "NothingChosen", "Select at least one object or folder.")
    return _response(visitor, keys, prefix)


routes = [
    screen("/buckets/{bucket}/archive", download_folder),
    screen("/buckets/{bucket}/archive", download_selection, methods=["POST"]),
]
