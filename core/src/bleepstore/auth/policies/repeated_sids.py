r"""Reads the form in which releases 0.6 to 0.8 stored a bucket policy that has one ``Sid`` several times.

Each repetition has a number: ``"Read"`` is stored as ``"Read\u0020\u00282)"``, which is ``Read (2)`` in JSON.
No JSON writer escapes these two characters, so the original bytes can be restored.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable

_MARK = rb"\u0020\u0028"
_OPEN_STRING = rb'"(?:[^"\\]|\\.)*'
_NUMBERED = re.compile(rb'(%b)%b[0-9]+\)"' % (_OPEN_STRING, re.escape(_MARK)))
_MEMBER = re.compile(rb'(%b"?)(?:(\s*:\s*)(%b"))?' % (_OPEN_STRING, _OPEN_STRING))
"""It matches each string, even without its closing quote, so a match never begins inside one."""


def with_original_sids(stored: bytes) -> bytes:
    """The policy as it was put."""
    if _MARK not in stored:
        return stored
    earlier: set[str] = set()

    def original(text: bytes) -> bytes:
        numbered = _NUMBERED.fullmatch(text)
        plain = numbered[1] + b'"' if numbered else text
        restored = plain if json.loads(plain) in earlier else text
        earlier.add(json.loads(restored))
        return restored

    return _replace_sids(stored, original)


def _is_sid(member: re.Match[bytes]) -> bool:
    return member[3] is not None and json.loads(member[1]) == "Sid"


def _replace_sids(policy: bytes, replacement: Callable[[bytes], bytes]) -> bytes:
    return _MEMBER.sub(
        lambda member: member[1] + member[2] + replacement(member[3]) if _is_sid(member) else member[0],
        policy,
    )
