"""The parts of a plugin: the marker for hooks, the context, and the specs that hooks return.

A plugin is an object, usually an instance of a class, that an entry point in the group ``bleepstore`` names.
Its methods with the marker :data:`hookimpl` implement hooks of :mod:`bleepstore.hookspecs`. Hooks run when
the server starts or stops, or once at their first use. They return objects that implement an ABC.

Import SDKs inside ``build``, not at the top of the module: a plugin that is installed but not selected then
costs almost no memory and start time.
"""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from pathlib import Path
from socket import socket
from typing import Any, Literal, TypeAlias

import pluggy

from bleepstore._values import HashableValue
from bleepstore.exchange import Handler, Services, SharedState
from bleepstore.kms import KeyProvider
from bleepstore.metadata import MetadataEngine
from bleepstore.problems import Problem
from bleepstore.settings import Settings
from bleepstore.storage import StorageBackend

PROJECT = "bleepstore"
API_VERSION = (2, 10)
"""Version of the published modules. Set ``requires_api`` of a plugin to the version it was written for."""
OLDEST_API_VERSION = (2, 5)
"""Oldest ``requires_api`` that is accepted. All versions up to :data:`API_VERSION` are treated alike."""

hookimpl = pluggy.HookimplMarker(PROJECT)


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class Context(HashableValue):
    """The argument of ``build`` and of most hooks."""

    settings: Settings
    section: Any
    """``build`` gets an instance of the spec's ``section`` dataclass, or ``None`` if the spec has none. Hooks
    always get ``None``, and find a top-level section in ``settings.sections[NAME]``."""
    log: logging.Logger
    clock: Callable[[], int]
    """Returns the time in milliseconds since 1970."""
    shared: SharedState = field(default_factory=SharedState)
    """``Services.shared`` is this same object."""
    directory: Path | None = None
    """A storage backend's ``build`` gets the directory of the metadata database, such as ``DIR`` of
    ``bleepstore serve DIR``. It is ``None`` if the engine has no file."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class StorageUrl(HashableValue):
    """How a URL names a place of a native backend: ``SCHEME://HOST/PATH``."""

    scheme: str
    host: str = ""
    """The setting that gets ``HOST``, such as ``bucket``. Empty if the URL names a local folder."""
    path: str
    """The setting that gets ``PATH``, such as ``prefix``."""
    read_only: str = ""
    """A setting that is turned on for commands that only read, if the backend has one."""
    section: type | None = None
    """Replaces the ``section`` of the spec for a target, for example to give it longer timeouts."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class StorageSpec(HashableValue):
    """A storage backend. ``storage.backend: NAME`` selects it, and its settings are in ``storage.NAME``."""

    name: str
    build: Callable[[Context], StorageBackend]
    section: type | None = None
    url: StorageUrl | None = None
    """Makes it a target for backups. Its further settings are then in ``backup.NAME``."""


StorageWrapper: TypeAlias = Callable[[StorageBackend, MetadataEngine], StorageBackend]
"""Returns a backend that wraps the given one, or the given one itself if there is nothing to add. Neither the
backend nor the metadata engine has been started when it is called."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class MetadataSpec(HashableValue):
    """A metadata engine. ``metadata.engine: NAME`` selects it, and its settings are in ``metadata.NAME``."""

    name: str
    build: Callable[[Context], MetadataEngine]
    section: type | None = None


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class KeyProviderSpec(HashableValue):
    """A key provider. ``encryption.kms: NAME`` selects it, and its settings are in ``encryption.NAME``."""

    name: str
    build: Callable[[Context], KeyProvider]
    """Called when a key is first needed. Connect later: the server must not wait for the service here."""
    section: type | None = None


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class SectionSpec(HashableValue):
    """A top-level section of the configuration. ``section``: its dataclass (:mod:`bleepstore.settings`)."""

    name: str
    section: type
    url_setting: str = ""
    """A setting with the URL of a storage backend. The section then has one for each such backend, and
    ``options.storage_at(url, NAME, writes=...)`` builds the backend in a command."""
    open_backup: Callable[[Any, str], AbstractAsyncContextManager[Services]] | None = None
    """Opens the store that is saved at such a URL, for ``bleepstore export URL``. It gets the options of the
    command and the URL."""
    check: Callable[[Settings], None] | None = None
    """Further checks for ``bleepstore config check``, which may read files. It raises ``CommandFailed``. A
    server does not call it."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class CommandSpec(HashableValue):
    """A subcommand: ``bleepstore NAME``."""

    name: str
    help: str
    module: str = ""
    """Dotted name of the module of the command, which is imported only when the command runs. Its function
    ``configure(parser)`` adds options to an :mod:`argparse` parser. Its function ``run(options)`` does the
    work and returns the exit code, or raises :class:`bleepstore.terminal.CommandFailed`."""
    store: bool = False
    """The command works on a store. It has the arguments ``DIR`` and ``--config`` of ``serve``, and the
    configuration is in ``options.settings``. ``options.complete(text)`` adds both to the commands that a
    message names in backticks.

    ``async with options.open_store() as services`` opens the store. It fails while a server uses the store.
    ``open_store(shared=True)`` also opens a store that a server uses, and a store that is read-only.
    ``open_store(settings=...)`` opens the store of other settings. ``create=True`` creates it if it is
    missing."""
    actions: Sequence[CommandSpec] = ()
    """Subcommands: ``bleepstore NAME ACTION``. A command that has them has no ``module``."""
    default_action: str = ""
    """The action that runs if the arguments name none."""
    parent: str = ""
    """Makes this an action of another command that has actions: ``bleepstore PARENT NAME``."""
    group: str = ""
    """The heading under which ``bleepstore --help`` lists it, such as ``Objects``."""
    examples: Sequence[str] = ()
    """Lines for a shell, with an optional comment after two spaces: ``bleepstore greet Kim  # say hello``.
    The help of the command, or of the action that a line names, ends with them."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class ObjectDetails(HashableValue):
    """The properties of a listed object that the client may read. The others are empty."""

    headers: Mapping[str, str]
    """Content headers, storage class, encryption and lock, as the headers of a HeadObject in lower case."""
    metadata: Mapping[str, str]
    """User metadata: lower-case names without ``x-amz-meta-``."""
    tags: str
    """The tags in the format of the header ``x-amz-tagging``."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class ListingSpec(HashableValue):
    """Further XML elements for each object of a ListObjectsV2 or ListObjectVersions with ``NAME=true``."""

    name: str
    """The name of the query parameter."""
    elements: Callable[[ObjectDetails], Mapping[str, str | Mapping[str, str]]]
    """Returns the text or the children of each element by name. Names that XML does not allow are omitted."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class BackgroundTask(HashableValue):
    """Work in the background. It runs in one process, and is cancelled when the server stops.

    ``run`` is called once and must loop. If it raises, the error is logged, and ``run`` is called again after
    a delay.
    """

    name: str
    run: Callable[[Services], Awaitable[None]]
    per: Literal["node", "store"] = "store"
    """``node``: one process of each node runs it, for work on the node's own disk. ``store``: one process of
    the whole cluster runs it. Without a cluster, both mean the process with the writer role."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class ProblemCheck(HashableValue):
    """Finds problems for ``bleepstore status``.

    ``run`` returns the problems that exist now. It is called every ten seconds and when an operator asks, in
    the process of each node that runs the background tasks. So it must be cheap, and should import nothing
    while its feature is not in use. If it raises or hangs, that is a problem.
    """

    name: str
    run: Callable[[Services], Awaitable[Iterable[Problem]]]


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class ApiSpec(HashableValue):
    """An API with its own paths and formats: see :mod:`bleepstore.signed_apis`."""

    prefix: str
    """The beginning of its paths, below ``/_bleepstore/`` or ``/minio/admin/``. It hides routes there."""
    build: Callable[[Services], Handler]
    """Returns ``answer`` of a ``SignedApi``. Each process calls it at its first request to the API."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class ConsoleSpec(HashableValue):
    """Web pages on a port of their own, for people who look after buckets in a browser.

    ``bleepstore serve`` binds the port according to the settings in ``console``. The console serves HTTPS if
    ``server.tls`` has a certificate, as the S3 API does.
    """

    serve: Callable[[Services, Sequence[socket]], Awaitable[None]]
    """Answers HTTP requests on the listening sockets until it is cancelled. It runs in one process of each
    node. If it raises, it is called again with the same sockets, so it must not close them. Import the pages
    when the first connection arrives: until then the console should need no memory."""
