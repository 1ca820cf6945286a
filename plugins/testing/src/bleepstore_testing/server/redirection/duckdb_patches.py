"""Lets each DuckDB query first prepare its database for the test server, if the redirection is protected."""

from __future__ import annotations

import sys
from collections.abc import Iterable
from functools import wraps
from types import ModuleType
from typing import Any

from bleepstore_testing.server.redirection.duckdb_secrets import Secrets
from bleepstore_testing.server.redirection.patches import Function, Patches
from bleepstore_testing.server.redirection.route import (
    CURRENT,
)

_QUERIES = (
    *("execute", "executemany", "sql", "query", "from_query", "table", "view", "table_function", "begin"),
    *("read_csv", "from_csv_auto", "read_json", "read_parquet", "from_parquet", "cursor", "duplicate"),
    *("load_extension", "from_df", "from_arrow", "values"),
)
"""The methods of a connection that can use S3, or return a relation or a cursor that can."""
_FUNCTIONS = (*_QUERIES, "df", "write_csv")
"""The functions of the module that use the default connection."""
_OF_RELATIONS = ("to_parquet", "write_parquet", "to_csv", "write_csv", "query")
_CALL = compile("_original(*_arguments, **_options)", "<DuckDB>", "eval")


def patch_duckdb(patches: Patches, duckdb: ModuleType) -> None:
    if not hasattr(duckdb, "DuckDBPyConnection"):
        return
    secrets = Secrets(duckdb)

    def prepare_method(arguments: tuple[Any, ...], options: dict[str, Any]) -> None:
        secrets.prepare(arguments[0], _texts([*arguments[1:], *options.values()]))

    def prepare_function(arguments: tuple[Any, ...], options: dict[str, Any]) -> None:
        connection = options.get("connection") or secrets.default_connection()
        secrets.prepare(connection, _texts([*arguments, *options.values()]))

    def prepare_relation(arguments: tuple[Any, ...], options: dict[str, Any]) -> None:
        secrets.prepare_all(_texts([*arguments[1:], *options.values()]))

    for kind, names, prepare in (
        (duckdb.DuckDBPyConnection, _QUERIES, prepare_method),
        (duckdb.DuckDBPyRelation, _OF_RELATIONS, prepare_relation),
    ):
        for name in vars(kind).keys() & names:
            patches.set(kind, name, _prepared(getattr(kind, name), prepare))

    functions = [getattr(duckdb, name) for name in vars(duckdb).keys() & _FUNCTIONS]
    patches.replace_globals([(function, _prepared(function, prepare_function)) for function in functions])
    patches.on_refresh(secrets.drop)
    patches.on_undo(secrets.drop)


def _prepared(original: Function, prepare: Function) -> Function:
    @wraps(original)
    def call(*arguments: Any, **options: Any) -> Any:
        __tracebackhide__ = True
        if CURRENT.protected:
            prepare(arguments, options)

        # In `SELECT * FROM df`, DuckDB looks for `df` among the variables of the code that called it.
        caller = sys._getframe(1)
        variables = {**caller.f_locals, "_original": original, "_arguments": arguments, "_options": options}
        return eval(_CALL, caller.f_globals, variables)  # noqa: S307 - constant code

    return call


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
