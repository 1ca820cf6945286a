"""Parses YAML with libyaml, which is more than ten times as fast as PyYAML's parser in Python.

The parser in Python decides which texts are valid, and gives all error messages. libyaml only gets the texts
that both read in the same way, so that a file does not depend on the build of PyYAML.
"""

from __future__ import annotations

import re
from contextlib import suppress
from typing import Any

import yaml

MAX_DEPTH = 50
"""libyaml's binding recurses in C without a limit, so deeper nesting could crash the process."""
_READ_DIFFERENTLY = re.compile(
    r"""[\t\ufeff\x85\u2028\u2029]  # tabs, a further byte order mark, rare line breaks
    | %(?<![^\n]%)                  # a directive
    | [!?](?<![^\s\[{,:][!?])       # a tag, or an explicit key
    | [|>][-+0-9]*\#                # a comment without a space before it
    """,
    re.VERBOSE,
)


def composed(text: str) -> tuple[Any, Any]:
    """A safe loader, and the node of the only document in a text, if any. Raises the errors of PyYAML."""
    if hasattr(yaml, "CSafeLoader") and not _READ_DIFFERENTLY.search(text):
        with suppress(yaml.YAMLError, UnicodeError):
            fast = _FastLoader(text)
            return fast, fast.get_single_node()
    loader = yaml.SafeLoader(text)
    return loader, loader.get_single_node()


class _FastLoader(getattr(yaml, "CSafeLoader", yaml.SafeLoader)):  # type: ignore[misc]
    """A loader that raises YAMLError for texts that libyaml must not read. Its methods run for each node."""

    _depth = 0
    _is_in_brackets = False

    def descend_resolver(self, parent: Any, index: Any) -> None:
        self._depth += 1
        self._is_in_brackets = parent is not None and parent.flow_style
        if self._depth > MAX_DEPTH:
            raise yaml.YAMLError("nested too deeply")

    def ascend_resolver(self) -> None:
        self._depth -= 1

    def resolve(self, kind: type, value: str | None, implicit: Any) -> Any:
        if self._is_in_brackets and value and "?" in value and implicit[0]:
            raise yaml.YAMLError("in brackets, the parser in Python ends an unquoted text at a question mark")
        return super().resolve(kind, value, implicit)
