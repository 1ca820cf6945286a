"""Tells the served folder from what lies below its mount point, which can have an old mark and stray files.

The record has the inode of the folder, whether it is a mount, and a sample of its files. Inode and mount also
change if the folder is moved or mounted again, so the sample decides.
"""

from __future__ import annotations

import contextlib
import os
import re
import stat
from collections.abc import Generator, Iterable, Iterator
from itertools import chain, count, islice, zip_longest

from bleepstore.sqlite.system_files import is_system_entry
from bleepstore.storage.file_names import ESCAPED, OURS

from bleepstore_backend_files.names import FOLDER_OBJECT
from bleepstore_backend_files.root import Root
from bleepstore_backend_files.safe_access.record import Identity, Record, Sample
from bleepstore_backend_files.safe_access.tree import Walk
from bleepstore_backend_files.single_files.states import is_copy_of

SAMPLE_SIZE = 8
MAX_FOLDERS = 64
"""After this many folders, a search continues only for its first file."""
MAX_DEPTH = 513
"""Segments of the longest path of an object."""
MAX_PATH = 1088
"""Bytes of the longest path of an object."""
_BUCKET = re.compile(r"[a-z0-9][a-z0-9.-]*")


class FolderIdentity:
    """Checks that the served folder is the recorded one. All methods block."""

    def __init__(self, root: Root, record: Record) -> None:
        self._root = root
        self._record = record
        self._accepted: tuple[object, ...] = ()
        """Device and inode of the folder, and the record that they were compared with."""

    def is_accepted(self, status: os.stat_result) -> bool:
        """Whether :meth:`compare` has accepted this folder. It makes no system call."""
        return not self._record.is_stored or self._accepted == _state(status, self._record.identity)

    def compare(self, *, accept: bool = False) -> str | None:
        """Why the folder looks as if it were not mounted. If it does not, or with ``accept``, record it."""
        if not self._record.is_stored:
            return None
        known = self._record.current_identity()
        old = known.sample if known else {}
        with Walk(self._root) as walk:
            status = os.fstat(walk.folder)
            now = Identity(status.st_ino, walk.is_mount(), dict(_existing(old, walk.folder)))
            if known and not accept:
                loss = self._loss(now, known)
                if loss:
                    return loss
            sample = _renewed(walk, now.sample, is_complete=now.sample.keys() == old.keys())

        is_unknown_and_empty = not known and not sample
        if is_unknown_and_empty and not accept and self._has_lost_buckets():
            return "has lost all its files at once, as if it were not mounted"
        if known and _is_same_folder(now, known) and sample.keys() == old.keys():
            sample = old  # a file that keeps changing must not cause a write in each round
        self._record.update({}, identity=[now.inode, now.is_mount], sample=sample)
        self._accepted = _state(status, now)
        return None

    def note_change(self) -> None:
        """Renew the sample if it no longer identifies the folder. Each round of scans also renews it."""
        known = self._record.current_identity()
        if known and _is_visible(known.sample):
            files = _existing(known.sample, top=f"{self._root}/")
            if _has_sample(files, known.sample):
                return
        with contextlib.suppress(OSError):
            self.compare()

    @staticmethod
    def _loss(now: Identity, known: Identity) -> str | None:
        if _is_same_folder(now, known) or _has_sample(now.sample.items(), known.sample):
            return None
        if known.is_mount and not now.is_mount and now.inode != known.inode:
            return "is no longer mounted"
        if known.sample:
            return "is a different folder from before and lacks the known files, as if it were not mounted"
        return None

    def _has_lost_buckets(self) -> bool:
        # A record of release 0.5 has only the inodes of the buckets with files.
        buckets = self._record.folders()
        for name, known in buckets.items():
            with contextlib.suppress(OSError):
                if (self._root / name).lstat().st_ino == known.inode:
                    return False
        return bool(buckets)


def _is_same_folder(now: Identity, known: Identity) -> bool:
    return now.inode == known.inode and now.is_mount == known.is_mount


def _state(status: os.stat_result, known: Identity | None) -> tuple[object, ...]:
    return status.st_dev, status.st_ino, known and known[:2]


def _existing(
    paths: Iterable[str], folder: int | None = None, top: str = ""
) -> Iterator[tuple[str, list[int]]]:
    """The paths that are files, each with its size and mtime."""
    for path in paths:
        with contextlib.suppress(OSError):
            status = os.lstat(top + path, dir_fd=folder)
            if stat.S_ISREG(status.st_mode):
                yield path, [status.st_size, status.st_mtime_ns]


def _has_sample(files: Iterable[tuple[str, list[int]]], sample: Sample) -> bool:
    """Whether more than half of the sample exists, or one file of it with its size and date."""
    # One name proves nothing, because a job may have written its usual file below the mount point.
    for existing, (path, (size, mtime)) in enumerate(files, 1):
        if existing > len(sample) / 2:
            return True
        known_size, known_mtime = sample[path]
        if is_copy_of((known_size, known_mtime), (size, mtime)):
            return True
    return False


def _is_visible(sample: Sample) -> bool:
    """Whether a sample consists of files that are not hidden."""
    # `rm *` leaves names with a leading dot, so a sample has them only if there are no others.
    return bool(sample) and "/." not in f"/{next(iter(sample))}"


def _renewed(walk: Walk, kept: Sample, *, is_complete: bool) -> Sample:
    """The next sample. A sample that still has all its files changes only to grow."""
    if not (is_complete and _is_visible(kept)):
        return _search(walk, hidden=False) or _search(walk, hidden=True)
    if len(kept) < SAMPLE_SIZE:
        return max(kept, _search(walk, hidden=False, is_needed=False), key=len)
    return kept


def _search(top: Walk, *, hidden: bool, is_needed: bool = True) -> Sample:
    """Files that are objects, from different branches. One ``mv`` should not take them all."""
    groups: list[list[str]] = []
    waiting: list[list[str]] = []
    with top.branch() as walk:
        if walk.root.bucket is not None:
            walk.enter((walk.root.bucket,))
        for visited in count(1):
            files, folders = _files_and_folders(walk, hidden=hidden)
            waiting.append(folders if len(walk.path) < MAX_DEPTH else [])
            if files:
                groups.append(files)
                for names in [names for names in waiting if names][1:]:
                    names.clear()
            is_enough = len(groups) == SAMPLE_SIZE or (visited >= MAX_FOLDERS and (groups or not is_needed))
            if is_enough or not _advance(walk, waiting):
                break
    paths = filter(None, chain.from_iterable(zip_longest(*groups)))
    return dict(islice(_existing(paths, top.folder), SAMPLE_SIZE))


def _files_and_folders(walk: Walk, *, hidden: bool) -> tuple[list[str], list[str]]:
    """The paths of the first files, from the served folder, and the names of the folders before them."""
    files: list[str] = []
    folders: list[str] = []
    with contextlib.closing(_entries(walk, hidden=hidden)) as entries:
        for entry in entries:
            if entry.is_dir(follow_symlinks=False):
                folders.append(entry.name)
            elif walk.path and entry.is_file(follow_symlinks=False):
                parents = walk.path if walk.root.bucket is None else walk.path[1:]
                path = "/".join((*parents, entry.name))
                if len(os.fsencode(path)) <= MAX_PATH:
                    files.append(path)
                if len(files) == SAMPLE_SIZE:
                    break
    return files, folders


def _advance(walk: Walk, waiting: list[list[str]]) -> bool:
    """Enter the next folder. ``waiting`` has the names that are left on each level."""
    while not _enter_next(walk, waiting[-1]):
        waiting.pop()
        if not waiting:
            return False
        inner = walk.folder
        walk.folder = os.open("..", os.O_RDONLY, dir_fd=inner)
        os.close(inner)
        walk.path.pop()
    return True


def _entries(walk: Walk, *, hidden: bool) -> Generator[os.DirEntry[str], None, None]:
    # A scan reports an unreadable folder. Skipping the served folder itself would erase the sample.
    is_served_folder = walk.path in ([], [walk.root.bucket])
    ignored = () if is_served_folder else (PermissionError,)
    with contextlib.suppress(*ignored), os.scandir(walk.folder) as entries:
        for entry in entries:
            name = entry.name
            if not walk.path:
                is_served = bool(_BUCKET.fullmatch(name))
            elif name.startswith(OURS):
                is_served = hidden and name in (ESCAPED, FOLDER_OBJECT)
            else:
                is_served = hidden or not name.startswith(".")
            # A system file proves nothing, because a desktop also creates it below the mount point.
            if is_served and not walk.hides(name) and not is_system_entry(entry):
                yield entry


def _enter_next(walk: Walk, names: list[str]) -> bool:
    """Enter the next folder in ``names`` that the server may read. Returns whether there was one."""
    while names:
        name = names.pop()
        with contextlib.suppress(PermissionError):
            may_search = os.access(name, os.X_OK, dir_fd=walk.folder, effective_ids=True)
            if may_search and walk.enter((name,), exact=False):
                return True
    return False
