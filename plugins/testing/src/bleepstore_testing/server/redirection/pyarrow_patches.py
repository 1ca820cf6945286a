"""Redirects PyArrow's ``S3FileSystem``, and with it PyIceberg and the Parquet files of pandas.

PyArrow's classes are immutable, so subclasses take their place in all modules.
Authority: https://arrow.apache.org/docs/python/generated/pyarrow.fs.S3FileSystem.html
"""

from __future__ import annotations

import os
from abc import ABCMeta
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache, lru_cache
from types import ModuleType
from typing import Any
from urllib.parse import parse_qsl, urlencode
from weakref import WeakValueDictionary

from bleepstore_testing.server.redirection.module_globals import find_globals
from bleepstore_testing.server.redirection.patches import Function, Patches
from bleepstore_testing.server.redirection.profiles import default_keys, default_region
from bleepstore_testing.server.redirection.route import CURRENT, route_of_client
from bleepstore_testing.server.redirection.variables import NO_METADATA

_COMPILED = ("pyarrow._", "pyarrow.lib")
"""Compiled modules and pickle look up the real classes in these modules."""
_OF_OTHER_SERVERS = (
    *("role_arn", "session_name", "external_id", "load_frequency"),
    *("proxy_options", "force_virtual_addressing"),
)
"""Options that send requests to STS, a proxy or another host name."""
_INSTANCES: WeakValueDictionary[int, Any] = WeakValueDictionary()
"""The file systems that were created during a redirection. The application may keep them for later tests."""


def patch_pyarrow(patches: Patches, fs: ModuleType) -> None:
    if "S3FileSystem" not in vars(fs):
        return  # a build without S3
    from pyarrow import _fs, _s3fs

    s3_class, base_class, resolve_region = _replacements(_s3fs, _fs)
    pairs = [
        (_s3fs.S3FileSystem, s3_class),
        (_fs.FileSystem, base_class),
        (_s3fs.resolve_s3_region, resolve_region),
    ]
    patches.replace_globals(pairs, except_in=_COMPILED)

    # These file systems were created at import time.
    for module, name, value in find_globals([_s3fs.S3FileSystem], by_type=True):
        patches.set(module, name, s3_class(**_options_of(value)))

    def follow_route() -> None:
        for instance in tuple(_INSTANCES.values()):
            _connect(instance, _s3fs.S3FileSystem)

    patches.on_refresh(follow_route)


def patch_pyiceberg(patches: Patches, io: ModuleType) -> None:
    """A table keeps its file systems, which it may have created outside the redirection."""
    kind = getattr(io, "PyArrowFileIO", None)
    if not hasattr(kind, "_initialize_fs"):
        return

    @lru_cache
    def file_system(file_io: Any, *arguments: Any, **options: Any) -> Any:
        return file_io._initialize_fs(*arguments, **options)

    def get(file_io: Any) -> Function:
        return lambda *arguments, **options: file_system(file_io, *arguments, **options)

    def keep(file_io: Any, value: Any) -> None:
        vars(file_io)["fs_by_scheme"] = value

    patches.set(kind, "fs_by_scheme", property(get, keep))
    if regions := getattr(io, "_cached_resolve_s3_region", None):
        patches.on_undo(regions.cache_clear)


@cache
def _replacements(s3fs: ModuleType, fs: ModuleType) -> tuple[Any, Any, Function]:
    """The replacements for ``S3FileSystem``, ``FileSystem`` and ``resolve_s3_region``."""
    real_s3_class: Any = s3fs.S3FileSystem
    real_base_class: Any = fs.FileSystem
    real_resolve_region = s3fs.resolve_s3_region

    class StandIn(ABCMeta):
        """Lets a replacement count as the class that it replaces. Subclasses of the application do not."""

        def __instancecheck__(cls, instance: Any) -> bool:
            if cls in (S3FileSystem, FileSystem):
                return isinstance(instance, cls.__bases__[0])
            return super().__instancecheck__(instance)

        def __subclasscheck__(cls, subclass: type) -> bool:
            if cls in (S3FileSystem, FileSystem):
                return issubclass(subclass, cls.__bases__[0])
            return super().__subclasscheck__(subclass)

    class FileSystem(real_base_class, metaclass=StandIn):  # type: ignore[misc]
        @staticmethod
        def from_uri(uri: Any) -> Any:
            return _from_uri(uri, real_base_class.from_uri, S3FileSystem)

    class S3FileSystem(real_s3_class, metaclass=StandIn):  # type: ignore[misc]
        from_uri = staticmethod(FileSystem.from_uri)

        def __init__(self, **options: Any) -> None:
            self._bleepstore_given = options
            self._bleepstore_current = None
            _connect(self, real_s3_class)
            _INSTANCES[id(self)] = self

    def resolve_s3_region(bucket: str) -> Any:
        route = CURRENT.route
        return real_resolve_region(bucket) if route is None else default_region(route)

    replacements = S3FileSystem, FileSystem, resolve_s3_region
    for replacement in replacements:  # pickle finds them by these names
        replacement.__module__ = "pyarrow.fs"
        replacement.__qualname__ = replacement.__name__
    return replacements


def _connect(file_system: Any, real_class: Any) -> None:
    """Initialize a file system for the current route, unless it already has these options."""
    options = _redirected(file_system._bleepstore_given)
    if options != file_system._bleepstore_current:
        with _without_instance_metadata():
            real_class.__init__(file_system, **options)
        file_system._bleepstore_current = options


def _from_uri(uri: Any, original: Function, s3_class: Function) -> Any:
    """Return the file system and the path of a URI, as ``FileSystem.from_uri`` does."""
    if not (isinstance(uri, str) and uri.startswith("s3://")):
        return original(uri)
    address, _, query = uri.partition("?")
    given = dict(parse_qsl(query))
    route = route_of_client(given.get("endpoint_override"))
    if route is None:
        return original(uri)

    # Without a region, PyArrow would ask AWS for it.
    query = urlencode({"region": default_region(route)} | given)
    with _without_instance_metadata():
        parsed, path = original(f"{address}?{query}")
    options = _options_of(parsed) | {"endpoint_override": given.get("endpoint_override")}
    return s3_class(**options), path


@contextmanager
def _without_instance_metadata() -> Iterator[None]:
    """Keep AWS's SDK from asking EC2 for the region, which it does even if it was given one."""
    if NO_METADATA in os.environ or CURRENT.route is None:
        yield
        return
    os.environ[NO_METADATA] = "true"
    try:
        yield
    finally:
        os.environ.pop(NO_METADATA, None)


def _options_of(file_system: Any) -> dict[str, Any]:
    """The arguments with which a file system was created."""
    _, (options,) = file_system.__reduce__()
    return dict(options)


def _redirected(given: dict[str, Any]) -> dict[str, Any]:
    route = route_of_client(given.get("endpoint_override"))
    if route is None:
        return given

    options = {name: value for name, value in given.items() if name not in _OF_OTHER_SERVERS}
    options["endpoint_override"] = route.endpoint
    options["scheme"] = "http"
    if not options.get("region"):
        options["region"] = default_region(route)
    if not (options.get("access_key") or options.get("anonymous")):
        keys = default_keys(route)
        options |= {"access_key": keys.access_key, "secret_key": keys.secret_key, "session_token": keys.token}
    return options
