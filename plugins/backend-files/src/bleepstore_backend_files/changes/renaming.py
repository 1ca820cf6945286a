"""Renames the file of an object within its mount. All functions block.

If the source itself is in the way, as from ``a`` to ``a/b``, it is *parked* first: its file, or the folder
that has only this file, gets a reserved name. :func:`unpark` ends that state, also after a crash.
"""

from __future__ import annotations

import contextlib
import errno
import hashlib
import logging
import os
import stat
import unicodedata
from itertools import islice

from bleepstore.storage import Blob, TokenMismatch, Unavailable, Unsupported
from bleepstore.storage.disk_files import sync_open_folder

from bleepstore_backend_files.changes.exclusive_rename import rename_exclusively
from bleepstore_backend_files.changes.moved_folders import make_like
from bleepstore_backend_files.changes.writing import ATTEMPTS
from bleepstore_backend_files.faults import after_change
from bleepstore_backend_files.folder import Folder
from bleepstore_backend_files.names import PARKED, Segments, path_of
from bleepstore_backend_files.safe_access.empty_folders import is_empty_tree, remove_empty_folders
from bleepstore_backend_files.safe_access.tree import Walk, opened, sync_folders
from bleepstore_backend_files.single_files.spelling import is_spelled
from bleepstore_backend_files.single_files.states import has_same_bytes, is_state, outdated_token_of, token_of

log = logging.getLogger("bleepstore.files")


def rename(folder: Folder, source: Blob, name: str, expect: str) -> Blob | None:
    """Rename the file of an object. See ``WatchedBackend.rename``."""
    old = path_of(source.name)
    new = path_of(name)
    folder.allow_change(old[:-1])
    folder.allow_change(new[:-1])
    try:
        if not expect and _is_in_the_way(folder, old, new):
            token = _rename_parked(folder, source, name)
        else:
            token = _Move(folder, old, source.token or "", name, expect).run()
    except OSError as error:
        if error.errno != errno.EXDEV:
            raise
        return None
    folder.mounts.identity.note_change()
    return Blob(name=name, size=source.size, token=token)


def source_file(folder: Folder, walk: Walk | None, path: Segments, token: str) -> os.stat_result:
    """The file that is renamed, in its open folder. Raises TokenMismatch if it has changed or is missing."""
    status = None if walk is None else walk.file(path[-1])
    if status is None or not has_same_bytes(token, token_of(status)):
        folder.mounts.require(path[:-1])
        raise TokenMismatch(f"{'/'.join(path)}: another program has changed the file")
    return status


class _Move:
    """Gives the file at ``old`` a name that its own path does not block."""

    def __init__(self, folder: Folder, old: Segments, token: str, name: str, expect: str) -> None:
        self._folder = folder
        self._old = old
        self._token = token
        self._name = name
        self._expect = expect
        *self._folders, self._last = path_of(name)

    def run(self) -> str:
        """Rename the file, and return its new token."""
        folder = self._folder
        for _ in range(ATTEMPTS):
            with opened(folder.root, self._old[:-1]) as origin, Walk(folder.root) as walk:
                source_file(folder, origin, self._old, self._token)
                assert origin is not None
                try:
                    before, after = self._attempt(origin, walk)
                except Exception as error:
                    with folder.changing(self._old[0]):
                        walk.remove_made_folders()
                    if isinstance(error, FileNotFoundError):
                        continue
                    raise
                with after_change(self._name):
                    sync_open_folder(walk.folder)
                    sync_open_folder(origin.folder)
                with folder.changing(self._old[0]):
                    origin.remove_made_folders()
            # If another program has changed the file, the token must not fit it. A chmod can hide an edit.
            if after is None or not _has_same_size_and_date(after, before):
                return outdated_token_of(before)
            if not is_state(self._token, token_of(before)):
                return outdated_token_of(before)
            return token_of(after)
        raise Unavailable(f"{self._name}: its folder keeps changing, or the file system refuses this name")

    def _attempt(self, origin: Walk, walk: Walk) -> tuple[os.stat_result, os.stat_result | None]:
        """Rename once, and return the states before and after. Try again after a FileNotFoundError."""
        folder = self._folder
        walk.enter(self._folders)
        walk.require_names((*self._folders[len(walk.path) :], self._last))
        make_like(walk, self._folders, self._old[:-1])
        sync_folders(folder.root, self._folders)  # the file must not move into a folder that may be lost
        with folder.changing(self._old[0]):
            moved = source_file(folder, origin, self._old, self._token)
            replaced = self._replaced_file(walk)
            self._rename(origin, walk, moved, replaced)
            with after_change(self._name):
                return moved, walk.look(self._last)

    def _replaced_file(self, walk: Walk) -> os.stat_result | None:
        """The file that has the new name, if any. A tree of empty folders with that name is removed."""
        replaced = walk.file(self._last)
        if replaced is None:
            has_changed = bool(self._expect)  # the expected file is gone
        else:
            has_changed = not has_same_bytes(self._expect, token_of(replaced))
        if has_changed:
            raise TokenMismatch(f"{self._name}: another program has changed the file")
        if replaced is not None:
            return replaced

        existing = walk.look(self._last)
        if existing is not None:
            mounts = self._folder.mounts
            is_folder = stat.S_ISDIR(existing.st_mode) and is_spelled(walk.folder, self._last)
            is_empty = is_folder and is_empty_tree(walk, self._last, mounts)
            if not (is_empty and remove_empty_folders(walk, self._last, mounts)):
                raise walk.obstacle(self._last, stat.S_IFREG)
        return None

    def _rename(
        self, origin: Walk, walk: Walk, moved: os.stat_result, replaced: os.stat_result | None
    ) -> None:
        old = self._old[-1]
        new = self._last
        if replaced is None:
            try:
                rename_exclusively(origin.folder, old, walk.folder, new)
            except FileExistsError:
                raise TokenMismatch(f"{self._name}: another program has created the file") from None
        elif token_of(replaced) != token_of(moved):
            os.rename(old, new, src_dir_fd=origin.folder, dst_dir_fd=walk.folder)
        elif moved.st_nlink > 1 and (old != new or _inode(origin) != _inode(walk)):
            # The two names are different links of one file, for which rename(2) does nothing.
            os.unlink(old, dir_fd=origin.folder)
        else:
            raise Unsupported(f"{self._name} is the source itself, because its folder is mounted twice")


def _has_same_size_and_date(status: os.stat_result, other: os.stat_result) -> bool:
    return status.st_size == other.st_size and status.st_mtime_ns == other.st_mtime_ns


def _inode(walk: Walk) -> int:
    return os.fstat(walk.folder).st_ino


# --- parking ----------------------------------------------------------------------------------------------


def _fork(old: Segments, new: Segments) -> int:
    """The length of the path of the deepest folder that has both files."""
    shared = 0
    for old_folder, new_folder in zip(old[:-1], new[:-1], strict=False):
        if old_folder != new_folder:
            break
        shared += 1
    return shared


def _parked_name(source: str, name: str) -> str:
    return f"{PARKED}{hashlib.sha256(ascii((source, name)).encode()).hexdigest()[:16]}"


def _folded(name: str) -> str:
    return unicodedata.normalize("NFD", name.upper().casefold()).rstrip(". ")


def _is_in_the_way(folder: Folder, old: Segments, new: Segments) -> bool:
    """Whether the new path needs a name that only the source uses, maybe in another spelling."""
    at = _fork(old, new)
    if _folded(old[at]) != _folded(new[at]):
        return False
    with opened(folder.root, old[:at]) as walk:
        if walk is None or walk.look(new[at]) is None:
            return False
        if old[at] != new[at] and is_spelled(walk.folder, new[at]):
            return False  # the file system keeps the two spellings apart
        walk.require_names(new[at:])

        # A folder is parked only if it contains nothing but the path to the source.
        for name in old[at:-1]:
            if not walk.enter((name,)) or walk.is_mount():
                return False
            with os.scandir(walk.folder) as entries:
                if len(list(islice(entries, 2))) != 1:
                    return False
    return True


def _rename_parked(folder: Folder, source: Blob, name: str) -> str:
    old = path_of(source.name)
    new = path_of(name)
    parked = _parked_name(source.name, name)
    at = _fork(old, new)
    path = (*old[:at], parked, *old[at + 1 :])
    with (
        folder.changing(old[0]),
        opened(folder.root, old[:-1]) as origin,
        opened(folder.root, old[:at]) as top,
    ):
        before = source_file(folder, origin, old, source.token or "")
        if top is None:
            raise TokenMismatch(f"{source.name}: another program has moved the folder")
        rename_exclusively(top.folder, old[at], top.folder, parked)
    try:
        parked_file = _file_at(folder, path)
        if parked_file is None or not _has_same_size_and_date(parked_file, before):
            raise TokenMismatch(f"{source.name}: another program has changed the file")
        token = _Move(folder, path, token_of(parked_file), name, "").run()
        return token if is_state(source.token, token_of(before)) else outdated_token_of(before)
    finally:
        with after_change(name):
            unpark(folder, source.name, name)


def _file_at(folder: Folder, path: Segments) -> os.stat_result | None:
    with opened(folder.root, path[:-1]) as walk:
        return None if walk is None else walk.file(path[-1])


def _is_linked_at(folder: Folder, file: os.stat_result, paths: tuple[Segments, ...]) -> bool:
    """Whether a file has a second hard link at one of these paths."""
    if file.st_nlink <= 1:
        return False
    for path in paths:
        other = _file_at(folder, path)
        if other is not None and os.path.samestat(other, file):
            return True
    return False


def unpark(folder: Folder, source: str, name: str) -> None:
    """Give a parked file its old name again. If it has a name already, remove the reserved one."""
    old = path_of(source)
    new = path_of(name)
    parked = _parked_name(source, name)
    at = _fork(old, new)
    path = (*old[:at], parked, *old[at + 1 :])
    with folder.changing(old[0]), opened(folder.root, old[:at]) as top:
        if top is None or not top.has_entry(parked):
            return
        folder.allow_change(old[:at])

        # A rename by link and unlink may have been interrupted, which leaves the file with two names.
        parked_file = _file_at(folder, path)
        if parked_file is not None and _is_linked_at(folder, parked_file, (old, new)):
            with opened(folder.root, path[:-1]) as walk:
                if walk is not None:
                    os.unlink(path[-1], dir_fd=walk.folder)

        # If the file has moved, only the empty folders of its old path remain.
        if is_empty_tree(top, parked, folder.mounts):
            remove_empty_folders(top, parked, folder.mounts)

        # Otherwise undo the rename. The folders that were created for the new path may block the old name.
        if top.has_entry(parked):
            remove_empty_folders(top, new[at], folder.mounts)
            with contextlib.suppress(FileExistsError):
                rename_exclusively(top.folder, parked, top.folder, old[at])
        sync_open_folder(top.folder)
        if top.has_entry(parked):
            place = folder.root / "/".join(path[: at + 1])
            log.warning(
                "another program has taken the name of %s during its rename: rename %s", source, place
            )
