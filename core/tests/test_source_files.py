"""Names and regular expressions of the source files of all distributions."""

import ast
import re
from collections.abc import Iterator
from pathlib import Path
from re import _parser

import pytest

ROOT = Path(__file__).parents[2]
FILES = {
    path.relative_to(ROOT): path
    for folder in ("core", "plugins/*", "examples/*")
    for path in ROOT.glob(f"{folder}/src/**/*.py")
}
VAGUE_NAMES = {"util", "utils", "helper", "helpers", "common", "manager", "misc"}
POSSESSIVE = re.compile(r"(?<!\(\))[*+?}]\+")
"""``()*+`` is a part of lists of ASCII characters."""
ONE_CHARACTER = {"LITERAL", "NOT_LITERAL", "IN", "ANY"}


def test_source_files_and_folders_are_named_after_their_job():
    assert [str(name) for name in FILES if not VAGUE_NAMES.isdisjoint(name.with_suffix("").parts)] == []


def strings(node: ast.AST) -> Iterator[str]:
    """The literals except docstrings. A group of two characters stands for each field of an f-string."""
    if isinstance(node, ast.JoinedStr):
        yield "".join(part.value if isinstance(part, ast.Constant) else "(?:xx)" for part in node.values)
    elif isinstance(node, ast.Constant) and isinstance(node.value, str | bytes):
        yield node.value if isinstance(node.value, str) else node.value.decode("latin-1")
    elif not (isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)):
        for child in ast.iter_child_nodes(node):
            yield from strings(child)


def operators(tree: object) -> Iterator[tuple]:
    """All operators of a parsed regular expression, with their arguments."""
    if isinstance(tree, _parser.SubPattern):
        for operator, argument in tree:
            yield operator.name, argument
            yield from operators(argument)
    elif isinstance(tree, tuple | list):
        for child in tree:
            yield from operators(child)


def has_unsafe_repeat(text: str) -> bool:
    try:
        tree = _parser.parse(text)
    except re.error:  # a part of an expression, or other text
        return re.search(r"\)([*+?]|\{[0-9,]+\})\+", text) is not None
    for body in (argument[2] for name, argument in operators(tree) if name == "POSSESSIVE_REPEAT"):
        is_atomic = len(body) == 1 and body[0][0].name in {*ONE_CHARACTER, "ATOMIC_GROUP"}
        if not is_atomic or any(name == "SUBPATTERN" and group[0] for name, group in operators(body)):
            return True
    return False


def unsafe_patterns(source: str) -> list[str]:
    literals = strings(ast.parse(source)) if POSSESSIVE.search(source) else ()
    return [text for text in literals if POSSESSIVE.search(text) and has_unsafe_repeat(text)]


def test_possessive_repeats_are_atomic_and_capture_nothing():
    """Write ``(?>...)*+`` for ``(?:...)*+``, which gives wrong matches before Python 3.11.5 (gh-100061).

    A capturing group in a possessive repeat can raise SystemError in all of Python 3.11 (gh-101955).
    """
    patterns = {str(name): unsafe_patterns(path.read_text(encoding="utf-8")) for name, path in FILES.items()}
    assert {name: unsafe for name, unsafe in patterns.items() if unsafe} == {}


@pytest.mark.parametrize(
    ("source", "is_unsafe"),
    [
        ('"(?:ab?c)*+"', True),
        ('b"x|(?:ab){2,}+"', True),
        ('f"(?:{a}|{b})++"', True),
        ('f"{a}?+"', True),
        ('"(?:" + a + ")*+"', True),
        ('"(?>(x)|y)*+"', True),
        ('"(?>(?:ab)*+c)*+"', True),
        ('f"([^{a}]*+(?>{a}|{b})*+)"', False),
        ('"[0-9]++[()*+]"', False),
    ],
)
def test_unsafe_possessive_repeat_is_found(source, is_unsafe):
    assert bool(unsafe_patterns(f"re.compile({source})")) == is_unsafe
