"""Finds the modules of the core that a plugin imports."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from importlib.util import find_spec
from pathlib import Path

from bleepstore.plugin import PROJECT


def core_imports(package: str) -> Iterator[tuple[str, str]]:
    """The imports from the core in a package: ``FILE:LINE`` and the dotted name below ``bleepstore``."""
    for where, imported in all_imports(package):
        project, _, name = imported.partition(".")
        if project == PROJECT and name:
            yield where, name


def all_imports(package: str) -> Iterator[tuple[str, str]]:
    """The imports in a package: ``FILE:LINE`` and the dotted name."""
    spec = find_spec(package)
    if spec is None:
        return
    folders = [Path(folder) for folder in spec.submodule_search_locations or ()]
    files = [file for folder in folders for file in sorted(folder.rglob("*.py"))] or [Path(str(spec.origin))]
    for file in files:
        try:
            tree = ast.parse(file.read_bytes())
        except (SyntaxError, ValueError):  # not Python, or for another version of Python
            continue
        for node in ast.walk(tree):
            if not isinstance(node, ast.Import | ast.ImportFrom):
                continue
            origin = f"{'.' * node.level}{node.module}." if isinstance(node, ast.ImportFrom) else ""
            for alias in node.names:
                yield f"{file.name}:{node.lineno}", f"{origin}{alias.name}"
