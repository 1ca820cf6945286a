"""Lets each DuckDB query first prepare its database for the test server. Only ``mock_aws`` does this."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator, Mapping
from functools import cache, partial, wraps
from types import FrameType, ModuleType
from typing import Any

from bleepstore_testing.server.redirection.duckdb_secrets import Secrets
from bleepstore_testing.server.redirection.patches import Function, Patches, is_own_function
from bleepstore_testing.server.redirection.route import CURRENT, version_of

_QUERIES = (
    *("execute", "executemany", "sql", "query", "from_query", "table", "view", "table_function", "begin"),
    *("read_csv", "from_csv_auto", "read_json", "read_parquet", "from_parquet", "cursor", "duplicate"),
    *("load_extension", "from_df", "from_arrow", "values"),
)
"""The methods of a connection that can use S3, or return a relation or a cursor that can."""
_FUNCTIONS = (*_QUERIES, "df", "write_csv")
"""The functions of the module that use the default connection."""
_OF_RELATIONS = ("to_parquet", "write_parquet", "to_csv", "write_csv", "query")
_CALL_NAME = "_bleepstore_call"
_CALL = compile(f"{_CALL_NAME}()", "<DuckDB>", "eval")


def patch_duckdb(patches: Patches, duckdb: ModuleType) -> None:
    if not hasattr(duckdb, "DuckDBPyConnection"):
        return
    secrets = _secrets_of(duckdb)
    for kind, names in ((duckdb.DuckDBPyConnection, _QUERIES), (duckdb.DuckDBPyRelation, _OF_RELATIONS)):
        for name in vars(kind).keys() & names:
            if is_own_function(vars(kind)[name], "duckdb"):
                patches.set(kind, name, _prepared(getattr(kind, name), secrets, is_method=True))

    functions = [vars(duckdb)[name] for name in vars(duckdb).keys() & _FUNCTIONS]
    functions = [function for function in functions if is_own_function(function, "duckdb")]
    patches.replace_globals(
        [(function, _prepared(function, secrets, is_method=False)) for function in functions]
    )
    patches.on_refresh(secrets.follow_route)
    patches.on_undo(secrets.follow_route)


_secrets_of = cache(Secrets)
"""A test can keep a patch after its mock has ended. That patch must share the state of the later ones."""


def _prepared(original: Function, secrets: Secrets, *, is_method: bool) -> Function:
    @wraps(original)
    def call(*arguments: Any, **options: Any) -> Any:
        __tracebackhide__ = True
        if route := CURRENT.protected:
            handle = arguments[0] if is_method else options.get("connection")
            if handle is None:
                handle = secrets.default_connection()
            secrets.prepare(handle, route, _texts([*arguments, *options.values()]))

        # In `SELECT * FROM df`, DuckDB looks for `df` among the variables of the code that called it.
        caller = sys._getframe(1)
        variables: Mapping[str, Any] = _Variables(caller, partial(original, *arguments, **options))
        if version_of("duckdb") < (1, 1):
            variables = dict(variables)  # it crashes on other mappings
        return eval(_CALL, caller.f_globals, variables)  # noqa: S307 - constant code

    return call


class _Variables(Mapping[str, Any]):
    """The local variables of a frame, and the call to make.

    They are read only if DuckDB asks. Before Python 3.13, reading them keeps their values alive after `del`.
    """

    def __init__(self, frame: FrameType, call: Function) -> None:
        self._frame = frame
        self._call = call

    def __getitem__(self, name: str) -> Any:
        return self._call if name == _CALL_NAME else self._frame.f_locals[name]

    def __iter__(self) -> Iterator[str]:
        return iter([_CALL_NAME, *self._frame.f_locals])

    def __len__(self) -> int:
        return len(self._frame.f_locals) + 1


def _texts(values: Iterable[Any]) -> list[str]:
    """The strings among the arguments of a call: SQL, file names, and parameters."""
    texts = []
    for value in values:
        if isinstance(value, str):
            texts.append(value)
        elif isinstance(value, dict):
            texts += _texts(value.values())
        elif isinstance(value, list | tuple):
            texts += _texts(value)
        elif type(value).__name__ == "Statement":
            texts.append(value.query)
    return texts
