"""Keeps keys exact on their way through a page and its forms. Scripts have ``static/field_values.js``.

A browser reads CR in HTML as LF and NUL as U+FFFD, and sends each line break of a form as CR LF. The result
can be the key of another object. So pages write these characters as a noncharacter and a letter.

Authority: https://html.spec.whatwg.org/multipage/form-control-infrastructure.html#converting-an-entry-list-to-a-list-of-name-value-pairs
"""

from __future__ import annotations

import re

ESCAPE = "\ufdd0"
_ESCAPED = {"\r": f"{ESCAPE}r", "\n": f"{ESCAPE}n", "\0": f"{ESCAPE}z", ESCAPE: f"{ESCAPE}e"}
_ORIGINAL = {escaped: character for character, escaped in _ESCAPED.items()}
_CHARACTER, _SEQUENCE = (re.compile("|".join(texts)) for texts in (_ESCAPED, _ORIGINAL))


def to_field(text: object) -> str:
    """The filter ``exact``, for the value of a field or of a ``data-`` attribute."""
    return _CHARACTER.sub(lambda match: _ESCAPED[match[0]], str(text))


def from_field(value: str) -> str:
    return _SEQUENCE.sub(lambda match: _ORIGINAL[match[0]], value) if ESCAPE in value else value
