"""Gives each DuckDB database an S3 secret for the test server.

The secret needs the extension ``httpfs``, which a program may load at any time. So it is created just before
a query, and not with the connection. Of the secrets whose scope is the longest prefix of a URL, the first by
name applies. Authority: https://duckdb.org/docs/stable/configuration/secrets_manager
"""

# Values get into statements only through `_quoted`.
# ruff: noqa: S608

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from threading import RLock
from types import ModuleType
from typing import Any
from weakref import WeakKeyDictionary, WeakSet

from bleepstore_testing.server.redirection.profiles import Keys, default_keys
from bleepstore_testing.server.redirection.route import (
    CURRENT,
    S3_SCHEMES,
    Route,
    cannot_redirect,
    require_version,
    version_of,
)

FIRST_VERSION = (0, 10)
"""The first version with secrets."""
SECRET = "!bleepstore"  # noqa: S105 - a name, which sorts before digits and letters
_VIEW = "bleepstore_relation"
_S3_URL = re.compile(r"s3[an]?://[^'\"\s]*")
_SETUP = re.compile(r"\s*(?:set|pragma|install|load|force)\b|\s*\Z", re.IGNORECASE)
_CHECKED_URLS = 10

_Run = Callable[[str], list[Any]]
"""Runs a statement, and returns its rows."""


class Secrets:
    """Creates and drops the secrets. A *handle* is a connection or a relation."""

    def __init__(self, duckdb: ModuleType) -> None:
        self._duckdb = duckdb
        self._lock = RLock()
        self._prepared: WeakSet[Any] = WeakSet()
        """The handles that need nothing more for a call without an S3 URL."""
        self._known: WeakKeyDictionary[Any, Keys | None] = WeakKeyDictionary()
        """The handles that have had the secret, and its keys while they have it."""
        self._default = None
        # These calls must not pass through the patches.
        self._cursor = duckdb.DuckDBPyConnection.cursor
        self._execute = duckdb.DuckDBPyConnection.execute
        self._query = duckdb.DuckDBPyRelation.query

    def default_connection(self) -> Any:
        connection = self._duckdb.default_connection  # a function since DuckDB 1.2
        # Without a reference, the next call would return another object, and the secret would be forgotten.
        self._default = connection() if callable(connection) else connection
        return self._default

    def prepare(self, handle: Any, route: Route, texts: list[str]) -> None:
        """Create the secret for a call, whose arguments are ``texts``. Raises RuntimeError."""
        urls = [url for text in texts for url in _S3_URL.findall(text)]
        query = texts[0] if texts else ""
        if urls:
            self._prepare_for_urls(handle, route, query, urls)
        elif not self._is_relation(handle) and version_of("duckdb") >= FIRST_VERSION:
            self._prepare_for_views(handle, route, query)

    def follow_route(self) -> None:
        """Update the secrets for the current route, or drop them if it is not protected.

        This cannot wait for the next query, because a relation can be fetched again without one.
        """
        route = CURRENT.protected
        self._prepared.clear()
        for handle, keys in tuple(self._known.items()):
            # The connection may be closed.
            with self._lock, suppress(self._duckdb.Error), self._session(handle) as run:
                if route is not None:
                    # The next query raises the error again, but a test without one must not fail.
                    with suppress(RuntimeError):
                        self._create(handle, run, route, [])
                elif keys is not None:
                    self._known[handle] = None
                    run(f'DROP TEMPORARY SECRET IF EXISTS "{SECRET}"')
                    _reload_variables(run, keys)

    def _prepare_for_urls(self, handle: Any, route: Route, query: str, urls: list[str]) -> None:
        require_version("duckdb", FIRST_VERSION)
        with self._lock, self._session(handle) as run:
            if not self._load_httpfs(run):
                self._run_setup(run, query)
                self._try(run, "SELECT current_setting('s3_region')")  # this installs it, if that is allowed
                if not self._load_httpfs(run):
                    return  # the call cannot use S3 either

            # If the call creates a secret and uses it, the scope of that secret is among the URLs.
            self._create(handle, run, route, urls if "secret" in query.lower() else [])
        if not self._is_relation(handle):
            self._check_secret(handle, urls)

    def _prepare_for_views(self, connection: Any, route: Route, query: str) -> None:
        """A call without a URL can still use S3, for example through a view."""
        may_install = "httpfs" in query
        if may_install:
            self._prepared.discard(connection)
        # DuckDB refuses `SET secret_directory` and similar settings as soon as a secret exists.
        is_only_setup = bool(query) and all(map(_SETUP.match, query.split(";")))
        if connection in self._prepared or is_only_setup:
            return

        with self._lock, self._session(connection) as run:
            if may_install:
                self._run_setup(run, query)
            if self._load_httpfs(run):
                self._create(connection, run, route, [])
            elif not may_install:
                self._prepared.add(connection)

    def _is_relation(self, handle: Any) -> bool:
        return isinstance(handle, self._duckdb.DuckDBPyRelation)

    @contextmanager
    def _session(self, handle: Any) -> Iterator[_Run]:
        """Run statements in the database of a handle."""
        if not self._is_relation(handle):
            # Another cursor leaves the transaction and the pending result of the connection alone.
            with closing(self._cursor(handle)) as cursor:
                yield lambda statement: self._execute(cursor, statement).fetchall()
            return

        # A relation does not reveal its connection, but runs statements after it has created a view.
        def run(statement: str) -> list[Any]:
            result = self._query(handle, _VIEW, statement)
            return [] if result is None else list(result.fetchall())

        try:
            yield run
        finally:
            self._try(run, f"DROP VIEW {_VIEW}")

    def _load_httpfs(self, run: _Run) -> bool:
        """Load the extension if it is installed. Returns whether the database has it."""
        is_loaded = bool(run("SELECT name FROM duckdb_settings() WHERE name = 's3_endpoint'"))
        return is_loaded or self._try(run, "LOAD httpfs")

    def _run_setup(self, run: _Run, query: str) -> None:
        """Run the statements of a query that may install the extension from a file or a repository."""
        for statement in filter(_SETUP.match, query.split(";")):
            self._try(run, statement)

    def _try(self, run: _Run, statement: str) -> bool:
        try:
            run(statement)
        except self._duckdb.Error:
            return False
        return True

    def _create(self, handle: Any, run: _Run, route: Route, urls: list[str]) -> None:
        """Create a secret that has the scopes of all others, so that it always wins."""
        keys = default_keys(route)
        try:
            scopes = [scope for (scope,) in run("SELECT unnest(scope) FROM duckdb_secrets()")]
            scopes = [scope for scope in scopes if scope.startswith(S3_SCHEMES)]
            run(_definition(route, keys, {*S3_SCHEMES, *scopes, *urls}))
        except self._duckdb.Error as error:
            raise cannot_redirect("duckdb", f"it refused the secret for the test server ({error})") from error
        self._known[handle] = keys
        self._prepared.add(handle)

    def _check_secret(self, connection: Any, urls: list[str]) -> None:
        """Raise RuntimeError if the connection would not use the secret for these URLs."""
        for url in urls[:_CHECKED_URLS]:
            try:
                rows = self._execute(
                    connection, f"SELECT name FROM which_secret({_quoted(url)}, 's3')"
                ).fetchall()
            except self._duckdb.Error:
                return  # the transaction has failed, so the call fails too
            if rows != [(SECRET,)]:
                raise RuntimeError(
                    f"BleepStore refused a DuckDB query for {url}, because it would not use the secret of "
                    "the test server. A transaction must begin after the mock, and the names of your own "
                    "secrets with a letter or a digit."
                )


def _definition(route: Route, keys: Keys, scopes: set[str]) -> str:
    options = (
        "TYPE s3",
        f"SCOPE ({', '.join(map(_quoted, sorted(scopes)))})",
        f"ENDPOINT {_quoted(route.endpoint.removeprefix('http://'))}",
        "USE_SSL false",
        "URL_STYLE 'path'",
        f"REGION {_quoted(route.region)}",
        f"KEY_ID {_quoted(keys.access_key)}",
        f"SECRET {_quoted(keys.secret_key)}",
        f"SESSION_TOKEN {_quoted(keys.token or '')}",
    )
    return f'CREATE OR REPLACE TEMPORARY SECRET "{SECRET}" ({", ".join(options)})'


def _reload_variables(run: _Run, keys: Keys) -> None:
    """Replace the keys of the test, which the extension copies from the variables when it is loaded."""
    if run("SELECT current_setting('s3_access_key_id')") == [(keys.access_key,)]:
        for name in ("access_key_id", "secret_access_key", "session_token"):
            value = os.environ.get(f"AWS_{name.upper()}", "")
            run(f"SET GLOBAL s3_{name} = {_quoted(value)}")


def _quoted(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"
