"""Programs assign to published dataclasses, hash them and extend them, so they cannot become frozen."""

import dataclasses
import json
from importlib import import_module
from typing import Any

import pytest
from bleepstore.metadata.commands import Command

from tests.support.repository import ROOT

MODULES = json.loads((ROOT / "specs" / "api-snapshot.json").read_text(encoding="utf-8"))["modules"]
CLASSES = {
    f"{module}.{name}": getattr(import_module(f"bleepstore.{module}"), name)
    for module, content in MODULES.items()
    for name, member in content["members"].items()
    if "dataclass" in member.get("labels", ())
}
RECEIVED = "objects.store.Received"
CLASSES[RECEIVED] = type("Received", (CLASSES[RECEIVED],), {"commit": None})  # the only abstract one
FROZEN = {"testing.Request"}
"""It was frozen when it was published."""
UNHASHABLE = {
    *("access.Authentication", "client.Request"),
    *(f"exchange.{name}" for name in ("Access", "Address", "CopySource", "Reply")),
    *(name for name in CLASSES if name.startswith("metadata.commands.") and not name.endswith(".Condition")),
    *(name for name, cls in CLASSES.items() if issubclass(cls, Command)),
    *(f"metadata.{name}" for name in ("Attributes", "Checksum", "Committed", "Deleted")),
    *("metadata.ObjectRecord", "metadata.Usage", RECEIVED, "testing.memory.Memory"),
}


def instance(cls: Any) -> Any:
    """An instance in which each field is 0. It bypasses the checks of ``__init__``."""
    value = object.__new__(cls)
    for field in dataclasses.fields(cls):
        object.__setattr__(value, field.name, 0)
    return value


def test_published_dataclasses_accept_assignments():
    frozen = set()
    for name, cls in CLASSES.items():
        try:
            for field in dataclasses.fields(cls):
                setattr(instance(cls), field.name, 1)
        except dataclasses.FrozenInstanceError:
            frozen.add(name)
    assert frozen == FROZEN


def test_published_dataclasses_are_compared_and_hashed_by_their_fields():
    assert {name for name, cls in CLASSES.items() if cls.__hash__ is None} == UNHASHABLE
    for name, cls in CLASSES.items():
        assert instance(cls) == instance(cls), name
        assert name in UNHASHABLE or len({instance(cls), instance(cls)}) == 1, name


@pytest.mark.parametrize("options", [{}, {"slots": True, "unsafe_hash": True}], ids=["plain", "slots"])
def test_published_dataclasses_can_be_extended_by_dataclasses(options):
    for name in CLASSES.keys() - FROZEN:
        fields = [("extra", int, dataclasses.field(default=1, kw_only=True))]
        subclass = dataclasses.make_dataclass("Extended", fields, bases=(CLASSES[name],), **options)
        first = instance(subclass)
        second = instance(subclass)
        assert first == second, name
        second.extra = 2
        assert first != second, name


def test_published_dataclasses_can_be_extended_by_plain_classes():
    for name in CLASSES.keys() - FROZEN:
        value = instance(type("Extended", (CLASSES[name],), {}))
        value.extra = 1
        assert repr(value), name
