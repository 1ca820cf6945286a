"""A type of contract for import-linter: outside ``sqlite/``, the core does not use the SQLite engine.

The import graph has neither names in strings nor the standard library, so the contract also reads the source.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import bleepstore
from grimp import ImportGraph
from importlinter import Contract, ContractCheck, fields, output

ENGINE = "bleepstore.sqlite"
DRIVERS = ("sqlite3", "_sqlite3", "aiosqlite")
"""A module needs one of these to run its own SQL."""
NAME_IN_ENGINE = re.compile(r"(bleepstore\.|\.*)sqlite\.[\w.:]*")
"""Code that imports by name may add the first or the last part of the name later."""


class HiddenEngine(Contract):
    """All modules in ``sqlite/`` are the engine, except ``shared_modules``, which obey the rule too."""

    shared_modules = fields.SetField(subfield=fields.StringField())

    def check(self, graph: ImportGraph, verbose: bool) -> ContractCheck:
        """The metadata has one line for each mistake."""
        engine = {ENGINE, *graph.find_descendants(ENGINE)} - self.shared_modules
        kernel = {"bleepstore", *graph.find_descendants("bleepstore")} - engine
        # Importing a shared module also runs the __init__.py of its package.
        kernel |= {module.rpartition(".")[0] for module in self.shared_modules}
        mistakes = []
        for module in sorted(kernel):
            used = graph.find_modules_directly_imported_by(module) & engine
            used.update(_uses_outside_graph(_source(module)))
            mistakes += [f"{module} uses {name}: ask config.built_in_engine" for name in sorted(used)]
        return ContractCheck(kept=not mistakes, metadata={"mistakes": mistakes})

    def render_broken_contract(self, check: ContractCheck) -> None:
        """Print the mistakes."""
        for mistake in check.metadata["mistakes"]:
            output.print_error(mistake, bold=False)
        output.new_line()


def _source(module: str) -> str:
    path = Path(bleepstore.__file__).parents[1].joinpath(*module.split("."))
    file = path.with_suffix(".py")
    if not file.exists():
        file = path / "__init__.py"
    return file.read_text(encoding="utf-8")


def _uses_outside_graph(source: str) -> Iterator[str]:
    """The imports of drivers, and the strings that name a driver or a part of the engine."""
    if "sqlite" not in source:  # saves parsing most modules
        return
    for node in ast.walk(ast.parse(source)):
        match node:
            case ast.alias(name=name) | ast.ImportFrom(module=str(name)):
                if name.partition(".")[0] in DRIVERS:
                    yield name
            case ast.Constant(value=str(text)):
                if text.partition(".")[0] in DRIVERS or NAME_IN_ENGINE.fullmatch(text):
                    yield text
