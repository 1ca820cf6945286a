"""Gives a draft the owner, mode and ACL that it must have at its place.

File systems without these refuse the calls, and only root can give a file away. Neither is an error.
"""

from __future__ import annotations

import contextlib
import os
import stat

from bleepstore_backend_files import attributes

ACL, DEFAULT_ACL, NFS_ACL = "system.posix_acl_access", "system.posix_acl_default", "system.nfs4_acl"


def current_umask() -> int:
    """Reading the umask changes it for a moment, so call this before threads create files."""
    umask = os.umask(0o077)
    os.umask(umask)
    return umask


def as_new_file(draft: int, folder: int, umask: int) -> None:
    """The rights of a file that is created in this folder: see acl(5), "Object creation and default ACLs"."""
    parent = os.fstat(folder)
    if parent.st_mode & stat.S_ISGID:
        with contextlib.suppress(OSError):
            os.fchown(draft, -1, parent.st_gid)
    inherited = attributes.read(folder, DEFAULT_ACL)
    attributes.write(draft, ACL, inherited)
    with contextlib.suppress(OSError):
        os.fchmod(draft, 0o666 & (~umask if inherited is None else os.fstat(draft).st_mode))


def as_replaced_file(draft: int, folder: int, name: str, old: os.stat_result) -> None:
    """The rights of the file that the draft replaces, except setuid and setgid."""
    with contextlib.suppress(OSError):
        os.fchown(draft, -1, old.st_gid)
    with contextlib.suppress(OSError):
        os.fchmod(draft, old.st_mode & 0o777)
    with contextlib.suppress(OSError):
        file = os.open(name, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=folder)
        try:
            attributes.write(draft, ACL, attributes.read(file, ACL))
            if (value := attributes.read(file, NFS_ACL)) is not None:
                attributes.write(draft, NFS_ACL, value)
        finally:
            os.close(file)
    with contextlib.suppress(OSError):
        os.fchown(draft, old.st_uid, -1)
