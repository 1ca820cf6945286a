"""Lists the possible mutants of the areas, and draws a sample."""

from __future__ import annotations

import collections
import difflib
import hashlib
import itertools
import re
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from cosmic_ray.ast import ast_nodes, get_ast
from cosmic_ray.mutating import mutate_code
from cosmic_ray.operators.operator import Operator

from tests.faults.mutants.areas import modules_of
from tests.faults.mutants.operators import OPERATORS, ChangeSql, Node

NOISE = re.compile(r"\s*(raise |assert |_?(log|logger)\.|print\(|while True:|if TYPE_CHECKING:)")
"""Statements that begin like this decide nothing about data."""


@dataclass
class Mutant:
    name: str
    """Identifies the mutant without a line number, so it stays the same when other lines change."""
    module: str
    source: str
    function: str
    """It is empty for a constant."""
    line: int
    statement_lines: range
    operator: Operator
    occurrence: int

    @cached_property
    def mutated_source(self) -> str:
        return mutate_code(self.source, self.operator, self.occurrence)

    @cached_property
    def diff(self) -> str:
        lines = difflib.unified_diff(self.source.splitlines(), self.mutated_source.splitlines(), n=0)
        changes = [line for line in lines if not line.startswith(("---", "+++", "@@"))]
        return "".join(f"{line[0]} {line[1:].strip()}\n" for line in changes)


def _statement_of(node: Node) -> Node:
    while node.parent.type not in ("suite", "file_input"):
        node = node.parent
    return node


def _function_of(statement: Node) -> str:
    """The name of the outermost function around a statement."""
    name = ""
    function = statement.search_ancestor("funcdef")
    while function:
        name = function.name.value
        function = function.search_ancestor("funcdef")
    return name


def _mutants_of_module(root: Path, module: str) -> Iterator[Mutant]:
    source = (root / module).read_text(encoding="utf-8")
    lines = ["", *source.split("\n")]
    nodes = list(ast_nodes(get_ast(source)))
    repetitions: collections.Counter[str] = collections.Counter()
    for operator in OPERATORS:
        places = [(node, start, end) for node in nodes for start, end in operator.mutation_positions(node)]
        for occurrence, (node, start, end) in enumerate(places):
            line = start[0]
            statement = _statement_of(node)
            statement_lines = range(statement.start_pos[0], end[0] + 1)
            function = _function_of(statement)
            # Apart from SQL, the code outside of function bodies is declarations and type annotations.
            is_declaration = not function and not isinstance(operator, ChangeSql)
            if is_declaration or NOISE.match(lines[statement_lines.start]):
                continue
            place = f"{module}::{function} {type(operator).__name__} {lines[line].strip()}"
            repetitions[place] += 1
            name = f"{place} {repetitions[place]}"
            yield Mutant(name, module, source, function, line, statement_lines, operator, occurrence)


def mutants_of_area(root: Path, area: str, only: str) -> Iterator[Mutant]:
    """``only`` is a regular expression that must occur in ``MODULE::FUNCTION``."""
    for module, functions in modules_of(area).items():
        for mutant in _mutants_of_module(root, module):
            is_in_area = not functions or mutant.function in functions
            if is_in_area and re.search(only, f"{module}::{mutant.function}"):
                yield mutant


def shuffled(areas: list[list[Mutant]], seed: str) -> list[Mutant]:
    """The areas take turns. In each, a hash gives the order, so that new code displaces few mutants."""

    def rank(mutant: Mutant) -> bytes:
        return hashlib.sha256(f"{seed} {mutant.name}".encode()).digest()

    turns = itertools.zip_longest(*(sorted(mutants, key=rank) for mutants in areas))
    # A module can be in several areas.
    by_name = {mutant.name: mutant for turn in turns for mutant in turn if mutant}
    return list(by_name.values())
