"""Converts the JSON of ``aws s3api`` to shapes. Its keys are the names of the fields, not of the elements."""

from __future__ import annotations

from datetime import UTC, datetime
from difflib import get_close_matches
from typing import Any, TypeVar

from bleepstore.xml.elements import Element, element_name, elements

T = TypeVar("T")

_EXPECTED: dict[type, str] = {
    str: "a string (put numbers in quotes)",
    int: "a whole number",
    bool: "true or false",
}


class InvalidJson(ValueError):
    """A value does not fit its shape."""

    def __init__(self, at: tuple[str, ...], text: str) -> None:
        super().__init__(text)
        self.at = at
        """The path of the value. ``[1]`` is the second item of a list."""


def from_json(shape: type[T], value: Any, at: tuple[str, ...] = ()) -> T:
    """The shape with these values. An unknown key is an error. Raises InvalidJson."""
    kind: type = shape
    known = {_key(element): element for element in elements(kind)}
    if not isinstance(value, dict):
        raise InvalidJson(at, f"expected a section with the keys {', '.join(known)}")
    fields = {}
    for key, item in value.items():
        if key not in known:
            similar = get_close_matches(key.title(), known, n=1)
            hint = f", did you mean {similar[0]}?" if similar else f"; valid keys are {', '.join(known)}"
            raise InvalidJson((*at, key), f"unknown key{hint}")
        element = known[key]
        read = _list if element.many else _item
        fields[element.field] = read(element, item, (*at, key))
    for key, element in known.items():
        if element.required and key not in value:
            raise InvalidJson((*at, key), "must be set")
    return shape(**fields)


def _key(element: Element) -> str:
    return "ID" if element.name == "ID" else element_name(element.field)


def _list(element: Element, value: Any, at: tuple[str, ...]) -> tuple[Any, ...]:
    if not isinstance(value, list):
        raise InvalidJson(at, "expected a list")
    if len(value) > element.maximum:
        raise InvalidJson(at, f"expected at most {element.maximum} items, found {len(value)}")
    return tuple(_item(element, item, (*at, f"[{n}]")) for n, item in enumerate(value))


def _item(element: Element, value: Any, at: tuple[str, ...]) -> Any:
    if element.kind not in _EXPECTED:
        return from_json(element.kind, value, at)
    if type(value) is not element.kind:
        raise InvalidJson(at, f"expected {_EXPECTED[element.kind]}")
    return _timestamp(str(value), at) if element.field == "date" else value


def _timestamp(text: str, at: tuple[str, ...]) -> str:
    """The time as the SDKs send it. Without a zone, it is in UTC."""
    try:
        time = datetime.fromisoformat(text)
        time = time.astimezone(UTC) if time.tzinfo else time
    except (ValueError, OverflowError):
        raise InvalidJson(at, "expected a date such as 2030-01-31") from None
    return f"{time.replace(tzinfo=None).isoformat()}Z"
