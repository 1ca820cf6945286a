"""A folder for backups at a ``file://`` URL, which reads and writes small files in batches.

The files of a batch share one thread call, the checks of their folder, and its sync. A batch handles only the
usual case. It leaves out all other files, and the caller uses the ordinary methods for them.
"""

from __future__ import annotations

import contextlib
import errno
import os
import stat
from collections.abc import Collection, Mapping

from bleepstore.storage.disk_files import sync_file, sync_folder, sync_open_folder, write_all
from bleepstore.storage.native import BatchReads, FolderTarget

from bleepstore_backend_files.backend import FilesBackend
from bleepstore_backend_files.changes.writing import NO_LINKS
from bleepstore_backend_files.faults import after_change
from bleepstore_backend_files.names import Segments, path_of
from bleepstore_backend_files.safe_access.drafts import Draft
from bleepstore_backend_files.safe_access.tree import Walk, opened, sync_folders
from bleepstore_backend_files.single_files import permissions
from bleepstore_backend_files.single_files.reading import READING


class FilesBackupTarget(FilesBackend, BatchReads, FolderTarget):
    async def read_batch(self, limits: Mapping[str, int]) -> Mapping[str, bytes]:
        return await self.calls.run(self.place, self._read_batch, limits)

    def _read_batch(self, limits: Mapping[str, int]) -> dict[str, bytes]:
        by_folder: dict[Segments, dict[str, str]] = {}
        for name in limits:
            *folders, last = path_of(name)
            by_folder.setdefault(tuple(folders), {})[name] = last
        contents = {}
        for path, files in by_folder.items():
            with contextlib.suppress(OSError), opened(self.folder.root, path, exact=False) as walk:
                if walk is None:
                    continue
                for name, last in files.items():
                    content = _read_file(walk, last, limits[name])
                    if content is not None:
                        contents[name] = content
        return contents

    async def write_batch(self, folder: str, contents: Mapping[str, bytes]) -> Collection[str]:
        if self.folder.has_branches:  # on mergerfs, each draft must first move into its folder
            return ()
        return await self.calls.run(folder, self._write_batch, folder, contents)

    def _write_batch(self, folder: str, contents: Mapping[str, bytes]) -> list[str]:
        path = folder.split("/")
        self.folder.allow_change(path)
        with Walk(self.folder.root) as walk:
            walk.make(path)
            written = self._write_files(walk, contents)
            with after_change(folder):
                sync_open_folder(walk.folder)
                sync_folders(self.folder.root, path)
        self.folder.mounts.identity.note_change()
        return written

    def _write_files(self, walk: Walk, contents: Mapping[str, bytes]) -> list[str]:
        written = []
        first: Draft | None = None
        with contextlib.ExitStack() as stack:
            for name, content in contents.items():
                draft = Draft(self.folder.root, walk.path[:1], first)
                if first is None:
                    first = draft  # it keeps the checked folder of drafts open for the others
                    stack.callback(first.release)
                try:
                    if not self._write_file(walk, draft, name, content):
                        break
                finally:
                    if draft is not first:
                        draft.release()
                written.append(name)
        return written

    def _write_file(self, walk: Walk, draft: Draft, name: str, content: bytes) -> bool:
        self.drafts.add(draft.id)
        try:
            write_all(draft.file, content)
            permissions.as_new_file(draft.file, walk.folder, self.folder.umask)
            # A later run takes each listed file for complete, so the sync comes before the name.
            sync_file(draft.file, attributes=True)
            draft.close()
            status = draft.status()
            is_unchanged = stat.S_ISREG(status.st_mode) and status.st_size == len(content)
            return is_unchanged and _take_free_name(walk, draft, name)
        finally:
            self.drafts.discard(draft.id)
            draft.remove()

    async def sync_names(self, folder: str) -> None:
        await self.calls.run(folder or self.place, self._sync_names, folder.split("/") if folder else [])

    def _sync_names(self, path: Segments) -> None:
        root = self.folder.root
        self.folder.mounts.require(path)
        with opened(root, path) as walk:
            if walk is None:
                return
            with os.scandir(walk.folder) as entries:
                names = [entry.name for entry in entries if entry.is_dir(follow_symlinks=False)]
            for name in names:
                # A folder that this user cannot open, such as lost+found, has no files of backups.
                with contextlib.suppress(PermissionError), walk.branch() as inner:
                    if inner.enter((name,), exact=False):
                        sync_open_folder(inner.folder)
            sync_open_folder(walk.folder)
        sync_folders(root, path)
        if not path and not root.path.is_mount():  # the first run may have created it
            with contextlib.suppress(PermissionError):  # the parent belongs to another user
                sync_folder(root.path.parent)


def _read_file(walk: Walk, name: str, limit: int) -> bytes | None:
    # Only a regular file is opened, because opening a device can have effects.
    status = walk.look(name)
    if status is None or not stat.S_ISREG(status.st_mode) or status.st_size > limit:
        return None
    file = os.open(name, READING, dir_fd=walk.folder)
    try:
        return os.pread(file, status.st_size, 0)
    finally:
        os.close(file)


def _take_free_name(walk: Walk, draft: Draft, name: str) -> bool:
    """Give a draft its name without replacing a file.

    Returns ``False`` if the name is taken, or if the folder was removed or is on another mount.
    """
    try:
        try:
            os.link(draft.name, name, src_dir_fd=draft.folder, dst_dir_fd=walk.folder, follow_symlinks=False)
        except OSError as error:
            if error.errno not in NO_LINKS:
                raise
            if walk.has_entry(name):
                return False
            os.rename(draft.name, name, src_dir_fd=draft.folder, dst_dir_fd=walk.folder)
    except OSError as error:
        if error.errno not in (errno.EEXIST, errno.ENOENT, errno.EXDEV):
            raise
        return False
    return True
