"""Reads the fields of a form. Raises ClientError with a message for the person who filled it in."""

from __future__ import annotations

import re

from bleepstore.client import ClientError
from bleepstore.settings import ByteSize
from starlette.datastructures import FormData

UNITS = ("PiB", "PB", "TiB", "TB", "GiB", "GB", "MiB", "MB", "KiB", "KB")
MAX_DAYS = 36_500


class Entered:
    """The values of a refused form, so that a template shows them again instead of the stored ones."""

    def __init__(self, form: FormData | None) -> None:
        self._form = form

    def text(self, name: str, stored: object = "") -> object:
        return stored if self._form is None else self._form.get(name, stored)

    def is_on(self, name: str, stored: bool, value: str = "on") -> bool:
        """Whether a checkbox is selected. Only the buttons ``add`` and ``save`` send checkboxes."""
        if self._form is None or self._form.get("do") not in ("add", "save"):
            return stored
        return value in self._form.getlist(name)


def invalid(message: str) -> ClientError:
    """The error for a field that was filled in wrongly."""
    return ClientError(400, "InvalidArgument", message)


def text(form: FormData, name: str) -> str:
    """A field without white space at its ends; ``""`` if it is missing."""
    return str(form.get(name, "")).strip()


def key_part(form: FormData, name: str, stored: str = "") -> str:
    """A key or prefix, in which spaces count. Browsers remove the line breaks of ``stored`` from a field."""
    given = str(form.get(name, stored))
    return stored if given == re.sub("[\r\n]", "", stored) else given


def named_values(form: FormData) -> list[tuple[str, str]]:
    """The rows of a table with the fields ``name`` and ``value``. A row without name is left out."""
    names, texts = (list(map(str, form.getlist(field))) for field in ("name", "value"))
    return [(name.strip(), text) for name, text in zip(names, texts, strict=False) if name.strip()]


def number(form: FormData, name: str, label: str, *, minimum: int = 1, maximum: int = MAX_DAYS) -> int | None:
    """A whole number; ``None`` if the field is empty."""
    given = re.sub(r",(?=[0-9]{3}(,|$))", "", text(form, name))  # 1,000 but not 1,5
    if not given:
        return None
    if not re.fullmatch(r"[0-9]{1,18}", given) or not minimum <= int(given) <= maximum:
        raise invalid(f"{label}: enter a whole number from {minimum:,} to {maximum:,}.")
    return int(given)


def byte_size(form: FormData, name: str, label: str) -> int | None:
    """A size such as ``50 GB`` or ``50 GiB``; ``None`` if the field is empty."""
    given = text(form, name)
    try:
        return int(ByteSize.parse(given)) if given else None
    except ValueError:
        raise invalid(f"{label}: enter a size such as 500 MB, 1.5 TB or 50 GiB.") from None


def exact_size(count: int | None) -> str:
    """A size for a field: the largest unit without a fraction."""
    if count is None:
        return ""
    for unit in UNITS:
        size = ByteSize.parse(f"1 {unit}")
        if count >= size and count % size == 0:
            return f"{count // size} {unit}"
    return str(count)
