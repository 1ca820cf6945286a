"""Gives a draft the owner, mode and ACL that it must have at its place.

File systems without these refuse the calls, and only root can give a file away. Neither is an error.
"""

from __future__ import annotations

import contextlib
import os
import stat
import sys
from pathlib import Path

from bleepstore_backend_files.single_files import attributes

ACL = "system.posix_acl_access"
DEFAULT_ACL = "system.posix_acl_default"
NFS_ACL = "system.nfs4_acl"


def current_umask() -> int:
    """The umask of the process.

    Linux shows it. Elsewhere, other threads create private files for a moment.
    """
    with contextlib.suppress(OSError, IndexError):
        return int(Path("/proc/self/status").read_bytes().split(b"\nUmask:")[1].split()[0], 8)
    umask = os.umask(0o077)
    os.umask(umask)
    return umask


def as_draft(draft: int) -> None:
    """Make a draft private and writable again, because a write-protected file gets no new attributes."""
    _set_owner(draft, os.geteuid(), -1)
    with contextlib.suppress(OSError):
        os.fchmod(draft, 0o600)


def as_new_file(draft: int, folder: int, umask: int) -> None:
    """The permissions of a new file in this folder: see acl(5), "Object creation and default ACLs"."""
    parent = os.fstat(folder)
    inherits_group = parent.st_mode & stat.S_ISGID or sys.platform != "linux"
    # The draft may have got the owner of a file that is gone.
    _set_owner(draft, os.geteuid(), parent.st_gid if inherits_group else os.getegid())
    inherited = attributes.read(folder, DEFAULT_ACL)
    attributes.write(draft, ACL, inherited)
    with contextlib.suppress(OSError):
        os.fchmod(draft, 0o666 & (~umask if inherited is None else os.fstat(draft).st_mode))


def as_replaced_file(draft: int, folder: int, name: str, old: os.stat_result) -> None:
    """The permissions of the file that the draft replaces, except setuid and setgid."""
    _set_owner(draft, os.geteuid(), old.st_gid)
    acl = nfs_acl = None
    with contextlib.suppress(OSError):
        acl, nfs_acl = (attributes.read_at(folder, name, kind) for kind in (ACL, NFS_ACL))
    attributes.write(draft, ACL, acl)
    mode = old.st_mode & 0o777
    if os.fstat(draft).st_gid != old.st_gid:
        # The old group could not be set. The server's group gets no more permissions than other users had.
        allowed_for_group = (mode & stat.S_IRWXO) << 3
        mode &= ~stat.S_IRWXG | allowed_for_group
    with contextlib.suppress(OSError):
        os.fchmod(draft, mode)
    if nfs_acl is not None:
        attributes.write(draft, NFS_ACL, nfs_acl)
    _set_owner(draft, old.st_uid, -1)


def _set_owner(draft: int, user: int, group: int) -> None:
    # These are two calls, because the server may be allowed to set only one of the two.
    status = os.fstat(draft)
    if user != status.st_uid:
        with contextlib.suppress(OSError):
            os.fchown(draft, user, -1)
    if group not in (-1, status.st_gid):
        with contextlib.suppress(OSError):
            os.fchown(draft, -1, group)
