"""Walks the folder of a bucket in the order of the keys. It opens no file and changes nothing there."""

from __future__ import annotations

import errno
import heapq
import os
import stat
from collections.abc import Iterator
from dataclasses import dataclass

from bleepstore.sqlite.system_files import is_desktop_file, is_system_entry
from bleepstore.storage import NotMounted
from bleepstore.storage.file_names import ESCAPED, OURS
from bleepstore.storage.native import RESERVED
from bleepstore.storage.watched import Seen, Skipped

from bleepstore_backend_files.faults import cause_of
from bleepstore_backend_files.names import (
    DRAFTS,
    FOLDER_OBJECT,
    PARKED,
    STRAY_NAME,
    Segments,
    escaped_key,
    is_text,
    readable,
)
from bleepstore_backend_files.root import Root
from bleepstore_backend_files.safe_access.mounts import Mounts
from bleepstore_backend_files.safe_access.tree import Walk, kind_of, opened
from bleepstore_backend_files.single_files.states import token_of

PAGE = 500
"""Names that a page visits."""
STEPS_PER_LEVEL = 4
"""In a deep folder, a page visits more names, because the next page must open the path again."""
MAX_OPEN = 32
"""Folders that a page keeps open."""
MAX_KEY = 1024
"""Bytes of the longest key of S3."""
MAX_ESCAPED = 4 * MAX_KEY
READ_BY_ALL = 0o444


def top_entries(root: Root) -> list[str | Skipped]:
    """The folders in the served one, and what else it has. Excluded names and system files are left out."""
    if root.bucket is not None:
        return [root.bucket]
    listed: list[str | Skipped] = []
    with Walk(root) as top, os.scandir(top.folder) as entries:
        for entry in sorted(entries, key=lambda entry: entry.name):
            if entry.name.startswith(RESERVED) or top.hides(entry.name) or is_system_entry(entry):
                continue
            if not is_text(entry.name):
                listed.append(Skipped("unusable", readable(entry.name), "the name is not UTF-8"))
            elif entry.is_dir(follow_symlinks=False):
                listed.append(entry.name)
            elif entry.is_symlink():
                listed.append(Skipped("unusable", entry.name, "symbolic links are not followed"))
            else:
                listed.append(
                    Skipped(
                        "unusable",
                        entry.name,
                        "it is not in a bucket: move it into a folder, or use --as-bucket",
                    )
                )
    return listed


class Page(list[Seen | Skipped]):
    """A page of a scan. It may be empty, if the walk has found only folders."""

    folders = 0


@dataclass(slots=True)
class _Level:
    """A folder on the path of a walk."""

    begin: str
    """The beginning of the keys in it."""
    names: list[str]
    """The names that are not visited yet, in reverse order. A folder's name ends in a slash."""
    mount: tuple[int, bytes]
    walk: Walk | None

    def close(self) -> None:
        walk = self.walk
        self.walk = None
        if walk is not None:
            os.close(walk.folder)


class Scan:
    """One walk. It opens each folder from its parent.

    No folder stays open between two pages. So a walk that is given up needs no cleanup, blocks no unmount,
    and does not follow a folder that is moved away.
    """

    def __init__(self, root: Root, mounts: Mounts, bucket: str, prefix: str = "") -> None:
        """Prepare the scan of a bucket.

        Only folders that can have keys with ``prefix`` are entered. Other keys are not filtered.
        """
        self._root = root
        self._mounts = mounts
        self._bucket = bucket
        self._prefix = prefix
        self._levels: list[_Level] = []
        self._mount_points: set[str] = set()
        self._page = Page()
        self._depth = 0
        self._entries = self._all()

    def next_page(self) -> Page | None:
        """Read the next page, or return ``None`` at the end.

        This call blocks. Raises NotMounted, and OSError for the whole bucket.
        """
        page = Page()
        self._page = page
        self._mount_points = set(self._mounts.mounts_in(self._bucket))
        try:
            for steps, entry in enumerate(self._entries, 1):
                if entry is not None:
                    page.append(entry)
                if steps >= PAGE + STEPS_PER_LEVEL * self._depth:
                    return page
        finally:
            for level in self._levels:
                level.close()
        return page if page or page.folders else None

    def _all(self) -> Iterator[Seen | Skipped | None]:
        """Yield all entries of the bucket. ``None`` stands for a step without a result."""
        self._mounts.require((self._bucket,))
        escaped = []
        for entry in self._tree((ESCAPED,), MAX_ESCAPED):
            if entry is not None and (unescaped := self._unescaped(entry)):
                escaped.append(unescaped)
            yield None
        plain = self._tree((), MAX_KEY)
        yield from heapq.merge(sorted(escaped, key=_order), plain, key=_order) if escaped else plain
        for name in self._mounts.mounts_in(self._bucket):
            try:
                self._mounts.require(name.split("/"))
            except NotMounted as fault:
                yield Skipped("unmounted", f"{name}/", str(fault))
        self._mounts.require((self._bucket,))

    def _unescaped(self, entry: Seen | Skipped) -> Seen | Skipped | None:
        if isinstance(entry, Skipped):
            return entry
        key = escaped_key(entry.key)
        if key is None:
            if is_desktop_file(entry.key.rpartition("/")[2]):
                return None
            return Skipped("unusable", f"{self._bucket}/{entry.key}", "no key has this escaped name")
        return entry._replace(key=key)

    def _tree(self, top: Segments, longest: int) -> Iterator[Seen | Skipped | None]:
        # This uses a stack, because folders can be nested more deeply than generators.
        begin = "".join(f"{name}/" for name in top)
        try:
            self._begin(top, begin)
        except OSError as error:
            yield self._unreadable(begin, error)
        while self._levels:
            level = self._levels[-1]
            try:
                walk = None
                if level.names:
                    walk = level.walk or self._open_again()
                if walk is None:  # the folder is finished or gone
                    self._levels.pop().close()
                    continue
                self._depth = len(walk.path)
                entry = self.entry(walk, level.begin, level.names.pop(), longest)
            except OSError as error:
                self._levels.pop().close()
                entry = self._unreadable(level.begin, error)
            yield self._descend(level, entry) if isinstance(entry, str) else entry

    def _begin(self, top: Segments, begin: str) -> None:
        path = (self._bucket, *top)
        with opened(self._root, path) as walk:
            if walk is not None:
                self._push(walk.branch(), begin, None)
            elif not top and not self._root.hides_any(path):
                self._mounts.require(path)
                self._mounts.forget(path)

    def _descend(self, parent: _Level, name: str) -> Skipped | None:
        assert parent.walk is not None
        begin = parent.begin + name
        try:
            with parent.walk.branch() as walk:
                if not walk.enter((name[:-1],), exact=False):  # the name comes from a listing
                    return None
                if not parent.names:
                    self._levels.pop().close()
                self._page.folders += 1
                self._push(walk.branch(), begin, parent.mount)
        except OSError as error:
            return self._unreadable(begin, error)
        return None

    def _push(self, walk: Walk, begin: str, parent_mount: tuple[int, bytes] | None) -> None:
        """List a folder, and make it the innermost level, which owns ``walk``."""
        level = _Level(begin, [], (0, b""), walk)
        self._levels.append(level)
        if len(self._levels) > MAX_OPEN:
            self._levels[-MAX_OPEN - 1].close()
        level.mount = walk.mount()
        if level.mount != parent_mount or f"{self._bucket}/{begin[:-1]}" in self._mount_points:
            try:
                self._mounts.observe(walk)
            except NotMounted:
                if not begin:
                    raise
                return  # the end of the scan reports it
        with os.scandir(walk.folder) as entries:
            names = (sorted_as(entry) for entry in list(entries) if not walk.hides(entry.name))
            level.names = sorted(names, reverse=True)

    def _open_again(self) -> Walk | None:
        """Open the innermost levels from the top. ``None``: the last one is gone."""
        with opened(self._root, (self._bucket,)) as walk:
            for level in self._levels[-MAX_OPEN:]:
                if walk is None:
                    return None
                folders_in_bucket = level.begin.split("/")[:-1]
                entered = len(walk.path) - 1
                if not walk.enter(folders_in_bucket[entered:], exact=False):
                    return None
                level.walk = level.walk or walk.branch()
        return self._levels[-1].walk

    def _unreadable(self, begin: str, error: OSError) -> Skipped:
        if not begin:
            raise error
        return Skipped("unreadable", f"{self._bucket}/{begin}", cause_of(error))

    def entry(self, walk: Walk, begin: str, name: str, longest: int) -> Seen | Skipped | str | None:
        """Examine one name in a folder. The result is the name itself if it is a folder to enter."""
        key = begin + name
        if not key or name.startswith(OURS):
            if STRAY_NAME.fullmatch(name):
                self._mounts.strays.add((*walk.path, name))
                return None
            if name.startswith(PARKED):
                kind = "folder" if name.endswith("/") else "file"
                cause = (
                    f"it is a user's {kind} whose rename was interrupted: rename it instead of deleting it"
                )
                return self._unusable(key, cause)
            is_ours = name == f"{DRAFTS}/" or key == f"{ESCAPED}/"
            return None if is_ours else self._unusable(key or FOLDER_OBJECT, f"{OURS}... is a reserved name")
        if not is_text(name):
            return self._unusable(key, "the name is not UTF-8")
        if len(key) * 4 > longest and len(key.encode()) > longest:
            return self._unusable(key, f"the path exceeds the {MAX_KEY}-byte limit for object keys")
        if name.endswith("/"):
            is_wanted = key.startswith((self._prefix, ESCAPED)) or self._prefix.startswith(key)
            return name if is_wanted else None
        try:
            status = walk.look(name or FOLDER_OBJECT)
        except PermissionError as error:
            if error.errno != errno.EPERM:
                raise  # EACCES applies to the whole folder
            return self._unreadable(key, error)
        if status is None:
            return None
        if not stat.S_ISREG(status.st_mode):
            return self._unusable(key, f"it is {kind_of(status.st_mode)}")
        is_readable = status.st_mode & READ_BY_ALL == READ_BY_ALL or _may_read(walk, name or FOLDER_OBJECT)
        return Seen(key, status.st_size, token_of(status), status.st_ctime_ns // 1_000_000, is_readable)

    def _unusable(self, key: str, cause: str) -> Skipped:
        return Skipped("unusable", readable(f"{self._bucket}/{key}"), cause)


def _may_read(walk: Walk, name: str) -> bool:
    # A file that was just removed does not count as unreadable.
    return os.access(name, os.R_OK, dir_fd=walk.folder, effective_ids=True) or walk.look(name) is None


def sorted_as(entry: os.DirEntry[str]) -> str:
    """The text that an entry adds to the prefix of its folder."""
    if entry.is_dir(follow_symlinks=False):
        return f"{entry.name}/"
    return "" if entry.name == FOLDER_OBJECT else entry.name


def _order(entry: Seen | Skipped | None) -> str:
    """The order of code points is that of the bytes in UTF-8."""
    return entry.key if isinstance(entry, Seen) else ""
