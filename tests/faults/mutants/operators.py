"""The kinds of faults: a selection of Cosmic Ray's operators, and five that it lacks.

An operator yields a position for each way in which it can change a node of parso's syntax tree.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

import parso
from cosmic_ray.operators.operator import Operator
from cosmic_ray.plugins import get_operator

Node = Any
Positions = Iterator[tuple[tuple[int, int], tuple[int, int]]]

# Cosmic Ray has up to eleven replacements for each operator of Python. The most similar one is enough.
BUILT_IN = (
    "ReplaceComparisonOperator_Lt_LtE",
    "ReplaceComparisonOperator_LtE_Lt",
    "ReplaceComparisonOperator_Gt_GtE",
    "ReplaceComparisonOperator_GtE_Gt",
    "ReplaceComparisonOperator_Eq_NotEq",
    "ReplaceComparisonOperator_NotEq_Eq",
    "ReplaceComparisonOperator_Is_IsNot",
    "ReplaceComparisonOperator_IsNot_Is",
    "ReplaceBinaryOperator_Add_Sub",
    "ReplaceBinaryOperator_Sub_Add",
    "ReplaceUnaryOperator_Delete_Not",
    "ReplaceTrueWithFalse",
    "ReplaceFalseWithTrue",
    "ReplaceBreakWithContinue",
    "ReplaceContinueWithBreak",
    "ZeroIterationForLoop",
)
OPPOSITE_FUNCTIONS = {"min": "max", "max": "min", "any": "all", "all": "any"}
SQL_CHANGES = {
    " AND ": " OR ",
    " < ": " <= ",
    " <= ": " < ",
    " > ": " >= ",
    " >= ": " > ",
    " + 1": " + 0",
    " - 1": " - 0",
    " NOT IN ": " IN ",
    " IS NULL": " IS NOT NULL",
    " IS NOT NULL": " IS NULL",
    " DESC": " ASC",
    "min(": "max(",
    "max(": "min(",
}


def _replacement(node: Node, code: str) -> Node:
    """A node with ``code``, after the spaces and comments that precede ``node``."""
    return parso.python.tree.Name(code, node.start_pos, node.get_first_leaf().prefix)


class CustomOperator(Operator):
    @classmethod
    def examples(cls) -> tuple[()]:
        """Only Cosmic Ray's own tests use examples."""
        return ()


class DropCall(CustomOperator):
    """The statement ``sync(file)`` becomes ``pass``."""

    def mutation_positions(self, node: Node) -> Positions:
        if node.type == "atom_expr" and node.parent.type == "simple_stmt":
            yield node.start_pos, node.end_pos

    def mutate(self, node: Node, index: int) -> Node:
        return _replacement(node, "pass")


class DropCondition(CustomOperator):
    """``a and b`` becomes ``a and True``, and ``a or b`` becomes ``a or False``."""

    def mutation_positions(self, node: Node) -> Positions:
        is_in_chain = node.parent and node.parent.type in ("and_test", "or_test")
        # The default in `size or 0` is not a condition.
        if is_in_chain and node.type not in ("keyword", "number", "string"):
            yield node.start_pos, node.end_pos

    def mutate(self, node: Node, index: int) -> Node:
        return _replacement(node, "True" if node.parent.type == "and_test" else "False")


class DropBranch(CustomOperator):
    """``if a:`` becomes ``if False:``, and the filter of a comprehension becomes ``if True``."""

    def mutation_positions(self, node: Node) -> Positions:
        is_in_branch = node.parent and node.parent.type in ("if_stmt", "test", "comp_if")
        if is_in_branch and node.get_previous_sibling() in ("if", "elif"):
            yield node.start_pos, node.end_pos

    def mutate(self, node: Node, index: int) -> Node:
        return _replacement(node, "True" if node.parent.type == "comp_if" else "False")


class CallOpposite(CustomOperator):
    """``min(a, b)`` becomes ``max(a, b)``."""

    def mutation_positions(self, node: Node) -> Positions:
        if node.type == "name" and node.value in OPPOSITE_FUNCTIONS and node.parent.type == "atom_expr":
            yield node.start_pos, node.end_pos

    def mutate(self, node: Node, index: int) -> Node:
        return _replacement(node, OPPOSITE_FUNCTIONS[node.value])


class ChangeSql(CustomOperator):
    """``WHERE seq < ?`` becomes ``WHERE seq <= ?``."""

    def mutation_positions(self, node: Node) -> Positions:
        for _ in self._matches(node):
            yield node.start_pos, node.end_pos

    def mutate(self, node: Node, index: int) -> Node:
        match = self._matches(node)[index]
        node.value = node.value[: match.start()] + SQL_CHANGES[match[0]] + node.value[match.end() :]
        return node

    def _matches(self, node: Node) -> list[re.Match[str]]:
        # A string that is a whole statement is a docstring.
        is_text = node.type in ("string", "fstring_string") and node.parent.type != "simple_stmt"
        if not is_text or not re.search(r"\b(SELECT|WHERE|SET|AND|ORDER BY)\b", node.value):
            return []
        return list(re.finditer("|".join(map(re.escape, SQL_CHANGES)), node.value))


OPERATORS: list[Operator] = [get_operator(f"core/{name}")() for name in BUILT_IN]
OPERATORS += [DropCall(), DropCondition(), DropBranch(), CallOpposite(), ChangeSql()]
