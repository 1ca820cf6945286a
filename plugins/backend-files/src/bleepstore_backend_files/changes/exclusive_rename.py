"""A rename that replaces nothing. Python's ``os.rename`` has no flag for that."""

from __future__ import annotations

import ctypes
import errno
import os
import sys

from bleepstore.storage.disk_files import sync_open_folder

from bleepstore_backend_files.changes.writing import NO_LINKS
from bleepstore_backend_files.faults import after_change

FUNCTION, FLAG = ("renameatx_np", 4) if sys.platform == "darwin" else ("renameat2", 1)
"""The flag is RENAME_EXCL on macOS, and RENAME_NOREPLACE on Linux: see rename(2) of each."""
NO_FLAG = frozenset({errno.EINVAL, errno.ENOSYS, errno.ENOTSUP, errno.EOPNOTSUPP, errno.EPERM})
"""The errors of a file system without the flag, such as NFS, and of a filter for system calls."""
_function = getattr(ctypes.CDLL(None, use_errno=True), FUNCTION, None)


def rename_exclusively(old_folder: int, old: str, new_folder: int, new: str) -> None:
    """Rename a file without replacing another.

    Raises FileExistsError if the new name exists. A crash may leave the file with both names.
    """
    if _rename_with_flag(old_folder, old, new_folder, new):
        return
    if _link_and_unlink(old_folder, old, new_folder, new):
        return

    # The file system has neither the flag nor hard links. This last method is not atomic.
    if os.access(new, os.F_OK, dir_fd=new_folder, follow_symlinks=False):
        raise FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST))
    os.rename(old, new, src_dir_fd=old_folder, dst_dir_fd=new_folder)


def _rename_with_flag(old_folder: int, old: str, new_folder: int, new: str) -> bool:
    if _function is None:
        return False
    if _function(old_folder, os.fsencode(old), new_folder, os.fsencode(new), FLAG) == 0:
        return True
    number = ctypes.get_errno()
    if number in NO_FLAG:
        return False
    raise OSError(number, os.strerror(number))


def _link_and_unlink(old_folder: int, old: str, new_folder: int, new: str) -> bool:
    inode = _inode(old_folder, old)
    try:
        os.link(old, new, src_dir_fd=old_folder, dst_dir_fd=new_folder, follow_symlinks=False)
    except OSError as error:
        if error.errno in NO_LINKS:
            return False
        raise
    with after_change(new):
        sync_open_folder(new_folder)  # otherwise a power failure could lose both names
    try:
        if _inode(old_folder, old) == inode:  # another program may have saved a new file
            os.unlink(old, dir_fd=old_folder)
    except OSError:
        # Undo the link, unless the old name is gone in spite of the error.
        with after_change(new):
            if _inode(old_folder, old) != inode:
                return True
            os.unlink(new, dir_fd=new_folder)
        raise
    return True


def _inode(folder: int, name: str) -> int | None:
    try:
        return os.stat(name, dir_fd=folder, follow_symlinks=False).st_ino
    except FileNotFoundError:
        return None
