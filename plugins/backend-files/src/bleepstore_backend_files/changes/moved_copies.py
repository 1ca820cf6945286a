"""The copy that replaces a rename between two mounts. The core deletes the source after it."""

from __future__ import annotations

import contextlib
import os
import stat
from functools import partial

from bleepstore.storage import AccessRefused, Blob, Target
from bleepstore.storage.disk_files import sync_file

from bleepstore_backend_files.changes.moved_folders import make_like
from bleepstore_backend_files.changes.renaming import source_file
from bleepstore_backend_files.changes.writing import Backend, ObjectWrite, pieces_of
from bleepstore_backend_files.names import Segments, path_of
from bleepstore_backend_files.safe_access.tree import Walk, opened
from bleepstore_backend_files.single_files import attributes, permissions
from bleepstore_backend_files.single_files.reading import open_file
from bleepstore_backend_files.single_files.states import fingerprint_of, token_of


class MovedCopy(ObjectWrite):
    """A copy with the dates, permissions and attributes of its source, as far as the file system allows."""

    def __init__(self, backend: Backend, source: Blob, name: str) -> None:
        bucket, _, key = name.partition("/")
        target = Target(bucket=bucket, key=key)
        super().__init__(backend, name, target, partial(pieces_of, backend.folder, source))
        self._old = path_of(source.name)
        self._token = source.token or ""

    def place(self) -> Segments:
        # Refuse a source that the server cannot remove now, before the copy replaces a file.
        with opened(self.folder.root, self._old[:-1]) as origin:
            original = source_file(self.folder, origin, self._old, self._token)
            assert origin is not None
            parent = os.fstat(origin.folder)
            # In a sticky folder, only root and the owners of the folder and of the file may remove the file.
            allowed_users = (0, parent.st_uid, original.st_uid)
            is_protected = parent.st_mode & stat.S_ISVTX and os.geteuid() not in allowed_users
            if is_protected or not os.access(".", os.W_OK, dir_fd=origin.folder, effective_ids=True):
                raise AccessRefused(f"{'/'.join(self._old)}: the server cannot remove the file")
        return super().place()

    def _move_draft(self) -> None:
        self.folder.allow_change(self._folders)
        with Walk(self.folder.root) as walk, contextlib.suppress(FileNotFoundError):
            make_like(walk, self._folders, self._old[:-1])
        super()._move_draft()

    def _prepare(self, walk: Walk, old: os.stat_result | None) -> str:
        draft = self.draft.file
        with opened(self.folder.root, self._old[:-1]) as origin:
            original = source_file(self.folder, origin, self._old, self._token)
            assert origin is not None
            _copy_attributes(origin.folder, self._old[-1], draft)
            with contextlib.suppress(OSError):
                os.utime(draft, ns=(original.st_atime_ns, original.st_mtime_ns))
            permissions.as_replaced_file(draft, origin.folder, self._old[-1], original)
        copy = os.fstat(draft)
        if (copy.st_uid, copy.st_gid) == (original.st_uid, original.st_gid):
            with contextlib.suppress(OSError):
                os.fchmod(draft, stat.S_IMODE(original.st_mode))  # with setuid and setgid
        sync_file(draft, attributes=True)
        self._prepared_for = "" if old is None else token_of(old)
        return fingerprint_of(os.fstat(draft))

    def publish_blocking(self, expect: str | None) -> str:
        """Replace nothing if the source has changed since it was copied."""
        with opened(self.folder.root, self._old[:-1]) as origin:
            source_file(self.folder, origin, self._old, self._token)
        self.folder.allow_change(self._folders)
        with Walk(self.folder.root) as walk:
            try:
                with contextlib.suppress(FileNotFoundError):
                    make_like(walk, self._folders, self._old[:-1])
                return super().publish_blocking(expect)
            except Exception:
                with self.folder.changing(self._old[0]):
                    walk.remove_made_folders()
                raise


def _copy_attributes(folder: int, name: str, draft: int) -> None:
    file = open_file(folder, name)
    try:
        attributes.copy(file, draft, without=(permissions.ACL, permissions.NFS_ACL))
    finally:
        os.close(file)
