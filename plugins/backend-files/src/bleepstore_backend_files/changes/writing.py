"""Writes of objects: fill a draft, sync it, compare the token, rename the draft, and sync the folders."""

from __future__ import annotations

import contextlib
import errno
import os
import stat
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Protocol

from bleepstore.storage import Blob, BlobMissing, Buffer, Target, TokenMismatch, Unavailable, Unsupported
from bleepstore.storage.disk_files import sync_file, sync_open_folder, write_all
from bleepstore.storage.staging import ThreadedBackend, ThreadedStaged

from bleepstore_backend_files.faults import after_change
from bleepstore_backend_files.folder import Folder
from bleepstore_backend_files.names import Segments, path_of
from bleepstore_backend_files.safe_access.drafts import Draft
from bleepstore_backend_files.safe_access.empty_folders import is_empty_tree, remove_empty_folders
from bleepstore_backend_files.safe_access.tree import Walk, mount_of, opened, sync_folders
from bleepstore_backend_files.single_files import attributes, permissions
from bleepstore_backend_files.single_files.states import (
    ANY,
    TICKS,
    fingerprint_of,
    has_same_bytes,
    is_state,
    outdated_token_of,
    token_of,
)

FUTURE = 60_000_000_000
"""Nanoseconds. A file gets no date that is further ahead, even if the file that it replaces has one."""
NO_LINKS = frozenset({errno.EPERM, errno.ENOTSUP, errno.EOPNOTSUPP, errno.ENOSYS, errno.EMLINK})
"""The errors of link(2) where there are no hard links, or none to a file of another owner."""
ATTEMPTS = 10
"""How often a rename is tried, if other requests and programs remove its folders or change the old file."""
PREPARATIONS = 3
"""How often a draft is synced. If the old file changes again, the draft gets only its permissions."""
COARSE = 1_000_000_000
"""Nanoseconds. If dates have such steps, an edit soon after an upload would keep the mtime."""


class Backend(ThreadedBackend, Protocol):
    """The part of the backend that writes use."""

    folder: Folder
    drafts: set[str]
    """The ids of the drafts of this process."""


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
            await self.run(lambda: self._create(self.place()))
        except BaseException:
            await self.discard()
            raise
        return self

    def _create(self, place: Segments, sibling: Draft | None = None) -> None:
        self._draft = Draft(self.folder.root, place, sibling)
        self.backend.drafts.add(self._draft.id)

    async def write(self, data: Buffer) -> None:
        """Append."""
        await self.run(self.append, data)

    def append(self, data: Buffer) -> None:
        """Append, in a thread."""
        write_all(self.draft.file, data)

    def fill(self) -> None:
        """Copy the source, if there is one. Runs in a thread."""
        if self._source is not None:
            for piece in self._source():
                self.append(piece)
        self.size = os.fstat(self.draft.file).st_size

    def has_traces(self) -> bool:
        """Whether there is a draft."""
        return self._draft is not None

    def remove_blocking(self) -> None:
        """Remove the draft."""
        self.draft.remove()

    def release(self) -> None:
        """Close the draft."""
        if self._draft is not None:
            self._draft.release()
            self.backend.drafts.discard(self._draft.id)


class ObjectWrite(DraftWrite):
    """A body, a copy or the parts of an upload become the file of an object."""

    def __init__(
        self, backend: Backend, name: str, target: Target, source: Callable[[], Iterator[bytes]] | None = None
    ) -> None:
        super().__init__(backend, name, f"{target.bucket}/{target.key}", source)
        self._target = target
        *self._folders, self._last = path_of(self.blob_name)
        self._modified = 0
        self._prepared_for = ""
        """The token of the file whose permissions the draft has. It is empty for a new file."""
        self._preparations = 0
        self._was_refused = False

    def place(self) -> Segments:
        """The bucket, or the deepest mount in it: a rename cannot leave a mount."""
        self.folder.allow_change(self._folders)
        with Walk(self.folder.root) as walk:
            return self._locate(walk)[0]

    def _locate(self, walk: Walk) -> tuple[Segments, os.stat_result | None]:
        """Go down as far as the folders exist. Returns the place of the draft, and the file to replace."""
        place = self._folders[:1]
        old = None
        top = mount_of(walk.folder)
        with contextlib.suppress(FileNotFoundError):
            has_folders = walk.enter(self._folders)
            if mount_of(walk.folder) != top:
                place = self._deepest_mount()
            if not has_folders:
                missing = self._folders[len(walk.path) :]
                walk.require_names((*missing, self._last))
                raise walk.obstacle(missing[0])
            old = self._old_file(walk)
        return place, old

    def _deepest_mount(self) -> list[str]:
        place = self._folders[:1]
        with Walk(self.folder.root) as walk, contextlib.suppress(FileNotFoundError):
            mount = mount_of(walk.folder)
            for name in self._folders:
                if not walk.enter((name,)):
                    break
                outer_mount = mount
                mount = mount_of(walk.folder)
                if mount != outer_mount:
                    place = list(walk.path)
                    self.folder.mounts.observe(walk)  # it may be unmounted before the next scan
        return place

    def _old_file(self, walk: Walk) -> os.stat_result | None:
        """The file that the write replaces. Raises Unsupported if something else has the name."""
        walk.require_names((self._last,))
        existing = walk.look(self._last)
        if existing is None:
            return None
        if stat.S_ISDIR(existing.st_mode) and is_empty_tree(walk, self._last, self.folder.mounts):
            return None  # it stays until the draft gets its name
        old = walk.file(self._last)
        if old is None and walk.look(self._last) is not None:
            raise walk.obstacle(self._last, stat.S_IFREG)
        return old

    def seal_blocking(self) -> str:
        """Complete the draft and sync it."""
        self.fill()
        if self.folder.has_branches:  # now, so that the intent has the right fingerprint
            self._move_draft()
        return self._complete()

    def _move_draft(self) -> None:
        """Bring the draft into the folder of the key. If that folder has just been removed, it stays."""
        self.folder.allow_change(self._folders)
        with Walk(self.folder.root) as walk:
            try:
                with contextlib.suppress(FileNotFoundError):
                    walk.make(self._folders)
                    self.draft.move_to(walk.folder)
            finally:
                with self.folder.changing(self._folders[0]):
                    walk.remove_made_folders()

    def _complete(self) -> str:
        self._modified = time.time_ns()
        with Walk(self.folder.root) as walk:
            old = walk.file(self._last) if walk.enter(self._folders) else None
            return self._prepare(walk, old)

    def _prepare(self, walk: Walk, old: os.stat_result | None) -> str:
        """Give the draft its date and its permissions, and return its fingerprint."""
        self._describe(walk, old)
        return self._sync_draft()

    def _describe(self, walk: Walk, old: os.stat_result | None) -> None:
        file = self.draft.file
        if self._preparations:
            permissions.as_draft(file)
        self._preparations += 1
        _set_date(file, self._modified, 0 if old is None else old.st_mtime_ns)
        attributes.describe(file, self._target)
        self._set_permissions(walk, old)

    def _sync_draft(self) -> str:
        file = self.draft.file
        sync_file(file, attributes=True)
        return fingerprint_of(os.fstat(file))

    def _set_permissions(self, walk: Walk, old: os.stat_result | None) -> None:
        if old is None:
            permissions.as_new_file(self.draft.file, walk.folder, self.folder.umask)
        else:
            permissions.as_replaced_file(self.draft.file, walk.folder, self._last, old)
        self._prepared_for = _token(old)

    def publish_blocking(self, expect: str | None) -> str:
        """Replace the file, and make that durable."""
        misses = 0
        must_move = False
        for attempt in range(1, ATTEMPTS + 1):
            if must_move:  # without the lock of the bucket, because it may copy all bytes
                self.folder.has_branches = True
                must_move = False
                self._move_draft()
                self._complete()
            self.folder.allow_change(self._folders)
            with Walk(self.folder.root) as walk:
                with self.folder.changing(self._folders[0]):
                    try:
                        written = self._rename(walk, expect)
                    except OSError as error:
                        walk.remove_made_folders()
                        if error.errno == errno.ENOENT:  # a folder may have just been removed
                            misses += 1
                        elif error.errno == errno.EXDEV and attempt < ATTEMPTS:  # as on mergerfs
                            must_move = True
                        else:
                            raise
                        continue
                    if written is None:
                        continue
                    token = self._token_after_rename(walk, written)
                with after_change(self.blob_name):
                    self._sync_path(walk)
            self.folder.mounts.identity.note_change()
            return token

        # If each attempt got ENOENT although the draft exists, the name is the cause, such as "?" on exFAT.
        if misses == ATTEMPTS and os.access(self.draft.name, os.F_OK, dir_fd=self.draft.folder):
            raise Unsupported(f"{self.blob_name}: the file system does not accept this name")
        raise Unavailable(
            f"{self.blob_name}: another program keeps changing the file, or removed the temporary file"
        )

    def _token_after_rename(self, walk: Walk, written: os.stat_result) -> str:
        with after_change(self.blob_name):
            self.draft.remove()  # after a link, it still has its name
            current = walk.look(self._last)
        # If another program has already changed the file, the token must not fit it.
        if current is None:
            return outdated_token_of(written)
        is_unchanged = current.st_size == written.st_size and current.st_mtime_ns == written.st_mtime_ns
        return token_of(current) if is_unchanged else outdated_token_of(written)

    def _sync_path(self, walk: Walk) -> None:
        sync_open_folder(walk.folder)
        try:
            sync_folders(self.folder.root, self._folders)
        except FileNotFoundError:
            _sync_moved_parents(self.folder.root.path, walk)

    def _rename(self, walk: Walk, expect: str | None) -> os.stat_result | None:
        """Rename the draft, and return its state before that. If the result is ``None``, call it again."""
        has_folders = walk.enter(self._folders[len(walk.path) :])
        old = self._old_file(walk) if has_folders else None
        self.compare(_token(old), expect)

        # The date and the permissions of the draft depend on the file that it replaces.
        if _token(old) != self._prepared_for:
            if self._preparations < PREPARATIONS:
                self._prepare(walk, old)
                return None  # the file may have changed during the sync
            self._set_permissions(walk, old)

        walk.make(self._folders[len(walk.path) :])
        if not has_folders and self._old_file(walk) is not None:
            return None  # another program has just created the folders and the file

        draft = self.draft
        draft.close()
        written = draft.status()
        if not stat.S_ISREG(written.st_mode) or written.st_size != self.size:
            raise Unavailable(f"{self.blob_name}: another program has changed the temporary file")
        if old is None and not remove_empty_folders(walk, self._last, self.folder.mounts):
            return None  # something has just taken the name

        # A new file gets its name by link(2), which cannot replace a file that was just created.
        is_linked = old is None and self._link(walk)
        if not is_linked:
            os.rename(draft.name, self._last, src_dir_fd=draft.folder, dst_dir_fd=walk.folder)
        return written

    def compare(self, token: str, expect: str | None) -> None:
        """Check that the file with this token may be replaced. Raises StorageFault."""
        # A chmod can hide an edit. So it is accepted only after a refusal, when the core has read the file.
        fits = has_same_bytes if self._was_refused else is_state
        if expect not in (None, ANY) and not fits(expect, token):
            self._was_refused = True
            raise TokenMismatch(f"{self.blob_name}: another program has changed the file")

    def _link(self, walk: Walk) -> bool:
        """Give the draft its name, unless a file has just got it. ``False``: there are no hard links."""
        draft = self.draft
        try:
            os.link(
                draft.name, self._last, src_dir_fd=draft.folder, dst_dir_fd=walk.folder, follow_symlinks=False
            )
        except FileExistsError:
            raise TokenMismatch(f"{self.blob_name}: another program has created the file") from None
        except OSError as error:
            if error.errno not in NO_LINKS:
                raise
            return False
        return True

    def remove_blocking(self) -> None:
        """Remove the draft, and a new file. If it has replaced a file, the key must not lose both."""
        self.draft.remove()
        if self.draft.is_stray:
            with self.folder.changing(self._folders[0]), opened(self.folder.root, self._folders) as walk:
                if walk is not None:
                    walk.remove_made_folders()
        is_new_file = not self._prepared_for
        if self.published is not None and is_new_file:
            with contextlib.suppress(TokenMismatch):
                self.folder.delete(self.blob_name, self.published)


class Copy(ObjectWrite):
    """The file of an object is copied."""

    def __init__(self, backend: Backend, name: str, target: Target, original: Blob) -> None:
        super().__init__(backend, name, target, partial(pieces_of, backend.folder, original))
        self._original = original

    def compare(self, token: str, expect: str | None) -> None:
        # A copy onto itself must not bring back the bytes from before a change.
        if self._original.name == self.blob_name and not has_same_bytes(self._original.token, token):
            raise BlobMissing(f"{self.blob_name}: the file has changed during the copy")
        super().compare(token, expect)


def _sync_moved_parents(top: Path, walk: Walk) -> None:
    """Sync the present parents of an open folder, after another program has moved it or one of them."""
    folder = walk.folder
    served = top.stat()
    with contextlib.ExitStack() as stack:
        for _ in walk.path:
            if os.path.samestat(os.fstat(folder), served):
                break
            folder = os.open("..", os.O_RDONLY, dir_fd=folder)
            stack.callback(os.close, folder)
            sync_open_folder(folder)


def _token(status: os.stat_result | None) -> str:
    return "" if status is None else token_of(status)


def _set_date(draft: int, now: int, replaced: int) -> None:
    """Make the mtime of a draft later than ``replaced``, so that no token comes back with a reused inode."""
    if replaced > now + FUTURE:
        replaced = 0
    with contextlib.suppress(OSError):  # some mounts give all files to one user, or have no dates
        for tick in TICKS:
            os.utime(draft, ns=(now, max(now, replaced + tick)))
            date = os.fstat(draft).st_mtime_ns
            if date > replaced:
                break

        # On a coarse clock, an edit in the same step would keep the date. So use the previous step.
        is_rounded_down = date < now and date % COARSE == 0
        stays_after_replaced = date > replaced + TICKS[-1]
        if is_rounded_down and stays_after_replaced:
            os.utime(draft, ns=(now, date - 1))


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
