"""Names for many keys: flat, or with a thousand prefixes. They are sorted by number."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

PREFIXES = 1000


@dataclass(frozen=True)
class Shape:
    """A naming scheme for ``count`` keys."""

    name: str
    key: Callable[[int, int], str]
    """Returns the key for a number and the total count."""


def _flat(number: int, count: int) -> str:
    return f"object-{number:08d}"


def _prefixed(number: int, count: int) -> str:
    share = max(1, -(-count // PREFIXES))
    return f"prefix-{number // share:04d}/object-{number:08d}"


FLAT = Shape("flat", _flat)
PREFIXED = Shape("prefixes", _prefixed)
SHAPES = {shape.name: shape for shape in (FLAT, PREFIXED)}
