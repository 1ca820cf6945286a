"""The inherited methods of dataclasses behave like the generated ones."""

import importlib
from dataclasses import dataclass, field, is_dataclass

import pytest
from bleepstore._values import HashableValue, Value
from bleepstore_testing.kits.published import PUBLISHED


def sample_class(base, **options):
    @dataclass(slots=True, **options)
    class Sample(base):
        name: object
        secret: str = field(default="", repr=False)
        note: str = field(default="", compare=False)

    return Sample


Generated = sample_class(object, unsafe_hash=True)
Inherited = sample_class(HashableValue, eq=False, repr=False)


@pytest.mark.parametrize("values", [("a",), ("b",), ("a", "secret"), ("a", "", "note")])
def test_equality_hash_and_text_are_like_the_generated_ones(values):
    def behavior(cls):
        first = cls("a")
        second = cls(*values)
        return first == second, first != second, len({first, second}), repr(second)

    assert behavior(Inherited) == behavior(Generated)


def test_instances_of_two_classes_differ():
    assert Inherited("a") != sample_class(HashableValue, eq=False, repr=False)("a")


def test_plain_value_has_no_hash():
    with pytest.raises(TypeError):
        hash(sample_class(Value, eq=False, repr=False)("a"))


def test_value_that_contains_itself_has_a_text():
    value = Inherited(None)
    value.name = value
    assert repr(value).endswith("Sample(name=..., note='')")


def test_published_dataclass_without_generated_methods_inherits_them():
    modules = (importlib.import_module(f"bleepstore.{name}") for name in PUBLISHED if "test" not in name)
    classes = {cls for module in modules for cls in vars(module).values() if isinstance(cls, type)}
    assert [cls for cls in classes if is_dataclass(cls) and cls.__repr__ is object.__repr__] == []
