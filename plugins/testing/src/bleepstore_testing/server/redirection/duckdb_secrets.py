"""Gives each DuckDB database an S3 secret for the test server, while the redirection is protected.

The secret needs the extension ``httpfs``, which a program may load at any time. So it is created just before
a query, and not with the connection. Of the secrets whose scope is the longest prefix of a URL, the first by
name applies. Authority: https://duckdb.org/docs/stable/configuration/secrets_manager
"""

from __future__ import annotations

import os
import re
from contextlib import closing, suppress
from threading import RLock
from types import ModuleType
from typing import Any
from weakref import WeakKeyDictionary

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
SECRET = '"0_bleepstore"'  # noqa: S105 - a name
_S3_URL = re.compile(r"s3[an]?://[^'\"\s]*")
_SETUP = re.compile(r"\s*(?:set|pragma|install|load|force)\b|\s*\Z", re.IGNORECASE)


class Secrets:
    """Creates and drops the secrets."""

    def __init__(self, duckdb: ModuleType) -> None:
        self._duckdb = duckdb
        self._lock = RLock()
        self._is_prepared: WeakKeyDictionary[Any, bool] = WeakKeyDictionary()
        self._with_secret: WeakKeyDictionary[Any, Keys] = WeakKeyDictionary()
        self._default = None
        # These calls must not pass through the patches.
        self._cursor = duckdb.DuckDBPyConnection.cursor
        self._execute = duckdb.DuckDBPyConnection.execute

    def default_connection(self) -> Any:
        connection = self._duckdb.default_connection  # a function since DuckDB 1.2
        # Without a reference, the next call would return another object, and the secret would be forgotten.
        self._default = connection() if callable(connection) else connection
        return self._default

    def prepare(self, connection: Any, texts: list[str]) -> None:
        """Create the secret, unless the call cannot need it. ``texts`` are its arguments."""
        route = CURRENT.protected
        urls = [url for text in texts for url in _S3_URL.findall(text)]
        query = texts[0] if texts else ""
        names_httpfs = "httpfs" in query
        if route is None or (self._is_prepared.get(connection) and not urls and not names_httpfs):
            return

        if urls:
            require_version("duckdb", FIRST_VERSION)
        elif version_of("duckdb") < FIRST_VERSION:
            return

        # DuckDB refuses `SET secret_directory` and similar settings as soon as a secret exists.
        is_setup = bool(query) and all(map(_SETUP.match, query.split(";")))
        if is_setup and not urls:
            self._is_prepared[connection] = False
            return

        # Another cursor leaves the transaction and the pending result of the connection alone.
        with self._lock, closing(self._cursor(connection)) as cursor:
            has_httpfs = self._load_httpfs(cursor)
            if not has_httpfs and (urls or names_httpfs):
                has_httpfs = self._install_httpfs(cursor, query, may_download=bool(urls))
            if has_httpfs:
                # If the call creates a secret and uses it, its scope is among the URLs.
                scopes = urls if "secret" in query.lower() else []
                self._with_secret[connection] = self._create(cursor, route, scopes)
            self._is_prepared[connection] = has_httpfs or not names_httpfs

    def prepare_all(self, texts: list[str]) -> None:
        """Prepare for a call of a relation, which does not reveal its connection."""
        if any(map(_S3_URL.search, texts)):
            for connection in tuple(self._is_prepared):
                with suppress(self._duckdb.ConnectionException):  # it is closed
                    self.prepare(connection, texts)

    def drop(self) -> None:
        self._is_prepared.update(dict.fromkeys(self._is_prepared, False))
        while self._with_secret:
            connection, keys = self._with_secret.popitem()
            with (
                suppress(self._duckdb.Error),
                closing(self._cursor(connection)) as cursor,
            ):  # it may be closed
                self._execute(cursor, f"DROP TEMPORARY SECRET IF EXISTS {SECRET}")
                self._reload_variables(cursor, keys)

    def _reload_variables(self, cursor: Any, keys: Keys) -> None:
        """Replace the keys of the test, which the extension copies from the variables when it is loaded."""
        ((access_key,),) = self._execute(cursor, "SELECT current_setting('s3_access_key_id')").fetchall()
        if access_key == keys.access_key:
            for name in ("access_key_id", "secret_access_key", "session_token"):
                value = os.environ.get(f"AWS_{name.upper()}", "")
                self._execute(cursor, f"SET GLOBAL s3_{name} = {_quoted(value)}")

    def _load_httpfs(self, cursor: Any) -> bool:
        """Load the extension if it is installed. Returns whether the database has it."""
        if self._try(cursor, "LOAD httpfs"):
            return True
        # A database without external access refuses `LOAD`, but may have the extension from before.
        query = "SELECT name FROM duckdb_settings() WHERE name = 's3_endpoint'"
        return bool(self._execute(cursor, query).fetchall())

    def _install_httpfs(self, cursor: Any, query: str, *, may_download: bool) -> bool:
        """Install the extension as the query would. Returns whether the database has it."""
        for statement in filter(_SETUP.match, query.split(";")):
            self._try(cursor, statement)  # it may name a file or a repository
        if may_download:
            self._try(
                cursor, "SELECT current_setting('s3_region')"
            )  # DuckDB installs it, if it is allowed to
        return self._load_httpfs(cursor)

    def _try(self, cursor: Any, statement: str) -> bool:
        try:
            self._execute(cursor, statement)
        except self._duckdb.Error:
            return False
        return True

    def _create(self, cursor: Any, route: Route, urls: list[str]) -> Keys:
        """Create a secret that has the scopes of all others, so that it always wins. Returns its keys."""
        keys = default_keys(route)
        try:
            rows = self._execute(cursor, "SELECT unnest(scope) FROM duckdb_secrets()").fetchall()
            scopes = {scope for (scope,) in rows if scope.startswith(S3_SCHEMES)}
            scopes.update(S3_SCHEMES, urls)
            options = (
                f"SCOPE ({', '.join(map(_quoted, sorted(scopes)))})",
                f"ENDPOINT {_quoted(route.endpoint.removeprefix('http://'))}",
                "USE_SSL false",
                "URL_STYLE 'path'",
                f"REGION {_quoted(route.region)}",
                f"KEY_ID {_quoted(keys.access_key)}",
                f"SECRET {_quoted(keys.secret_key)}",
                f"SESSION_TOKEN {_quoted(keys.token or '')}",
            )
            self._execute(
                cursor, f"CREATE OR REPLACE TEMPORARY SECRET {SECRET} (TYPE s3, {', '.join(options)})"
            )
        except self._duckdb.Error as error:
            raise cannot_redirect("duckdb", f"it refused the secret for the test server ({error})") from error
        return keys


def _quoted(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"
