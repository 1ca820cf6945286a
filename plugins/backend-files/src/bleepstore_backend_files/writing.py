"""Writes of objects: fill a draft, sync it, compare the token, rename the draft, and sync the folders."""

from __future__ import annotations

import errno
import os
import time
from collections.abc import Callable, Iterator
from typing import Protocol

from bleepstore.storage import Blob, BlobMissing, Buffer, Target, TokenMismatch, Unavailable
from bleepstore.storage.disk_files import sync_file, sync_open_folder, write_all
from bleepstore.storage.staging import ThreadedBackend, ThreadedStaged

from bleepstore_backend_files import attributes, rights
from bleepstore_backend_files.drafts import Draft
from bleepstore_backend_files.faults import after_change
from bleepstore_backend_files.folder import Folder
from bleepstore_backend_files.names import Segments, path_of
from bleepstore_backend_files.states import fingerprint_of, token_of
from bleepstore_backend_files.tree import Walk, remove_made_folders, sync_folders

TICKS = (0, 100, 1_000, 10_000_000, 1_000_000_000, 2_000_000_000)
"""The steps of the clocks of file systems in nanoseconds. FAT has the largest."""
NO_LINKS = frozenset({errno.EPERM, errno.ENOTSUP, errno.EOPNOTSUPP, errno.ENOSYS, errno.EMLINK})
"""The errors of link(2) where there are no hard links, or none to a file of another owner."""
ATTEMPTS = 3
"""How often the folders of a key are created, if deletes of other keys remove them at the same time."""


class Backend(ThreadedBackend, Protocol):
    """The part of the backend that writes use."""

    folder: Folder
    drafts: set[str]
    """The names of the drafts of this process."""


class DraftWrite(ThreadedStaged[Backend]):
    """A write into a draft. Its bytes come from calls of ``write``, or from ``source``."""

    def __init__(
        self, backend: Backend, name: str, blob_name: str, source: Callable[[], Iterator[bytes]] | None
    ) -> None:
        super().__init__(backend, name, blob_name)
        self.long = source is not None
        self.folder = backend.folder
        self._source = source
        self._draft: Draft | None = None

    @property
    def draft(self) -> Draft:
        """The draft, after :meth:`open`."""
        assert self._draft is not None
        return self._draft

    def place(self) -> Segments:
        """Check that the write is possible, and return the folder for its draft. Runs in a thread."""
        raise NotImplementedError

    async def open(self) -> DraftWrite:
        """Create the draft, so that a write is refused before its body is read."""
        try:
            await self.run(self._create)
        except BaseException:
            await self.discard()
            raise
        return self

    def _create(self) -> None:
        place, name = self.place(), os.urandom(16).hex()
        self._draft = Draft(self.folder.root, place, name)
        self.backend.drafts.add(name)

    async def write(self, data: Buffer) -> None:
        """Append."""
        await self.run(write_all, self.draft.file, data)

    def fill(self) -> None:
        """Copy the source, if there is one. Runs in a thread."""
        for piece in () if self._source is None else self._source():
            write_all(self.draft.file, piece)
        self.size = os.fstat(self.draft.file).st_size

    def has_traces(self) -> bool:
        """Whether there is a draft."""
        return self._draft is not None

    def remove_blocking(self) -> None:
        """Remove the draft, and the published file."""
        self.draft.remove()
        super().remove_blocking()

    def release(self) -> None:
        """Close the draft."""
        if self._draft is not None:
            self._draft.release()
            self.backend.drafts.discard(self._draft.name)


class ObjectWrite(DraftWrite):
    """A body, a copy or the parts of an upload become the file of an object."""

    def __init__(
        self, backend: Backend, name: str, target: Target, source: Callable[[], Iterator[bytes]] | None = None
    ) -> None:
        super().__init__(backend, name, f"{target.bucket}/{target.key}", source)
        self._target = target
        *self._folders, self._last = path_of(self.blob_name)
        self._prepared_for = ""
        """The token of the file whose rights the draft has. It is empty for a new file."""

    def place(self) -> Segments:
        """The bucket, or the deepest mount in it: a rename cannot leave a file system."""
        self.folder.allow_change(self._folders)
        with Walk(self.folder.root) as walk:
            place, device = self._folders[:1], None
            for name in self._folders:
                if not walk.enter((name,)):
                    if walk.look(name) is not None and not walk.enter((name,)):
                        raise walk.obstacle(name)
                    return place
                if (found := os.fstat(walk.folder).st_dev) != device:
                    place, device = list(walk.path), found
            self._old_file(walk)
        return place

    def _old_file(self, walk: Walk) -> os.stat_result | None:
        """The file that the write replaces. Raises Unsupported if something else has the name."""
        if walk.look(self._last) is None:
            return None
        old = walk.file(self._last)
        if old is None and walk.look(self._last) is not None:
            raise walk.obstacle(self._last)
        return old

    def seal_blocking(self) -> str:
        """Complete the draft and sync it."""
        self.fill()
        attributes.describe(self.draft.file, self._target)
        with Walk(self.folder.root) as walk:
            return self._prepare(walk, walk.file(self._last) if walk.enter(self._folders) else None)

    def _prepare(self, walk: Walk, old: os.stat_result | None) -> str:
        """Give the draft its rights and a later time than the old file, so that no token comes back."""
        file, now = self.draft.file, time.time_ns()
        for tick in TICKS:
            modified = now if old is None else max(now, old.st_mtime_ns + max(tick, 1))
            try:
                os.utime(file, ns=(now, modified))
            except PermissionError:  # some mounts give all files to one user
                break
            if old is None or os.fstat(file).st_mtime_ns > old.st_mtime_ns:
                break
        if old is None:
            rights.as_new_file(file, walk.folder, self.folder.umask)
        else:
            rights.as_replaced_file(file, walk.folder, self._last, old)
        sync_file(file, attributes=True)
        self._prepared_for = "" if old is None else token_of(old)
        return fingerprint_of(os.fstat(file))

    def publish_blocking(self, expect: str | None) -> str:
        """Replace the file, and make that durable."""
        self.folder.allow_change(self._folders)
        for _ in range(ATTEMPTS):
            with Walk(self.folder.root) as walk:
                with self.folder.changing[self._folders[0]]:
                    try:
                        written = self._rename(walk, expect)
                    except FileNotFoundError:
                        continue
                    except BaseException:
                        remove_made_folders(self.folder.root, walk.path)
                        raise
                    with after_change(self.blob_name):
                        self.draft.remove()  # after a link, it still has its name
                        found = walk.look(self._last)
                with after_change(self.blob_name):
                    sync_open_folder(walk.folder)
                    sync_folders(self.folder.root, self._folders)
            # If another program has already changed the file, the token must not fit it.
            is_ours = found and (found.st_size, found.st_mtime_ns) == (written.st_size, written.st_mtime_ns)
            return token_of(found) if found and is_ours else f"{fingerprint_of(written)}-0"
        raise Unavailable(f"{self.blob_name}: another program has removed the draft or the folder")

    def _rename(self, walk: Walk, expect: str | None) -> os.stat_result:
        """Returns the state of the draft before the rename."""
        walk.make(self._folders)
        old = self._old_file(walk)
        token = "" if old is None else token_of(old)
        if expect not in (None, token):
            raise TokenMismatch(f"{self.blob_name}: another program has changed the file")
        if token != self._prepared_for:
            self._prepare(walk, old)
            return self._rename(walk, expect)  # the file may have changed during the sync
        draft = self.draft
        draft.close()
        written = os.stat(draft.name, dir_fd=draft.folder, follow_symlinks=False)
        if old is not None or not self._link(walk):
            os.rename(draft.name, self._last, src_dir_fd=draft.folder, dst_dir_fd=walk.folder)
        return written

    def _link(self, walk: Walk) -> bool:
        """Give the draft its name, unless a file has just got it. ``False``: there are no hard links."""
        try:
            os.link(self.draft.name, self._last, src_dir_fd=self.draft.folder, dst_dir_fd=walk.folder)
        except FileExistsError:
            raise TokenMismatch(f"{self.blob_name}: another program has created the file") from None
        except OSError as error:
            if error.errno not in NO_LINKS:
                raise
            return False
        return True


def pieces_of(folder: Folder, source: Blob, start: int = 0, length: int | None = None) -> Iterator[bytes]:
    """The bytes of the source of a copy. Raises BlobMissing if it has changed."""
    try:
        file, first = folder.open(source, start, length)
        try:
            yield first
            while not file.has_ended:
                yield file.read()
        finally:
            file.close()
    except TokenMismatch as changed:
        raise BlobMissing(str(changed)) from changed
