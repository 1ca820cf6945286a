"""The special characters of policies: ``${*}``, ``${?}`` and ``${$}`` stand for ``*``, ``?`` and ``$``.

Other variables are rejected. ``user_policy`` replaces ``${aws:username}`` before a policy is read.

Authority: "Special characters" in
https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_variables.html
"""

from __future__ import annotations

import re

from bleepstore.http.wildcards import LITERAL_MARKS, MarkedWildcard, Wildcard, wildcard

_SPECIAL = re.compile(r"\$\{([*?$])\}")
_VARIABLE = re.compile(r"\$\{(?![*?$]\})[^}]{0,128}\}?")


def variable_problem(text: str) -> str | None:
    """The error message if a text has a variable that is not a special character."""
    variable = _VARIABLE.search(text)
    if variable is None:
        return None
    return f"The policy variable {variable[0]} is not supported here; write ${{$}} for the character $"


def has_special_characters(text: str) -> bool:
    return _SPECIAL.search(text) is not None


def escaped(name: str) -> str:
    """The resource or condition value that matches only this name."""
    return re.sub(r"[*?$]", r"${\g<0>}", name)


def plain_text(text: str) -> str:
    """The text for a comparison without wildcards."""
    return _SPECIAL.sub(r"\1", text)


def pattern_of(text: str) -> Wildcard:
    """The pattern of a resource or a condition value."""
    if not has_special_characters(text):
        return wildcard(text)
    return MarkedWildcard(_SPECIAL.sub(lambda special: LITERAL_MARKS.get(special[1], "$"), text))
