"""Redirects polars, deltalake and obstore by changing the options of their calls.

Variables are not enough. Options win against them, and polars caches its clients by their options.
"""

from __future__ import annotations

import inspect
from collections.abc import Mapping
from contextlib import suppress
from functools import cache, wraps
from operator import attrgetter
from types import BuiltinFunctionType, FunctionType, ModuleType
from typing import Any

from bleepstore_testing.server.redirection.patches import Function, Patches, is_own_function
from bleepstore_testing.server.redirection.route import CURRENT, S3_SCHEMES, require_version, version_of
from bleepstore_testing.server.redirection.storage_options import (
    FIRST_VERSIONS,
    redirected_iceberg_options,
    redirected_options,
)

_LOCATIONS = ("source", "file", "path", "target", "table_uri", "table_or_uri", "uri")
"""The parameters in which polars and deltalake get a URL."""
_URL_ATTRIBUTES = tuple(map(attrgetter, ("_pl_partition_by.base_path", "_base_path", "metadata_location")))
_MAY_USE_FSSPEC = ("read_csv", "read_csv_batched", "read_ipc", "read_ipc_stream")
"""Unless they take a ``credential_provider``, these functions of polars give their options to s3fs."""
_COPIES: dict[int, tuple[Any, Any]] = {}
"""obstore's stores and their copies, by the id of the store. It stays alive, so that its id is not reused."""


def patch_polars(patches: Patches, polars: ModuleType) -> None:
    # pickle looks for the originals in the modules that define them, from which programs do not import.
    _patch_functions(patches, polars, classes=("DataFrame", "LazyFrame"), except_in=("polars.",))


def patch_deltalake(patches: Patches, deltalake: ModuleType) -> None:
    _patch_functions(patches, deltalake, classes=("DeltaTable",))


def _patch_functions(
    patches: Patches, library: ModuleType, classes: tuple[str, ...], except_in: tuple[str, ...] = ()
) -> None:
    """Wrap the public functions and methods that have the parameter ``storage_options``."""
    name = library.__name__
    pairs = []
    for function in tuple(vars(library).values()):
        if wrapper := _wrapper_of(function, name):
            wrapper.__module__ = name
            pairs.append((function, wrapper))
    patches.replace_globals(pairs, except_in=except_in)

    for kind in filter(None, map(vars(library).get, classes)):
        for attribute, member in tuple(vars(kind).items()):
            is_bound_differently = isinstance(member, staticmethod | classmethod)
            function = member.__func__ if is_bound_differently else member
            if wrapper := _wrapper_of(function, name):
                patches.set(kind, attribute, type(member)(wrapper) if is_bound_differently else wrapper)


def _wrapper_of(value: Any, library: str) -> Function | None:
    is_wrapped = type(value) is FunctionType and is_own_function(value, library)
    return _with_options(value, library) if is_wrapped else None


@cache
def _with_options(function: Function, library: str) -> Function | None:
    """A wrapper that redirects the ``storage_options`` of an S3 URL. ``None`` if the function has none."""
    signature = inspect.signature(function)
    parameters = signature.parameters
    if "storage_options" not in parameters:
        return None
    is_native = "credential_provider" in parameters or function.__name__ not in _MAY_USE_FSSPEC
    if not is_native:
        return None

    @wraps(function)
    def call(*arguments: Any, **options: Any) -> Any:
        __tracebackhide__ = True
        given = dict(zip(parameters, arguments, strict=False)) | options
        is_s3 = any(_is_on_s3(given.get(name)) for name in _LOCATIONS)
        if not is_s3 or _uses_pyarrow(function, given):
            return function(*arguments, **options)

        storage_options = given.get("storage_options") or {}
        if function.__name__ == "scan_iceberg":
            redirected = redirected_iceberg_options(storage_options)
        else:
            has_provider = given.get("credential_provider") not in ("auto", None)
            redirected = redirected_options(library, storage_options, has_provider=has_provider)
        if redirected is None:
            return function(*arguments, **options)

        position = list(parameters).index("storage_options")
        if position < len(arguments):
            return function(*arguments[:position], redirected, *arguments[position + 1 :], **options)
        return function(*arguments, **options | {"storage_options": redirected})

    return call


def _uses_pyarrow(function: Function, given: Mapping[str, Any]) -> bool:
    """Whether polars gives the options to s3fs or ignores them. Its functions for Delta never do."""
    return bool(given.get("use_pyarrow")) and not function.__name__.endswith("_delta")


def _is_on_s3(location: Any) -> bool:
    """Whether this is an S3 URL, a list of them, a partitioned target of polars, or a table."""
    if isinstance(location, list | tuple):
        return any(map(_is_on_s3, location[:1]))
    if isinstance(location, str):
        return location.startswith(S3_SCHEMES)
    for get_url in _URL_ATTRIBUTES:
        with suppress(AttributeError):
            return str(get_url(location)).startswith(S3_SCHEMES)
    return False


def patch_obstore(patches: Patches, obstore: ModuleType) -> None:
    """A store cannot be changed, so each function that gets one uses a copy for the test server instead."""
    functions = [value for value in vars(obstore).values() if type(value) is BuiltinFunctionType]
    patches.replace_globals([(function, _with_copy(function)) for function in functions])
    patches.on_refresh(_COPIES.clear)
    patches.on_undo(_COPIES.clear)


@cache
def _with_copy(function: Function) -> Function:
    @wraps(function)
    def call(*arguments: Any, **options: Any) -> Any:
        __tracebackhide__ = True
        if "store" in options:
            options["store"] = _copy_of(options["store"])
        return function(*map(_copy_of, arguments[:1]), *arguments[1:], **options)

    return call


def _copy_of(store: Any) -> Any:
    if CURRENT.route is None or not _s3_classes(store):
        return store
    _, copy = _COPIES.get(id(store)) or (store, _redirected_store(store))
    _COPIES[id(store)] = store, copy
    return copy


def _redirected_store(store: Any) -> Any:
    if version_of("obstore") < FIRST_VERSIONS["obstore"]:
        if CURRENT.protected:
            require_version("obstore", FIRST_VERSIONS["obstore"])
        return store

    _, arguments = store.__getnewargs_ex__()
    has_provider = arguments.get("credential_provider") is not None
    config = redirected_options("obstore", arguments.get("config") or {}, has_provider=has_provider)
    if config is None:
        return store

    client_options = dict(arguments.get("client_options") or {})
    if config.pop("aws_allow_http", None):
        client_options["allow_http"] = "true"
        client_options.pop("proxy_url", None)
    # A subclass of the application may take other arguments.
    compiled_class = _s3_classes(store)[-1]
    return compiled_class(**arguments | {"config": config, "client_options": client_options or None})


def _s3_classes(store: Any) -> list[Any]:
    return [kind for kind in type(store).__mro__ if kind.__name__ == "S3Store"]
