"""Reads JSON strictly, for policies.

An object with the same name twice is rejected. RFC 8259 section 4 does not define which value counts, so the
policy could have another effect than its author expects. ``NaN`` and ``Infinity``, which are not JSON, are
rejected too. A byte order mark is ignored, as section 8.1 allows.
"""

from __future__ import annotations

import json
from typing import Any

from bleepstore.user_input.byte_order_marks import decode_text

MAX_DEPTH = 16
"""A policy has 6 levels of objects and lists."""
_SPACE = " \t\r\n"
_QUOTES = ("'", "\u2018", "\u2019", "\u201c", "\u201d", "\u201e")


class InvalidJson(ValueError):
    """The message describes the mistake, with line and column if they are known. It quotes no value."""


def read_json(document: bytes) -> Any:
    """The value of a document. Raises InvalidJson."""
    try:
        return json.loads(decode_text(document), object_pairs_hook=_once, parse_constant=_no_constant)
    except UnicodeDecodeError as error:
        before = error.object[: error.start].decode(error.encoding, "replace")
        raise _mistake(before, len(before), "this character is not UTF-8; save the file as UTF-8") from None
    except json.JSONDecodeError as error:
        raise _syntax_mistake(error) from None
    except InvalidJson:
        raise
    except ValueError:
        raise InvalidJson("a number has too many digits") from None
    except RecursionError:
        raise InvalidJson("it is nested too deeply") from None


def is_nested_too_deeply(value: Any) -> bool:
    """Whether a JSON value has far more levels than a policy.

    Check a client's value before you indent it, or pass it to a recursive function.
    """
    level = [value]
    for _ in range(MAX_DEPTH):
        containers = (item for item in level if isinstance(item, dict | list))
        level = [
            inner for item in containers for inner in (item.values() if isinstance(item, dict) else item)
        ]
    return bool(level)


def _syntax_mistake(error: json.JSONDecodeError) -> InvalidJson:
    text = error.doc
    position = error.pos
    before = text[:position].rstrip(_SPACE)
    rest = text[position:]
    # Python reports a trailing comma at the bracket, and since 3.13 at the comma.
    if "trailing comma" in error.msg:
        return _mistake(text, position, "remove the trailing comma")
    if error.msg.startswith("Expecting") and before.endswith(",") and rest.startswith(("}", "]")):
        return _mistake(text, len(before) - 1, "remove the trailing comma")
    if rest.startswith(("//", "/*", "#")):
        return _mistake(text, position, "remove the comment")
    if rest.startswith(_QUOTES):
        return _mistake(text, position, "use straight double quotes")
    reason = error.msg.removesuffix(" at").removesuffix(" starting")
    return _mistake(text, position, reason[:1].lower() + reason[1:])


def _mistake(text: str, position: int, reason: str) -> InvalidJson:
    lines = text[:position].replace("\r\n", "\n").replace("\r", "\n").split("\n")
    return InvalidJson(f"line {len(lines)}, column {len(lines[-1]) + 1}: {reason}")


def _once(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    members: dict[str, Any] = {}
    for name, value in pairs:
        if name in members:
            raise InvalidJson(f"an object has the name {json.dumps(name[:64])} twice")
        members[name] = value
    return members


def _no_constant(name: str) -> Any:
    raise InvalidJson(f"{name} is not a valid JSON number")
