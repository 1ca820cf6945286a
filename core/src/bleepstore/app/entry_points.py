"""Lists the entry points of plugins, if possible without importing ``importlib_metadata``.

The library and what it imports take 2 MB and a twentieth of the start. This module reads only the usual case
itself: all plugins are wheels or editable installs in folders of ``sys.path``. It asks the library if there
is anything else, such as a zip file, an egg, a custom finder, or a plugin that is installed twice.

Authority: https://packaging.python.org/en/latest/specifications/entry-points/#file-format
"""

from __future__ import annotations

import os
import re
import sys
from collections import Counter
from collections.abc import Iterator, Sequence
from functools import reduce
from importlib import import_module
from importlib.machinery import PathFinder
from typing import Any, NamedTuple, Protocol

from bleepstore.plugin import PROJECT


class PluginPoint(Protocol):
    """The attributes of an entry point that are used here."""

    @property
    def name(self) -> str:
        """The plugin's name."""

    @property
    def module(self) -> str:
        """The module that contains it."""

    @property
    def dist(self) -> Any:
        """The distribution that contains it, if known."""

    def load(self) -> Any:
        """Import the plugin."""


def installed_plugins() -> Sequence[PluginPoint]:
    """The entry points of the group ``bleepstore``, as ``importlib_metadata`` finds them."""
    try:
        return _read_folders()
    except _Unusual:
        from importlib_metadata import entry_points

        return tuple(entry_points(group=PROJECT))


class _Unusual(Exception):
    """Only the library can list the plugins of this environment."""


class _Distribution(NamedTuple):
    """A ``.dist-info`` or ``.egg-info`` folder."""

    path: str

    @property
    def project(self) -> str:
        name = os.path.basename(self.path).rpartition(".")[0].partition("-")[0]  # noqa: PTH119
        return re.sub(r"[_.]+", "_", name).lower()

    def read_text(self, name: str) -> str:
        try:
            with open(f"{self.path}/{name}", encoding="utf-8") as file:  # noqa: PTH123 - pathlib is slower
                return file.read()
        except (FileNotFoundError, NotADirectoryError):
            return ""
        except (OSError, ValueError):
            raise _Unusual from None


class _EntryPoint(NamedTuple):
    name: str
    module: str
    attribute: str
    dist: _Distribution

    def load(self) -> Any:
        return reduce(getattr, filter(None, self.attribute.split(".")), import_module(self.module))


def _read_folders() -> list[_EntryPoint]:
    finders: Sequence[object] = sys.meta_path
    if [finder for finder in finders if hasattr(finder, "find_distributions")] != [PathFinder]:
        raise _Unusual
    distributions = [one for folder in dict.fromkeys(sys.path) for one in _distributions(str(folder))]
    copies = Counter(distribution.project for distribution in distributions)
    points = [point for distribution in distributions for point in _entry_points(distribution)]
    for distribution in {point.dist for point in points}:
        head = "\n" + distribution.read_text("METADATA").partition("\n\n")[0]
        if copies[distribution.project] > 1 or "\nName: " not in head or "\nVersion: " not in head:
            raise _Unusual
    return points


def _distributions(folder: str) -> list[_Distribution]:
    if folder.lower().endswith(".egg"):
        raise _Unusual
    try:
        names = os.listdir(folder or ".")  # noqa: PTH208
    except FileNotFoundError:
        return []
    except (OSError, ValueError):  # such as a zip file
        raise _Unusual from None
    suffixes = (".dist-info", ".egg-info")
    return [_Distribution(f"{folder or '.'}/{name}") for name in names if name.lower().endswith(suffixes)]


def _entry_points(distribution: _Distribution) -> Iterator[_EntryPoint]:
    group = ""
    for line in map(str.strip, distribution.read_text("entry_points.txt").splitlines()):
        if line.startswith("[") and line.endswith("]"):
            group = line.strip("[]")
        elif group == PROJECT and line and not line.startswith("#"):
            parts = re.fullmatch(r"([\w.-]+) *= *([\w.]+)(?::([\w.]+))?", line)
            if parts is None:
                raise _Unusual
            yield _EntryPoint(parts[1], parts[2], parts[3] or "", distribution)
