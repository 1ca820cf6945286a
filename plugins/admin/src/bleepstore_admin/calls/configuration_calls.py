"""The active configuration, with the source of each value."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import Field, is_dataclass
from typing import Any

from bleepstore.admin_calls import Call, CallSpec, Json
from bleepstore.settings import default_of, has_default, settable

DEFAULT = "default"
"""The source of a value that is not configured."""
COMPUTED = "computed"
"""The source of a value that was chosen by the server, or by the program that runs it."""


async def get_configuration(call: Call) -> Json:
    """GetConfiguration: secrets are ``***``."""
    settings = call.services.settings
    values = [*_values(settings, "")]
    for name, section in settings.sections.items():
        values += _values(section, f"{name}.")
    shown = {
        name: {"value": settings.shown(value), "source": settings.sources.get(name) or _source(value, item)}
        for name, value, item in values
    }
    return {"settings": dict(sorted(shown.items()))}


def _values(section: Any, at: str) -> Iterator[tuple[str, Any, Field[Any]]]:
    """Dotted path, value and field of each setting."""
    for item in settable(type(section)):
        value = getattr(section, item.name)
        if is_dataclass(value):
            yield from _values(value, f"{at}{item.name}.")
        else:
            yield f"{at}{item.name}", value, item


def _source(value: Any, item: Field[Any]) -> str:
    return DEFAULT if has_default(item) and value == default_of(item) else COMPUTED


CALLS = (CallSpec(name="GetConfiguration", method="GET", path="/configuration", handler=get_configuration),)
