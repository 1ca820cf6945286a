"""Extended attributes of open files on macOS, where the module ``os`` has no functions for them.

The functions have the names of those in ``os``, and raise OSError. They also work on Linux, whose C library
ignores the further arguments.

Authority: getxattr(2), setxattr(2), listxattr(2), removexattr(2) and ``<sys/attr.h>`` of macOS.
"""

from __future__ import annotations

import ctypes
import errno
import os
import struct

POSITION = 0
OPTIONS = 0
ATTR_BIT_MAP_COUNT = 5
ATTR_VOL_INFO = 0x80000000
ATTR_VOL_CAPABILITIES = 0x20000
VOL_CAP_INT_EXTENDED_ATTR = 0x4000
_REQUEST = struct.pack("HH5I", ATTR_BIT_MAP_COUNT, 0, 0, ATTR_VOL_INFO | ATTR_VOL_CAPABILITIES, 0, 0, 0)
"""A ``struct attrlist`` that asks for the capabilities of a volume."""
_REPLY = struct.Struct("4x 4xI8x 4xI8x")
"""The length, four sets of capabilities, and four sets of valid bits. The second set is for interfaces."""

_library = ctypes.CDLL(None, use_errno=True)
_library.fgetxattr.restype = ctypes.c_ssize_t
_library.flistxattr.restype = ctypes.c_ssize_t
_fgetattrlist = getattr(_library, "fgetattrlist", None)


def getxattr(descriptor: int, name: str) -> bytes:
    """The value of an attribute."""
    encoded = os.fsencode(name)
    size = _checked(_library.fgetxattr(descriptor, encoded, None, ctypes.c_size_t(0), POSITION, OPTIONS))
    value = ctypes.create_string_buffer(size)
    size = _checked(_library.fgetxattr(descriptor, encoded, value, ctypes.c_size_t(size), POSITION, OPTIONS))
    return value.raw[:size]


def listxattr(descriptor: int) -> list[str]:
    """The names of all attributes."""
    size = _checked(_library.flistxattr(descriptor, None, ctypes.c_size_t(0), OPTIONS))
    names = ctypes.create_string_buffer(size)
    size = _checked(_library.flistxattr(descriptor, names, ctypes.c_size_t(size), OPTIONS))
    return [os.fsdecode(name) for name in names.raw[:size].split(b"\0") if name]


def setxattr(descriptor: int, name: str, value: bytes) -> None:
    """Set an attribute, if the volume itself can store it."""
    # On a volume such as exFAT, macOS would create the file `._NAME`, which would be listed as an object.
    # See https://developer.apple.com/forums/thread/690457.
    if not _has_native_attributes(descriptor):
        raise OSError(errno.ENOTSUP, os.strerror(errno.ENOTSUP))
    size = ctypes.c_size_t(len(value))
    _checked(_library.fsetxattr(descriptor, os.fsencode(name), value, size, POSITION, OPTIONS))


def removexattr(descriptor: int, name: str) -> None:
    """Remove an attribute."""
    _checked(_library.fremovexattr(descriptor, os.fsencode(name), OPTIONS))


def _has_native_attributes(descriptor: int) -> bool:
    if _fgetattrlist is None:  # Linux has no other kind
        return True
    reply = ctypes.create_string_buffer(_REPLY.size)
    _checked(_fgetattrlist(descriptor, _REQUEST, reply, ctypes.c_size_t(_REPLY.size), OPTIONS))
    capabilities, valid = _REPLY.unpack(reply.raw)
    return bool(capabilities & valid & VOL_CAP_INT_EXTENDED_ATTR)


def _checked(result: int) -> int:
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))
    return result
