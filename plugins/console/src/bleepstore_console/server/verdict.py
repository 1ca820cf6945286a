"""A state in a few words, for a badge or a headline."""

from __future__ import annotations

from typing import Literal, NamedTuple


class Verdict(NamedTuple):
    text: str
    style: Literal["good", "warning", "bad", ""] = ""
    """The class in the style sheet."""
