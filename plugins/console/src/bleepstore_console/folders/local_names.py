"""Names for files on a local disk, made from keys.

Windows has the strictest rules: https://learn.microsoft.com/windows/win32/fileio/naming-a-file
"""

from __future__ import annotations

import re
import sys
from collections.abc import Callable
from unicodedata import normalize

FORBIDDEN = re.compile(r'[\x00-\x1f\x7f<>:"\\|?*]')
RESERVED = re.compile(r"(con|prn|aux|nul|com[0-9]|lpt[0-9])(\.|$)", re.IGNORECASE)
MAX_BYTES = 240
"""Most disks allow 255 for each part of a path. The rest is for a number."""


def local_part(name: str) -> str:
    """A part of a key as the name of a file or folder."""
    name = FORBIDDEN.sub("_", name)
    if name.endswith((".", " ")) or not name:  # also "." and ".."
        name = name[:-1] + "_"
    if RESERVED.match(name):
        name = "_" + name
    encoded = name.encode()
    if len(encoded) <= MAX_BYTES:
        return name
    stem, dot, ending = name.rpartition(".")
    if not stem or len(ending) > 16:
        stem = name
        dot = ""
        ending = ""
    max_stem_bytes = MAX_BYTES - len((dot + ending).encode())
    return stem.encode()[:max_stem_bytes].decode(errors="ignore") + dot + ending


class LocalNames:
    """Chooses a path for each key. No two are equal, also on disks that ignore upper and lower case."""

    def __init__(self, reserve: Callable[[int], None] = lambda _: None) -> None:
        """Begin with no path taken.

        ``reserve`` is called with the bytes that each new path needs in memory.
        """
        self._reserve = reserve
        self._folders: dict[str, str] = {}
        """The path of each folder, by its prefix. Both end with a slash."""
        self._taken: dict[str, int] = {}
        """All paths as :func:`_compared`, with the last number that was added to each."""

    def file(self, key: str) -> str:
        """The path of a file, relative and with slashes."""
        folder, slash, name = key.rpartition("/")
        return self._free(self.folder(folder + slash), local_part(name))

    def folder(self, prefix: str) -> str:
        """The path of a folder. It ends with a slash, as the prefix does."""
        known = ""
        path = ""
        for name in prefix.split("/")[:-1]:
            known += name + "/"
            if known not in self._folders:
                self._folders[known] = self._free(path, local_part(name), is_folder=True) + "/"
            path = self._folders[known]
        return path

    def _free(self, parent: str, name: str, *, is_folder: bool = False) -> str:
        """A path that is not taken yet."""
        first = path = parent + name
        number = self._taken.get(_compared(first), 0)
        stem, dot, ending = name.rpartition(".")
        while _compared(path) in self._taken:
            number += 1
            path = f"{parent}{stem or name} ({number}){dot + ending if stem else ''}"
        self._reserve(3 * sys.getsizeof(path) if is_folder else sys.getsizeof(path))
        self._taken[_compared(first)] = number
        self._taken.setdefault(_compared(path), 0)
        return path


def _compared(path: str) -> str:
    """A form of the path that is equal for all paths that some disks treat as the same."""
    return normalize("NFC", path).casefold()
