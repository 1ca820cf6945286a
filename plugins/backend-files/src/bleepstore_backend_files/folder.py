"""The served folder: finds, opens and deletes the files of objects. All methods block."""

from __future__ import annotations

import contextlib
import os
import stat
import threading
from pathlib import Path
from weakref import WeakValueDictionary

from bleepstore.storage import Blob, BlobMissing, ReadOnly, TokenMismatch
from bleepstore.storage.disk_files import sync_open_folder
from bleepstore.storage.native import UpstreamObject

from bleepstore_backend_files.faults import after_change
from bleepstore_backend_files.names import Segments, path_of
from bleepstore_backend_files.root import Root
from bleepstore_backend_files.safe_access.mounts import Mounts
from bleepstore_backend_files.safe_access.tree import NOT_THERE, Walk, opened
from bleepstore_backend_files.single_files import attributes
from bleepstore_backend_files.single_files.descriptions import Descriptions
from bleepstore_backend_files.single_files.permissions import current_umask
from bleepstore_backend_files.single_files.reading import OpenFile, open_file
from bleepstore_backend_files.single_files.states import (
    ANY,
    fingerprint_of,
    has_same_bytes,
    is_state,
    token_of,
)


class Folder:
    """The served folder. It is opened by its path for each call, so that a new mount there is seen."""

    def __init__(self, root: Root, directory: Path | None, *, read_only: bool) -> None:
        self.root = root
        self.read_only = read_only
        self.mounts = Mounts(root, directory, read_only=read_only)
        self.descriptions = Descriptions(directory)
        self.umask = current_umask()
        self.has_branches = False
        """Whether a rename in one mount has failed with EXDEV, as it can on mergerfs."""
        self._locks: WeakValueDictionary[str, threading.Lock] = WeakValueDictionary()
        self._locks_lock = threading.Lock()

    def changing(self, bucket: str) -> threading.Lock:
        """The lock around the comparison of a token and the change of a file in this bucket."""
        with self._locks_lock:
            return self._locks.setdefault(bucket, threading.Lock())

    def allow_change(self, path: Segments) -> None:
        """Check that a path may be changed, and hold the server's lock. Raises ReadOnly and NotMounted."""
        if self.read_only:
            raise ReadOnly("the folder is served read-only")
        self.mounts.require(path)
        self.mounts.require_any_folder()
        self.mounts.hold_lock()

    def draft_places(self) -> list[str]:
        """The paths of the folders that can have a folder of drafts."""
        names = os.listdir(self.root.path) if self.root.bucket is None else [self.root.bucket]  # noqa: PTH208 - only names
        visible = {name for name in names if name[0] != "."}
        return sorted(visible.union(self.mounts.mounts_and_buckets()))

    def stat(self, name: str) -> UpstreamObject | None:
        """The object that has this name now."""
        *folders, last = path_of(name)
        for _ in range(2):  # the folder may have been mounted between the lookup and the check
            with opened(self.root, folders) as walk:
                status = None if walk is None else walk.file(last)
                value = _attribute(walk, last) if walk and status else None
            self.mounts.require(folders)  # after the lookup, because the folder may be unmounted at any time
            if status is not None:
                return upstream_object(name, status, *self.descriptions.of(value, token_of(status)))
        return None

    def reject_attribute(self, blob: Blob, token: str, *, is_proven: bool) -> bool:
        """Whether the attribute of the file with ``token`` describes bytes that ``blob`` has or had."""
        *folders, last = path_of(blob.name)
        with opened(self.root, folders, exact=False) as walk:
            value = None if walk is None else _attribute(walk, last)
        if value is None:  # the file is gone again
            return is_proven
        return self.descriptions.reject(value, token, blob.token or "", is_proven=is_proven)

    def is_current(self, blob: Blob) -> bool:
        """Whether the file of a blob still has its token."""
        *folders, last = path_of(blob.name)
        with opened(self.root, folders, exact=False) as walk:
            status = None if walk is None else walk.look(last)
        return status is not None and is_state(blob.token, token_of(status))

    def open(self, blob: Blob, start: int = 0, length: int | None = None) -> tuple[OpenFile, bytes]:
        """Open a span, and read its first piece. Raises BlobMissing, TokenMismatch."""
        *folders, last = path_of(blob.name)
        with opened(self.root, folders, exact=False) as walk:
            status = None if walk is None else walk.look(last)
            if walk is not None and status is not None and has_same_bytes(blob.token, token_of(status)):
                file = OpenFile(open_file(walk.folder, last), blob, start, length)
                return file, file.read(first=True)
        self.mounts.require(folders)
        if status is None or not stat.S_ISREG(status.st_mode):
            raise BlobMissing(f"{blob.name}: there is no such file")
        raise TokenMismatch(f"{blob.name}: another program has changed the file")

    def delete(self, name: str, token: str | None) -> None:
        """Delete the file of an object, if it exists. Raises TokenMismatch if it has another token."""
        *folders, last = path_of(name)
        self.allow_change(folders)
        with opened(self.root, folders) as walk:
            with self.changing(folders[0]):
                status = None if walk is None else walk.file(last)
                if status is None:
                    self.mounts.require(folders)  # in an unmounted folder, the file only seems to be gone
                    return
                assert walk is not None
                if token != ANY and not has_same_bytes(token, token_of(status)):
                    raise TokenMismatch(f"{name}: another program has changed the file")
                with contextlib.suppress(FileNotFoundError):
                    os.unlink(last, dir_fd=walk.folder)
            with after_change(name):
                sync_open_folder(walk.folder)
            with self.changing(folders[0]):
                walk.remove_made_folders()
        self.mounts.identity.note_change()


def upstream_object(
    name: str,
    status: os.stat_result,
    headers: attributes.Texts,
    metadata: attributes.Texts,
    etag: str | None = None,
) -> UpstreamObject:
    """Describe a file as an object."""
    bucket, _, key = name.partition("/")
    return UpstreamObject(
        name=name,
        bucket=bucket,
        key=key,
        size=status.st_size,
        token=token_of(status),
        fingerprint=fingerprint_of(status),
        etag=etag,
        modified=status.st_mtime_ns // 1_000_000,
        headers=headers,
        metadata=metadata,
    )


def _attribute(walk: Walk, name: str) -> bytes | None:
    """Read the attribute of a file.

    A file that the server may not read has none, and can still be listed and replaced.
    """
    try:
        return attributes.read_at(walk.folder, name, attributes.OBJECT)
    except OSError as error:
        if error.errno in NOT_THERE:
            return None
        raise
