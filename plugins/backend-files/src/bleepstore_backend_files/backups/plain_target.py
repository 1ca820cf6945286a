"""A folder for backups at a ``file://`` URL on Windows, which lacks the calls of the other modules.

It has the files of :class:`~bleepstore_backend_files.backend.FilesBackend`, so a target can move between the
systems. It cannot serve the folder: it keeps no headers, and other programs must not change its files.
"""

from __future__ import annotations

import contextlib
import os
import re
import stat
from collections.abc import AsyncIterator, Iterable
from pathlib import Path
from typing import IO, Any, NoReturn

from bleepstore.storage import (
    Blob,
    BlobMissing,
    BlobReader,
    Buffer,
    Capabilities,
    Layout,
    StorageFault,
    StoreMismatch,
    Target,
    TokenMismatch,
    Unsupported,
)
from bleepstore.storage.disk_files import (
    file_calls,
    is_present,
    lock,
    open_lock,
    open_locked,
    sync_file,
    write_all,
    write_file,
)
from bleepstore.storage.native import RESERVED, NativeBackend, NativeStaged, UpstreamObject
from bleepstore.storage.threads import Calls

from bleepstore_backend_files.faults import faults

THREADS = 8
PIECE = 1024 * 1024
MARK = f"{RESERVED}/store"
DRAFTS = f"{RESERVED}/drafts"
FORMAT = "1"
_NAME_SURROGATE = 0x20000000
"""This bit is in the reparse tags of symbolic links and junctions, but not in those of cloud files."""


class PlainTarget(NativeBackend):
    """A backup target in a folder.

    It follows no link below the folder, because other people may have written there.
    """

    capabilities = Capabilities(layout=Layout.NATIVE, inline=False)

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self.calls = Calls("files", THREADS, faults)

    def path(self, name: str) -> Path:
        """The path of a file, which must not be behind a link. Raises Unsupported, OSError."""
        path = self._folder
        for segment in name.split("/"):
            path /= segment
            if segment in ("", ".", "..") or re.search(r"[\\:]", segment) or _is_link(path):
                raise Unsupported(f"{name} is behind a link, or is not a valid file name")
        return path

    def name_of(self, bucket: str, key: str) -> str:
        return f"{bucket}/{key}"

    async def read_owner(self) -> str | None:
        return await self.calls.run(MARK, self._owner)

    def _owner(self) -> str | None:
        mark = self.path(MARK)
        if not is_present(mark):
            return None
        with mark.open("rb") as file:
            owner, _, version = file.read(200).decode(errors="replace").strip().partition(" ")
        if version != FORMAT:
            raise StoreMismatch(f"{mark} has format {version!r}, but backups have {FORMAT}")
        return owner

    async def start(self, store_id: str, *, fresh: bool) -> None:
        await self.calls.run(MARK, self._mark, store_id)

    def _mark(self, store_id: str) -> None:
        owner = self._owner()
        if owner is None:
            self.path(RESERVED).mkdir(exist_ok=True)
            write_file(self.path(f"{RESERVED}/.gitignore"), b"*\n")
            write_file(self.path(MARK), f"{store_id} {FORMAT}\n".encode())
        elif owner != store_id:
            raise StoreMismatch(f"{self._folder} is served by the store {owner}")

    async def stop(self) -> None:
        await self.calls.stop()

    async def stage(
        self, name: str, *, size: int | None = None, target: Target | None = None
    ) -> NativeStaged:
        if target is None:
            raise Unsupported(f"{name}: a file needs its bucket and key")
        draft = await self.calls.run(DRAFTS, self._new_draft, name)
        return _Write(self, self.name_of(target.bucket, target.key), draft)

    def _new_draft(self, name: str) -> IO[bytes]:
        self.path(DRAFTS).mkdir(exist_ok=True)  # it fails if the disk was removed
        return open_locked(self.path(f"{DRAFTS}/{name}"))

    async def abandoned(self) -> Iterable[str]:
        await self.calls.run(DRAFTS, self._remove_unlocked_drafts)
        return ()

    def _remove_unlocked_drafts(self) -> None:
        for draft in self._files(DRAFTS):
            with contextlib.suppress(OSError):
                path = self.path(draft.name)
                with open_lock(path) as file:
                    if lock(file):
                        path.unlink()

    async def stat(self, name: str) -> UpstreamObject | None:
        return await self.calls.run(name, self.describe, name)

    def describe(self, name: str) -> UpstreamObject | None:
        """The state of a regular file, or ``None`` if there is none. Raises Unsupported, OSError."""
        with contextlib.suppress(FileNotFoundError, NotADirectoryError):
            status = self.path(name).stat()
            if stat.S_ISREG(status.st_mode):
                return _described(name, status)
        return None

    async def open(self, blob: Blob, start: int = 0, length: int | None = None) -> BlobReader:
        end = blob.size if length is None else min(blob.size, start + length)
        return _Read(self.calls, blob.name, await self.calls.run(blob.name, self._open, blob), start, end)

    def _open(self, blob: Blob) -> IO[bytes]:
        with contextlib.ExitStack() as stack:
            file = stack.enter_context(open(self.path(blob.name), "rb", buffering=0, opener=file_calls.open))
            if blob.token not in (None, _described(blob.name, os.fstat(file.fileno())).token):
                raise TokenMismatch(f"{blob.name} has changed")
            stack.pop_all()
        return file

    async def delete(self, name: str, *, token: str | None = None) -> None:
        await self.calls.run(name, self._delete, name, token)

    def _delete(self, name: str, token: str | None) -> None:
        file = self.describe(name)
        if file is not None and token in (None, file.token):
            self.path(name).unlink(missing_ok=True)

    async def objects(
        self, bucket: str, *, prefix: str = "", after: str = ""
    ) -> AsyncIterator[UpstreamObject]:
        for file in await self.calls.run(bucket, self._files, bucket):
            if file.key.startswith(prefix) and file.name > after:
                yield file

    def _files(self, folder: str) -> list[UpstreamObject]:
        files = []
        with contextlib.suppress(FileNotFoundError, NotADirectoryError):
            for entry in [*os.scandir(self.path(folder))]:
                name = f"{folder}/{entry.name}"
                status = entry.stat(follow_symlinks=False)
                if stat.S_ISREG(status.st_mode):
                    files.append(_described(name, status))
                elif not _is_link(Path(entry)):
                    files += self._files(name)
        return sorted(files, key=lambda file: file.name)

    def _refuse(self, *_: Any, **__: Any) -> NoReturn:
        raise Unsupported("this folder is only for backups")

    buckets = stage_copy = begin_upload = stage_part = stage_part_copy = _refuse
    stage_upload = abort_upload = _refuse


class _Write(NativeStaged):
    """The draft stays locked until it has its name, or is removed."""

    def __init__(self, target: PlainTarget, name: str, draft: IO[bytes]) -> None:
        self.name = name
        self._target = target
        self._draft = draft

    async def write(self, data: Buffer) -> None:
        await self._target.calls.run(self.name, lambda: write_all(self._draft.fileno(), data))

    async def seal(self) -> str:
        await self._target.calls.run(self.name, lambda: sync_file(self._draft.fileno()))
        return ""

    async def publish(self, *, expect: str | None = None) -> Blob:
        return await self._target.calls.run(self.name, self._rename, expect)

    def _rename(self, expect: str | None) -> Blob:
        draft = Path(self._draft.name)
        path = self._target.path(self.name)
        path.parent.mkdir(parents=True, exist_ok=True)
        try:
            if expect is None:
                file_calls.replace(draft, path)
            else:
                draft.rename(path)  # it never replaces a file on Windows
        except FileExistsError:
            raise TokenMismatch(f"{self.name} exists") from None
        self._draft.close()
        file = _described(self.name, path.stat())
        return Blob(name=file.name, size=file.size, token=file.token)

    async def settle(self) -> None:
        return

    async def discard(self) -> None:
        """Remove the draft. A file that has its name is complete, and stays."""
        with contextlib.suppress(StorageFault):
            await self._target.calls.finish(self.name, self._remove)

    def _remove(self) -> None:
        with contextlib.closing(self._draft):  # an interrupted ``publish`` may have closed it
            Path(self._draft.name).unlink(missing_ok=True)


class _Read(BlobReader):
    def __init__(self, calls: Calls, name: str, file: IO[bytes], start: int, end: int) -> None:
        self._calls = calls
        self._name = name
        self._file = file
        self._at = start
        self._end = end

    async def __aiter__(self) -> AsyncIterator[bytes]:
        while self._at < self._end:
            if not (piece := await self._calls.run(self._name, self._next_piece)):
                raise BlobMissing(f"{self._name} was truncated")
            self._at += len(piece)
            yield piece

    def _next_piece(self) -> bytes:
        return file_calls.pread(self._file.fileno(), min(PIECE, self._end - self._at), self._at)

    async def close(self) -> None:
        self._file.close()


def _is_link(path: Path) -> bool:
    with contextlib.suppress(FileNotFoundError, NotADirectoryError):
        return bool(getattr(path.lstat(), "st_reparse_tag", 0) & _NAME_SURROGATE)
    return False


def _described(name: str, status: os.stat_result) -> UpstreamObject:
    bucket, _, key = name.partition("/")
    size = status.st_size
    time = status.st_mtime_ns
    return UpstreamObject(
        name=name,
        bucket=bucket,
        key=key,
        size=size,
        token=f"{size}-{time}",
        fingerprint="",
        etag=None,
        modified=time // 1_000_000,
    )
