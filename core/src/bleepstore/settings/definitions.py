"""How a setting is defined: its field, and the types of sizes and durations."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import MISSING, Field, field, fields
from typing import Any, ClassVar

from bleepstore._time_units import DAY, HOUR, MINUTE
from bleepstore.terminal import CommandFailed


class ConfigError(CommandFailed):
    """The configuration cannot be used. Each message names a setting, and what to do."""

    def __init__(self, *messages: str) -> None:
        self.args = tuple(" ".join(message.splitlines()) for message in messages)

    @property
    def lines(self) -> tuple[str, ...]:
        """The messages, one for each mistake."""
        return self.args

    def __str__(self) -> str:
        return "\n".join(self.args)


REQUIRED: Any = MISSING
"""``default`` of a :func:`setting` that has no default and must be set."""


def setting(default: Any = None, doc: str = "", **more: Any) -> Any:
    """Return a dataclass field for a setting.

    ``default``: the value, or a function that returns it (for a mutable value or a nested section).
    ``doc``: the help text for the documentation, the JSON Schema and ``bleepstore config init``.
    ``more``: other arguments of :func:`dataclasses.field`.
    """
    if callable(default):
        return field(default_factory=default, metadata={"doc": doc}, **more)
    return field(default=default, metadata={"doc": doc}, **more)


def has_default(item: Field[Any]) -> bool:
    """Whether the setting may be left out of a configuration."""
    return item.default is not MISSING or item.default_factory is not MISSING


def default_of(item: Field[Any]) -> Any:
    """The default of a field. The field must have one: see :func:`has_default`."""
    return item.default if item.default_factory is MISSING else item.default_factory()


def doc_of(item: Field[Any]) -> str:
    """The help text of a field, or ``""``: plugins may leave it out."""
    return str(item.metadata.get("doc", ""))


def settable(shape: type) -> Iterator[Field[Any]]:
    """The fields that a configuration can set. The core fills the others."""
    return (item for item in fields(shape) if not item.metadata.get("internal"))


class ByteSize(int):
    """A number of bytes. A configuration may add a unit: ``50GiB``, ``500 MB``."""

    @classmethod
    def parse(cls, text: str) -> ByteSize:
        """Read a size such as ``4096``, ``500 MB`` or ``1.5GiB``. Raises ValueError.

        KB to PB are powers of 1000, and KiB to PiB powers of 1024, in upper or lower case. Commas may
        separate thousands. ``50G`` is refused, because programs disagree about it.
        """
        number = r"([0-9]{1,19}|[1-9][0-9]{0,2}(?:,[0-9]{3}){1,5})(?:\.([0-9]{1,9}))?"
        match = re.fullmatch(number + r"\s*(?:([kmgtp])(b|ib?)|b|bytes?)?", text.strip().lower())
        if match is None or (match[2] and not match[3]):
            raise ValueError("expected a number of bytes, such as 50GiB or 500MB")
        whole, fraction, prefix, base = match.groups("")
        unit = (1000 if base == "b" else 1024) ** " kmgtp".index(prefix or " ")
        return cls(int(whole.replace(",", "") + fraction) * unit // 10 ** len(fraction))


class Duration(int):
    """A duration in milliseconds. A configuration must name the unit: ``10s``, ``5m``, ``1d``."""

    UNITS: ClassVar = {"d": DAY, "h": HOUR, "m": MINUTE, "s": 1000, "ms": 1}

    @classmethod
    def parse(cls, text: str) -> Duration:
        """Read a duration such as ``5m``, ``5 min`` or ``1d``. Raises ValueError."""
        match = re.fullmatch(r"([0-9]{1,12})\s*(ms|s|m|min|h|d)", text.strip())
        if match is None:
            raise ValueError("expected a duration with a unit, such as 10s, 5m or 1d")
        return cls(int(match[1]) * cls.UNITS[match[2].removesuffix("in")])

    def __str__(self) -> str:
        unit, size = next((unit, size) for unit, size in self.UNITS.items() if self % size == 0)
        return f"{self // size}{unit}"
