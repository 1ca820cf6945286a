"""Finds the regular expressions in the source of the core and the plugins, and how each is used."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache
from importlib import import_module
from pathlib import Path
from typing import Any

ROOT = Path(__file__).parents[3]
_POSITION_OF_FLAGS = {
    "compile": 1,
    "match": 2,
    "fullmatch": 2,
    "search": 2,
    "findall": 2,
    "finditer": 2,
    "split": 3,
    "sub": 4,
    "subn": 4,
}


@dataclass
class SourcePattern:
    """A call of a function of ``re``."""

    name: str
    """The constant that holds the pattern, or else the function that has the call."""
    pattern: re.Pattern[Any] | None
    """``None`` if the pattern depends on local variables."""
    methods: set[str]


@cache
def sources() -> dict[str, str]:
    """The text of each module, by its name."""
    texts = {}
    for folder in (ROOT / "core/src", *sorted(ROOT.glob("plugins/*/src"))):
        for path in sorted(folder.rglob("*.py")):
            module = ".".join(path.relative_to(folder).with_suffix("").parts)
            texts[module.removesuffix(".__init__")] = path.read_text(encoding="utf-8")
    return texts


def modules_with_patterns() -> list[str]:
    return [module for module, text in sources().items() if "import re\n" in text]


def patterns_of(module: str) -> Iterator[SourcePattern]:
    tree = ast.parse(sources()[module])
    parents = {child: node for node in ast.walk(tree) for child in ast.iter_child_nodes(node)}
    for node in parents:
        match node:
            case ast.Call(ast.Attribute(ast.Name("re"), function)) if function in _POSITION_OF_FLAGS:
                methods = {function}
                if function == "compile":
                    methods = _methods(module, node, parents)
                yield SourcePattern(_name(node, parents), _compiled(module, node, function), methods)


def _name(node: ast.AST, parents: dict[ast.AST, ast.AST]) -> str:
    while not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
        if isinstance(parents[node], ast.Module | ast.ClassDef):
            return ast.unparse(next(ast.iter_child_nodes(node)))  # the target of an assignment
        node = parents[node]
    return node.name


def _compiled(module: str, call: ast.Call, function: str) -> re.Pattern[Any] | None:
    arguments = [call.args[0], *call.args[_POSITION_OF_FLAGS[function] :]]
    arguments += [keyword.value for keyword in call.keywords if keyword.arg == "flags"]
    names = {**vars(import_module(module)), "re": re}
    try:
        return re.compile(*(eval(ast.unparse(argument), names) for argument in arguments))
    except NameError:
        return None


def _methods(module: str, call: ast.Call, parents: dict[ast.AST, ast.AST]) -> set[str]:
    """The methods that are called on a compiled pattern. An unknown use counts as the costliest one."""
    uses = [parents[call]]
    methods = set()
    match parents[call]:
        case ast.Assign([ast.Name(name)]):
            reads = [
                node for node in parents if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Load)
            ]
            uses = [parents[node] for node in reads if node.id == name]
            if not name.startswith("_"):
                methods = _methods_in_other_modules(module, name)
    methods |= {use.attr if isinstance(use, ast.Attribute) else "findall" for use in uses}
    return methods & _POSITION_OF_FLAGS.keys() or {"findall"}


def _methods_in_other_modules(module: str, name: str) -> set[str]:
    last_part = module.rpartition(".")[2]
    importers = [text for text in sources().values() if f"{name}." in text and last_part in text]
    return {method for text in importers for method in re.findall(rf"\b{name}\.(\w+)", text)}
