"""Begins and ends redirections, and patches each library as soon as the test has imported it."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from importlib import import_module
from multiprocessing import spawn
from threading import RLock
from types import ModuleType
from typing import Any, Protocol

from bleepstore_testing.server.redirection.import_watcher import ImportWatcher
from bleepstore_testing.server.redirection.patches import Patches
from bleepstore_testing.server.redirection.route import CURRENT, Protection, Route
from bleepstore_testing.server.redirection.variables import VARIABLES

_PATCHERS = {
    "aiobotocore.session": "botocore_patches.patch_aiobotocore",
    "s3fs": "s3fs_patches.patch_s3fs",
    "pyarrow.fs": "pyarrow_patches.patch_pyarrow",
    "pyiceberg.io.pyarrow": "pyarrow_patches.patch_pyiceberg",
    "polars": "object_store_patches.patch_polars",
    "deltalake": "object_store_patches.patch_deltalake",
    "obstore": "object_store_patches.patch_obstore",
    "duckdb": "duckdb_patches.patch_duckdb",
}
"""The function that patches a module, as soon as the test has imported it."""


class _Server(Protocol):
    endpoint: str
    access_key: str
    secret_key: str
    region: str
    _folder: str


class _Redirections:
    """The active redirections. They may end in any order.

    The server of the newest one gets the requests. They are protected as long as any of them is.
    """

    def __init__(self) -> None:
        self._lock = RLock()
        self._routes: dict[object, Route] = {}
        self._patches = Patches()
        self._patched: set[ModuleType] = set()

    @contextmanager
    def to(self, route: Route) -> Iterator[None]:
        token = object()
        try:
            with self._lock:
                self._routes[token] = route
                self._follow_newest()
            yield
        finally:
            with self._lock:
                del self._routes[token]
                if self._routes:
                    self._follow_newest()
                else:
                    self._restore()

    def for_ever(self, route: Route) -> None:
        """Redirect the clients of a child of ``multiprocessing`` until it ends."""
        with self._lock:
            self._routes[object()] = route
            self._follow_newest()

    def forget_cached(self) -> None:
        """Empty the caches of the libraries, because another test begins or the server was reset."""
        with self._lock:
            self._patches.refresh()

    def _follow_newest(self) -> None:
        routes = list(self._routes.values())
        protections = [route.protection for route in routes if route.protection is not None]
        is_first = CURRENT.route is None
        CURRENT.route = replace(routes[-1], protection=protections[-1] if protections else None)
        VARIABLES.follow(CURRENT.route)
        if is_first:
            self._patch_process()
        for name in _PATCHERS:
            self._patch_library(name)
        self._patches.refresh()

    def _patch_process(self) -> None:
        from bleepstore_testing.server.redirection.botocore_patches import patch_botocore

        patch_botocore(self._patches)
        self._patches.set(spawn, "get_preparation_data", partial(self._for_child, spawn.get_preparation_data))
        watcher = ImportWatcher(_PATCHERS, self._imported)
        watcher.start()
        self._patches.on_undo(watcher.stop)

    def _imported(self, name: str) -> None:
        with self._lock:
            if CURRENT.route is not None:
                VARIABLES.follow(CURRENT.route)
                self._patch_library(name)

    def _patch_library(self, name: str) -> None:
        module = sys.modules.get(name)
        # A test can put a stub of a library into `sys.modules`.
        is_library = type(module) is ModuleType and module.__spec__ is not None
        if module is None or not is_library or module in self._patched:
            return
        if name == "duckdb" and not CURRENT.protected:
            return  # its secret would override those of the test
        patcher, _, function = _PATCHERS[name].partition(".")
        getattr(import_module(f"{__package__}.{patcher}"), function)(self._patches, module)
        self._patched.add(module)

    def _for_child(self, original: Any, name: str) -> dict[str, Any]:
        """The data that prepares a child of ``multiprocessing``, which runs it before it imports the tests.

        A child of a fork server, the default since Python 3.14, inherits that server's old variables.
        """
        source = VARIABLES.as_source()
        route = CURRENT.route
        if route is not None and route.protection is not None:
            # `sys.path` is set later, and may be needed to find this package.
            source += f"; import sys; sys.path[:] = {[*map(str, sys.path)]!r}"
            source += f"; from {__name__} import Protection, Route, redirect_child; redirect_child({route!r})"
        return {**original(name), "bleepstore": _RunsInChild(source)}

    def _restore(self) -> None:
        CURRENT.route = None
        VARIABLES.restore()  # first, because DuckDB gets their values again
        self._patched.clear()
        self._patches.undo()


class _RunsInChild(str):
    """Python code that runs when it is unpickled."""

    __slots__ = ()

    def __reduce__(self) -> tuple[Any, ...]:
        return exec, (str(self), {})


_REDIRECTIONS = _Redirections()
forget_cached = _REDIRECTIONS.forget_cached
redirect_child = _REDIRECTIONS.for_ever


@contextmanager
def redirected(server: _Server, protection: Protection | None = None) -> Iterator[None]:
    """Redirect S3 clients during the block. Raises RuntimeError for an unknown version of botocore."""
    route = Route(
        endpoint=server.endpoint,
        access_key=server.access_key,
        secret_key=server.secret_key,
        region=server.region,
        folder=server._folder,
        protection=protection,
    )
    with _REDIRECTIONS.to(route):
        yield
