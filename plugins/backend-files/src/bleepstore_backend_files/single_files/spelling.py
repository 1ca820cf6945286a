"""Finds out whether a file really has a name, where the file system takes ``A`` for ``a``.

Otherwise another spelling of a key would pass a deny, or overwrite the file of another key.
"""

from __future__ import annotations

import contextlib
import functools
import os
import time
import unicodedata

COARSEST_CLOCK = 2
"""Seconds. On FAT, a folder can change again within this time and keep its dates."""
MAX_PARENTS = 16


def is_spelled(folder: int, name: str) -> bool:
    """Whether a name that the folder accepts is the exact name of its entry."""
    if not _may_be_alias(folder, name):
        return True
    status = os.fstat(folder)
    if time.time() - max(status.st_mtime, status.st_ctime) <= COARSEST_CLOCK:
        return name in os.listdir(folder)
    names = _known_names((status.st_dev, status.st_ino, status.st_mtime_ns, status.st_ctime_ns))
    if name not in names:
        names.update(os.listdir(folder))
    return name in names


def ignores_case(folder: int) -> bool:
    """Whether a folder takes ``A`` for ``a``. If its names do not show that, those above it must."""
    with contextlib.ExitStack() as descriptors, contextlib.suppress(OSError):
        for step in (".", *[".."] * MAX_PARENTS):  # the caller may be listing its own descriptor
            device = os.fstat(folder).st_dev
            folder = os.open(step, os.O_RDONLY, dir_fd=folder)
            descriptors.callback(os.close, folder)
            if os.fstat(folder).st_dev != device:
                break
            names = set(os.listdir(folder))  # noqa: PTH208 - it is a descriptor
            for name in names:
                swapped = name.swapcase()
                if name.isascii() and swapped not in names:
                    # No entry has this spelling, so it is found only if the file system ignores case.
                    return os.access(swapped, os.F_OK, dir_fd=folder, follow_symlinks=False)
    return True


@functools.lru_cache(maxsize=8)
def _known_names(_state: tuple[int, ...]) -> set[str]:
    """The names of a folder in one state. Without them, each file of a large folder would list it again."""
    return set()


def _may_be_alias(folder: int, name: str) -> bool:
    """Whether a name may find a file that is spelled differently."""
    # FAT and SMB also have short names such as `PROGRA~1`, and ignore dots and spaces at the end.
    if "~" in name or name.endswith((".", " ")) or not name.isprintable():
        return True
    others = {name.swapcase()}
    if not name.isascii():
        others |= {unicodedata.normalize("NFC", name), unicodedata.normalize("NFD", name)}
        others.add("".join(letter.swapcase() if len(letter.swapcase()) == 1 else letter for letter in name))
    return any(os.access(other, os.F_OK, dir_fd=folder, follow_symlinks=False) for other in others - {name})
