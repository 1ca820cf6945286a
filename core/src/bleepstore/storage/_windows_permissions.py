"""Private files on Windows, where a file has a list of permissions (its DACL) instead of a mode.

A private file can be used by this user, by the system and by administrators, who correspond to root. The
lists are written and read as text:
https://learn.microsoft.com/windows/win32/secauthz/security-descriptor-string-format
"""

from __future__ import annotations

import ctypes
import re
from ctypes import byref, c_ulong, c_void_p, c_wchar_p
from functools import cache
from pathlib import Path

from bleepstore.storage._windows_calls import Handle, check, library

_THIS_PROCESS = Handle(-1)
_TOKEN_QUERY = 8
_TOKEN_USER = 1
_DACL = 4
_PROTECTED_DACL = 0x80000000
_REVISION = 1
_MAX_DESCRIPTOR = 128 * 1024
"""A list has at most 64 KiB."""
_EVERYONE = "WD"
_OWNER = {"OW", "CO"}


class _Attributes(ctypes.Structure):
    """A SECURITY_ATTRIBUTES."""

    _fields_ = (("size", c_ulong), ("descriptor", c_void_p), ("is_inherited", c_ulong))


@cache
def own_user() -> str:
    """The SID of the user of this process, such as ``S-1-5-21-1-2-3-1000``."""
    security = library("advapi32")
    token = Handle()
    text = c_wchar_p()
    user = (c_void_p * 32)()  # a TOKEN_USER, followed by its SID
    check(security.OpenProcessToken(_THIS_PROCESS, _TOKEN_QUERY, byref(token)))
    try:
        check(security.GetTokenInformation(token, _TOKEN_USER, user, ctypes.sizeof(user), byref(c_ulong())))
    finally:
        library("kernel32").CloseHandle(token)
    check(security.ConvertSidToStringSidW(c_void_p(user[0]), byref(text)))
    return _taken(text)


@cache
def private_attributes(*, of_folder: bool = False) -> _Attributes:
    """The argument that makes a new file private. The files in a folder inherit its list."""
    flags = "OICI" if of_folder else ""
    descriptor = c_void_p()
    text = "D:P" + "".join(f"(A;{flags};FA;;;{user})" for user in (own_user(), "SY", "BA"))
    convert = library("advapi32").ConvertStringSecurityDescriptorToSecurityDescriptorW
    check(convert(text, _REVISION, byref(descriptor), None))
    return _Attributes(ctypes.sizeof(_Attributes), descriptor)


def make_private(path: Path) -> None:
    """Replace the list of an existing file. Raises OSError."""
    descriptor = c_void_p(private_attributes().descriptor)
    parts = c_ulong(_DACL | _PROTECTED_DACL)
    check(library("advapi32").SetFileSecurityW(str(path), parts, descriptor), path)


def is_private(path: Path) -> bool:
    """Whether the list of a file allows nothing to other users. Raises OSError."""
    descriptor = ctypes.create_string_buffer(_MAX_DESCRIPTOR)
    read = library("advapi32").GetFileSecurityW
    check(read(str(path), _DACL, descriptor, len(descriptor), byref(c_ulong())), path)
    # Both lists are converted, because the text has abbreviations for some users.
    return _allowed(descriptor) <= _allowed(c_void_p(private_attributes().descriptor)) | _OWNER


def _allowed(descriptor: object) -> set[str]:
    """The users and groups with any permission. A file without a list, as on FAT, is open to everyone."""
    result = c_wchar_p()
    convert = library("advapi32").ConvertSecurityDescriptorToStringSecurityDescriptorW
    check(convert(descriptor, _REVISION, _DACL, byref(result), None))
    text = _taken(result)
    return set(re.findall(r"\([A-Z]?A;(?:[^;]*;){4}([^;)]*)", text)) if "(" in text else {_EVERYONE}


def _taken(text: c_wchar_p) -> str:
    """The content of a text that Windows has allocated, which is freed."""
    content = text.value or ""
    library("kernel32").LocalFree(text)
    return content
