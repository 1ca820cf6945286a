"""The folders of moved objects: new ones get the old permissions, and empty ones follow the files."""

from __future__ import annotations

import contextlib
import os
import stat
from collections.abc import Awaitable, Callable, Sequence
from itertools import islice

from bleepstore.storage import Unsupported
from bleepstore.storage.disk_files import sync_open_folder
from bleepstore.storage.file_names import ESCAPED, OURS
from bleepstore.storage.threads import Calls
from bleepstore.terminal import counted

from bleepstore_backend_files.folder import Folder
from bleepstore_backend_files.names import Segments, bucket_folder, is_text, path_of, readable
from bleepstore_backend_files.safe_access.empty_folders import MAX_NAMES
from bleepstore_backend_files.safe_access.tree import Walk, opened, sync_folders
from bleepstore_backend_files.single_files import attributes, permissions

MAX_REPORTED = 20

Below = tuple[str, ...]
"""The path of a folder below the moved prefix."""


def make_like(walk: Walk, path: Segments, old: Segments) -> None:
    """Go down to ``path``, and create its missing folders. Blocks.

    Each gets the permissions and attributes of the folder that is as far from the end of ``old``, if that is
    not the bucket.
    Otherwise the files of a private folder would become readable when they are moved one by one.
    """
    if walk.enter(path[len(walk.path) :]):
        return
    walk.require_names(path[len(walk.path) :])
    with Walk(walk.root) as model:
        for name in path[len(walk.path) :]:
            walk.make((name,))
            depth = len(old) - (len(path) - len(walk.path))
            is_plain = min(depth, len(walk.path)) > 1 and ESCAPED not in (old[1], path[1])
            if is_plain and model.enter(old[len(model.path) : depth]):
                _copy_permissions(model.folder, walk.folder)


def _copy_permissions(model: int, folder: int) -> None:
    status = os.fstat(model)
    attributes.copy(model, folder, without=(permissions.ACL, permissions.NFS_ACL))
    attributes.write(folder, permissions.DEFAULT_ACL, attributes.read(model, permissions.DEFAULT_ACL))
    permissions.as_replaced_file(folder, model, ".", status)
    kept = status.st_mode & (stat.S_ISGID | stat.S_ISVTX)
    with contextlib.suppress(OSError):
        os.fchmod(folder, os.fstat(folder).st_mode & 0o777 | stat.S_IRWXU | kept)


async def remove_empty(
    calls: Calls, folder: Folder, name: str, allows: Callable[[str], Awaitable[bool]], moved_to: str | None
) -> Sequence[str]:
    """Remove empty folders. See ``WatchedBackend.remove_empty_folders``."""
    top = _folder_of(name)
    if top is None or len(top) == 1:  # the folder of a bucket stays
        return ()
    destination = None if moved_to is None else _folder_of(moved_to)
    if moved_to is not None and destination is None:
        raise Unsupported(f"{moved_to} cannot be a folder, so the empty folders in {name} were left in place")
    removal = _Removal(folder, top, destination)
    empty = await calls.run_long(name, removal.find)
    refused = {path for path in empty if not await allows(_prefix(path))}
    await calls.run_long(name, removal.remove, empty, refused)
    remaining = sorted(removal.remaining)
    if removal.excluded:
        # Clients must not learn these names. The empty name stands for the prefix itself.
        remaining.insert(0, f" ({counted(removal.excluded, 'excluded name')})")
    return remaining[:MAX_REPORTED]


def _folder_of(name: str) -> Segments | None:
    """The path of ``BUCKET/PREFIX/``. ``None``: the keys with this prefix have no folder of their own."""
    bucket, _, prefix = name.partition("/")
    if not prefix:
        return bucket_folder(bucket)
    path = path_of(name)
    return tuple(path[:-1]) if prefix.endswith("/") and path[1] != ESCAPED else None


def _prefix(path: Segments) -> str:
    return "".join(f"{name}/" for name in path)


def _leave(walk: Walk) -> bool:
    """Go up. ``False``: another program has moved the folder."""
    inner = os.fstat(walk.folder)
    name = walk.path[-1]
    walk.leave(inner)
    status = walk.look(name)
    return status is not None and os.path.samestat(status, inner)


class _Removal:
    """The only change of the old tree is rmdir(2), so no file can be lost. All methods block."""

    def __init__(self, folder: Folder, top: Segments, destination: Segments | None) -> None:
        self._folder = folder
        self._top = top
        self._destination = destination
        self.remaining: list[str] = []
        self.excluded = 0

    def find(self) -> list[Below]:
        """The folders that contain only empty folders. Each comes after its subfolders."""
        self._folder.allow_change(self._top)
        mounts = {path.casefold() for path in self._folder.mounts.mounts_in(self._top[0])}
        empty: list[Below] = []
        with opened(self._folder.root, self._top[:-1]) as walk:
            if walk is None or walk.look(self._top[-1]) is None:
                return []

            # For each folder on the path: its unvisited names, and whether it has been empty so far.
            waiting = [[self._top[-1]]]
            is_empty = [True]
            allowed = MAX_NAMES
            while waiting[-1] or len(waiting) > 1:
                path = tuple(walk.path[len(self._top) :])
                if not waiting[-1]:
                    waiting.pop()
                    if is_empty.pop():
                        empty.append(path)
                    else:
                        is_empty[-1] = False
                    if not _leave(walk):
                        break
                    continue

                name = waiting[-1].pop()
                names = self._open(walk, name, mounts, allowed)
                if names is None:
                    is_empty[-1] = False
                else:
                    allowed -= len(names)
                    waiting.append(names)
                    is_empty.append(True)
        return empty

    def _open(self, walk: Walk, name: str, mounts: set[str], allowed: int) -> list[str] | None:
        """Enter a folder, and return its names. ``None``: the name stays."""
        path = (*walk.path, name)
        if walk.hides(name):
            self.excluded += 1
            return None
        if path == self._destination:
            return None
        with contextlib.suppress(PermissionError):
            is_usable = (
                is_text(name) and not name.startswith(OURS) and "/".join(path).casefold() not in mounts
            )
            if is_usable and walk.enter((name,)):
                with os.scandir(walk.folder) as entries:
                    names = [entry.name for entry in islice(entries, allowed + 1)]
                if len(names) <= allowed and not walk.is_mount():
                    return names

        was_entered = len(walk.path) == len(path)
        if was_entered and not _leave(walk):
            raise Unsupported(f"{readable('/'.join(path))} cannot be left, or another program has moved it")
        self.remaining.append(readable("/".join(path[len(self._top) :])))
        return None

    def remove(self, empty: Sequence[Below], refused: set[Below]) -> None:
        """Create each folder at the destination, and remove the old one. Parents of refused folders stay."""
        if self._destination is not None:
            self._folder.allow_change(self._destination)
        staying: set[Below] = set()
        parents = {path[:-1] for path in empty if path}
        with opened(self._folder.root, self._top[:-1]) as walk:
            for path in empty:
                if walk is None:
                    return
                if self._is_opened(path):  # the old folder keeps its permissions, for a move back
                    self.remaining.append(
                        f"{_prefix(path)} (the new folder is accessible to more local users)"
                    )
                elif path not in staying:
                    if path not in refused and self._move(walk, path, is_leaf=path not in parents):
                        continue
                    self.remaining.append(_prefix(path))
                staying.add(path[:-1])
            if walk is not None and empty:
                sync_open_folder(walk.folder)
                with self._folder.changing(self._top[0]):
                    if len(walk.path) < len(self._top):
                        walk.remove_made_folders()

    def _is_opened(self, path: Below) -> bool:
        """Whether the folder already exists at the destination, and more users may enter it there."""
        if self._destination is None:
            return False
        root = self._folder.root
        with opened(root, (*self._top, *path)) as old, opened(root, (*self._destination, *path)) as new:
            if old is None or new is None or len(new.path) == 1:
                return False
            gained = os.fstat(new.folder).st_mode & ~os.fstat(old.folder).st_mode
        return bool(gained & (stat.S_IXGRP | stat.S_IXOTH))

    def _move(self, walk: Walk, path: Below, *, is_leaf: bool) -> bool:
        old = (*self._top, *path)
        *parent, name = old
        while walk.path != parent[: len(walk.path)]:
            if not _leave(walk):
                raise Unsupported(f"another program has moved a folder in {'/'.join(self._top)}")
        try:
            if not walk.enter(parent[len(walk.path) :]) or walk.look(name) is None:
                return True
            if self._destination is not None and is_leaf:
                with Walk(walk.root) as new:
                    make_like(new, (*self._destination, *path), old)
                sync_folders(walk.root, (*self._destination, *path))
            with self._folder.changing(self._top[0]):
                os.rmdir(name, dir_fd=walk.folder)
        except (OSError, Unsupported):
            return False
        return True
