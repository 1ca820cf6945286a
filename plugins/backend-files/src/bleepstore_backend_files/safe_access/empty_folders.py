"""Finds and removes trees of empty folders. The only change is rmdir(2), so no file can be lost.

A folder stays if it is a mount, a mount point that the record knows, or unreadable. An excluded name counts
as content. All functions block.
"""

from __future__ import annotations

import errno
import os
from itertools import islice

from bleepstore_backend_files.safe_access.mounts import Mounts
from bleepstore_backend_files.safe_access.tree import Walk

MAX_NAMES = 20_000
"""Names that one call reads. A larger tree does not count as empty."""


def is_empty_tree(parent: Walk, name: str, mounts: Mounts) -> bool:
    """Whether nothing but a tree of empty folders has this name. ``parent`` is a bucket or in one."""
    return _visit(parent, name, mounts, remove=False)


def remove_empty_folders(parent: Walk, name: str, mounts: Mounts) -> bool:
    """Remove a folder and those in it, as far as they are empty. Returns whether the name is free now.

    Raises OSError if the file system refuses the change.
    """
    return not parent.has_entry(name) or _visit(parent, name, mounts, remove=True)


def _visit(parent: Walk, top: str, mounts: Mounts, *, remove: bool) -> bool:
    """Whether ``top`` is a tree of empty folders. With ``remove``, whether all of them were removed."""
    mount_points = {path.casefold() for path in mounts.mounts_in(parent.path[0])}
    is_empty = True
    names_left = MAX_NAMES
    mount = parent.mount()
    # Each folder on the path, with its names that are not visited yet.
    levels = [(os.fstat(parent.folder), [top])]
    with parent.branch() as walk:
        # A check ends at the first content. A removal continues with the other folders.
        while is_empty or remove:
            status, names = levels[-1]
            if not names and len(levels) == 1:
                break  # the walk is back in `parent`

            if not names:  # all names in this folder were visited
                levels.pop()
                name = walk.path[-1]
                outer_status, _ = levels[-1]
                if not _leave(walk, outer_status):  # another program has moved or removed the folder
                    return not parent.has_entry(top)
                if remove and not _remove(walk, name):
                    is_empty = False
                continue

            name = names.pop()
            if mount_points and "/".join((*walk.path, name)).casefold() in mount_points:
                is_empty = False
            elif not _enter(walk, name):
                if walk.has_entry(name):  # a file, an excluded name or an unreadable folder
                    is_empty = False
            elif walk.mount() != mount:
                is_empty = False
                if not _leave(walk, status):
                    break
            else:
                with os.scandir(walk.folder) as entries:
                    names = [entry.name for entry in islice(entries, names_left + 1)]
                names_left -= len(names)
                if names_left < 0:
                    return False
                levels.append((os.fstat(walk.folder), names))
    return is_empty


def _leave(walk: Walk, parent: os.stat_result) -> bool:
    try:
        return walk.leave(parent)
    except FileNotFoundError:  # on some file systems, a removed folder has no parent
        return False


def _enter(walk: Walk, name: str) -> bool:
    try:
        return walk.enter((name,), exact=False)
    except PermissionError:
        return False


def _remove(walk: Walk, name: str) -> bool:
    try:
        os.rmdir(name, dir_fd=walk.folder)
    except OSError as error:
        if error.errno not in (errno.ENOENT, errno.ENOTEMPTY, errno.EEXIST, errno.ENOTDIR, errno.EBUSY):
            raise
        return error.errno == errno.ENOENT
    return True
