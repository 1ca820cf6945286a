"""Multipart uploads. Their parts wait in ``BUCKET/.bleepstore-tmp/UPLOAD/``, and Complete joins them."""

from __future__ import annotations

import contextlib
import errno
import os
import shutil
from collections.abc import Callable, Iterator, Sequence
from functools import partial

from bleepstore.storage import Blob, BlobMissing, StorageFault
from bleepstore.storage.disk_files import sync_file, sync_open_folder
from bleepstore.storage.native import RESERVED, NativePart, NativeUpload

from bleepstore_backend_files.changes.writing import Backend, DraftWrite, ObjectWrite
from bleepstore_backend_files.folder import Folder
from bleepstore_backend_files.names import DRAFTS, Segments, bucket_folder
from bleepstore_backend_files.safe_access.draft_folders import is_own, opened_drafts
from bleepstore_backend_files.safe_access.tree import sync_folders
from bleepstore_backend_files.single_files.reading import PIECE, OpenFile
from bleepstore_backend_files.single_files.states import token_of

PARTS = f"{RESERVED}/"
"""The blob of a part has the name ``.bleepstore/BUCKET/UPLOAD/NAME``."""


def _folder_of(bucket: str, upload: str) -> Segments:
    return (*bucket_folder(bucket), DRAFTS, upload)


def _path_of_part(name: str) -> tuple[Segments, str]:
    _, bucket, upload, last = name.split("/")
    return _folder_of(bucket, upload), last


class PartWrite(DraftWrite):
    """The write of a part.

    A part has no token, so the core deletes it when the client sends its number again.
    """

    def __init__(
        self,
        backend: Backend,
        upload: NativeUpload,
        name: str,
        source: Callable[[], Iterator[bytes]] | None = None,
    ) -> None:
        super().__init__(backend, name, f"{PARTS}{upload.target.bucket}/{upload.name}/{name}", source)
        self._folders, _ = _path_of_part(self.blob_name)

    def place(self) -> Segments:
        """The bucket."""
        self.folder.allow_change(self._folders[:1])
        return self._folders[:1]

    def seal_blocking(self) -> str:
        """Complete the draft and sync it."""
        self.fill()
        sync_file(self.draft.file)
        return ""

    def publish_blocking(self, _expect: str | None) -> str:
        """Move the draft to the other parts."""
        self.folder.allow_change(self._folders[:1])
        with opened_drafts(self.folder.root, self._folders[:1], create=True) as walk:
            assert walk is not None
            owner = os.fstat(walk.folder).st_uid
            walk.make(self._folders[2:], 0o700)
            if os.fstat(walk.folder).st_uid != owner:
                raise BlobMissing(f"{self.blob_name}: another user has replaced the upload's folder")
            try:
                self._rename(walk.folder)
            except OSError as error:
                if error.errno != errno.EXDEV:
                    raise
                self.draft.move_to(walk.folder)
                sync_file(self.draft.file)
                self._rename(walk.folder)
            sync_open_folder(walk.folder)
        sync_folders(self.folder.root, self._folders)
        return ""

    def _rename(self, folder: int) -> None:
        self.draft.close()
        self.draft.status()  # raises if the draft may have been replaced
        os.rename(self.draft.name, self.name, src_dir_fd=self.draft.folder, dst_dir_fd=folder)

    async def publish(self, *, expect: str | None = None) -> Blob:
        """Return the blob without a token."""
        blob = await super().publish(expect=expect)
        return Blob(name=blob.name, size=blob.size)

    def remove_blocking(self) -> None:
        """Remove the draft or the part."""
        self.draft.remove()
        delete_part(self.folder, self.blob_name)


class Completion(ObjectWrite):
    """The parts of an upload become the file of an object."""

    def __init__(self, backend: Backend, upload: NativeUpload, parts: Sequence[NativePart]) -> None:
        super().__init__(backend, upload.name, upload.target, partial(_joined, backend.folder, parts))
        self._upload = upload

    async def settle(self) -> None:
        """Remove the parts now, as they take as much space as the object. If that fails, upkeep does it."""
        await super().settle()
        with contextlib.suppress(StorageFault):
            await self.backend.calls.finish(self.blob_name, delete_upload, self.folder, self._upload)


def _joined(folder: Folder, parts: Sequence[NativePart]) -> Iterator[bytes]:
    for part in parts:
        descriptor, _ = _open_file(folder, part.blob, f"part {part.number}")
        with os.fdopen(descriptor, "rb", buffering=0) as file:
            yield from iter(partial(file.read, PIECE), b"")


def open_part(folder: Folder, blob: Blob, start: int, length: int) -> tuple[OpenFile, bytes]:
    """Open a span of a part, and read its first piece. Raises BlobMissing, TokenMismatch."""
    descriptor, token = _open_file(folder, blob, blob.name)
    file = OpenFile(descriptor, Blob(name=blob.name, size=blob.size, token=token), start, length)
    return file, file.read(first=True)


def _open_file(folder: Folder, blob: Blob, subject: str) -> tuple[int, str]:
    """The descriptor and the token of a part's file. Raises BlobMissing, whose text names ``subject``."""
    folders, last = _path_of_part(blob.name)
    folder.allow_change(folders[:1])  # the check of the folder of drafts may write
    with opened_drafts(folder.root, folders[:1]) as walk, contextlib.ExitStack() as stack:
        drafts = None if walk is None else os.fstat(walk.folder)
        if walk and drafts and walk.enter(folders[2:], exact=False) and walk.file(last):
            file = os.open(last, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=walk.folder)
            stack.callback(os.close, file)
            status = os.fstat(file)
            # Another user must not be able to swap the part, or the folder of its upload.
            is_uploaded_part = status.st_size == blob.size and is_own(status, drafts)
            if is_uploaded_part and is_own(os.fstat(walk.folder), drafts):
                stack.pop_all()
                return file, token_of(status)
    raise BlobMissing(f"{subject}: another program has removed or changed its file")


def delete_part(folder: Folder, name: str) -> None:
    """Delete a part, if it exists."""
    folders, last = _path_of_part(name)
    folder.allow_change(folders[:1])
    with opened_drafts(folder.root, folders[:1]) as walk, contextlib.suppress(FileNotFoundError):
        if walk is not None and walk.enter(folders[2:]):
            os.unlink(last, dir_fd=walk.folder)


def delete_upload(folder: Folder, upload: NativeUpload) -> None:
    """Delete all parts of an upload."""
    *folders, last = _folder_of(upload.target.bucket, upload.name)
    folder.allow_change(folders[:1])
    with opened_drafts(folder.root, folders[:1]) as walk, contextlib.suppress(FileNotFoundError):
        if walk is not None:
            shutil.rmtree(last, dir_fd=walk.folder)
