"""Work that is done once, so that the thousands of servers and commands of a run do not repeat it."""

from __future__ import annotations

import functools
import importlib
import os
import pkgutil
import shutil
import sys
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

LIBRARIES = (
    "rich.console",
    "rich.table",
    "starlette.applications",
    "uvicorn.lifespan.off",
    "xml.etree.ElementTree",
)
"""Servers and commands import these at their first use."""
PACKAGES = (
    "bleepstore_testing.plugin",
    "bleepstore_testing.rehearsal",
    "bleepstore_admin",
    "bleepstore_iam",
    "bleepstore_upkeep",
    "bleepstore_features",
    "bleepstore_transfer",
    "bleepstore_backend_local",
    "bleepstore_backup",
)
UNUSED = (
    "bleepstore.testing",
    "bleepstore_features.notifications.amqp",
    "bleepstore_features.notifications.nats",
)
"""Few servers need these, and their libraries are large."""


def import_libraries() -> None:
    for name in LIBRARIES:
        importlib.import_module(name)


def import_product() -> None:
    """Import the packages of the core, and the plugins that most servers use.

    The modules in the root of the core are left out, because old names among them change classes at import.
    """
    core = importlib.import_module("bleepstore")
    rooms = [module.name for module in pkgutil.iter_modules(core.__path__, "bleepstore.") if module.ispkg]
    for name in (*rooms, *PACKAGES):
        _import_all(name)


def prepare_product() -> None:
    """Import the product, and fill the caches that each command fills when it reads its configuration."""
    import_product()
    from bleepstore.app.plugins.discovery import discover
    from bleepstore.config.loader import Choices, load
    from bleepstore.sqlite import checkpoints

    load(None, environ={}, choices=Choices.of(discover(lenient=True).manager.hook))
    if hasattr(os, "posix_fallocate"):
        checkpoints.lengthen = _allocate_log


def _allocate_log(log_file: Path) -> None:
    """Give the log the length and the zeros of ``checkpoints.lengthen``, without writing 16 MiB.

    Servers with a prelude, with their own forking process or with ``forked=False`` run the real function.
    """
    from bleepstore.sqlite.checkpoints import LOG_BYTES, ROOMY

    with suppress(OSError):
        if shutil.disk_usage(log_file.parent).free >= ROOMY * LOG_BYTES:
            with log_file.open("r+b") as file:
                os.posix_fallocate(file.fileno(), 0, LOG_BYTES)


def _import_all(name: str) -> None:
    if name in UNUSED or name.endswith(".__main__"):
        return
    with suppress(ModuleNotFoundError):  # a distribution or an extra is not installed
        module = importlib.import_module(name)
        for inner in pkgutil.iter_modules(getattr(module, "__path__", ()), f"{name}."):
            _import_all(inner.name)


def cache_entry_points() -> None:
    """Search for plugins again only after ``sys.path`` or one of its folders has changed.

    Call it before the product imports the function.
    """
    import importlib_metadata

    find = importlib_metadata.entry_points

    def entry_points(**chosen: str) -> object:
        folders = (Path(folder or ".") for folder in sys.path)
        state = tuple((folder, folder.stat().st_mtime_ns) for folder in folders if folder.exists())
        return entry_points_in(state, **chosen)

    @functools.lru_cache(8)
    def entry_points_in(_: object, **chosen: str) -> object:
        return find(**chosen)

    importlib_metadata.entry_points = entry_points


def remember_distributions() -> None:
    """Parse the entry points and the metadata of the installed distributions only once.

    Distributions that a test adds with ``PYTHONPATH`` are read as usual.
    """
    from importlib_metadata import PathDistribution, distributions

    installed = [one for one in distributions() if isinstance(one, PathDistribution)]
    plugins = [one for one in installed if one.entry_points.select(group="bleepstore")]
    for name, owners in (("entry_points", installed), ("metadata", plugins)):
        read = getattr(PathDistribution, name).fget
        known = {str(one._path): read(one) for one in owners}
        setattr(PathDistribution, name, _property(known, read))


def _property(known: dict[str, Any], read: Callable[[Any], Any]) -> property:
    return property(lambda self: known[path] if (path := str(self._path)) in known else read(self))
