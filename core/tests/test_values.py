"""``values.dataclass`` beside the standard library's."""

import contextlib
import copy
import dataclasses
import inspect
import pickle
import typing
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from importlib import import_module
from pathlib import Path
from threading import Barrier
from typing import Any

import bleepstore
import pytest
from bleepstore.values import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class Point:
    """One of the core's."""

    x: int = 0
    y: int = 0
    note: str = dataclasses.field(default="", compare=False)
    secret: str = dataclasses.field(default="", repr=False)


@dataclass(slots=True)
class Box:
    """One that changes."""

    items: list[int] = dataclasses.field(default_factory=list)

    def __repr__(self) -> str:
        return "a box"


@dataclass(frozen=True, slots=True)
class Nothing:
    """Without fields."""


@dataclass
class Plain:
    """Without options."""

    x: int


def test_equality_follows_type_and_compared_fields():
    assert Point(x=1) == Point(x=1, note="differs")
    assert Point(x=1) != Point(x=2)
    assert Point() != dataclasses.make_dataclass("Point", ["x", "y"])(0, 0)
    assert Point() != (0, 0, "")
    assert Nothing() == Nothing() != Plain(1)
    assert Plain(1) == Plain(1) != Plain(2)


def test_frozen_values_are_hashed_by_their_fields():
    assert len({Point(x=1), Point(x=1, note="differs"), Point(x=2), Nothing(), Nothing()}) == 3
    with pytest.raises(TypeError):
        hash(Box())


def test_repr_is_that_of_the_standard_library():
    assert repr(Point(x=1, secret="s")) == "Point(x=1, y=0, note='')"
    assert repr(Box()) == "a box"


@pytest.mark.parametrize(
    "copied", [copy.copy, copy.deepcopy, dataclasses.replace, lambda p: pickle.loads(pickle.dumps(p))]
)
def test_values_can_be_copied(copied: Callable[[Any], Any]):
    assert copied(Point(x=1, secret="s")) == Point(x=1, secret="s")
    assert copied(Box([1])) == Box([1])


def new_class(decorator: Any, **options: bool) -> Any:
    """A class whose ``__init__`` was never used, with each kind of field."""

    @decorator(**options)
    class Order:
        """An order."""

        name: "Path"
        factor: dataclasses.InitVar[int] = 1
        count: int = 2
        items: list[int] = dataclasses.field(default_factory=list)
        state: str = dataclasses.field(default="new", init=False)
        rush: bool = dataclasses.field(default=False, kw_only=True)

        def __post_init__(self, factor: int) -> None:
            self.count *= factor

    return Order


def test_init_is_compiled_at_the_first_use():
    order = new_class(dataclass)
    assert not inspect.isfunction(vars(order)["__init__"])
    order("first")
    assert inspect.isfunction(vars(order)["__init__"])


@pytest.mark.parametrize("options", [{}, {"slots": True}, {"slots": True, "kw_only": True}], ids=str)
@pytest.mark.parametrize(
    "first_use",
    [
        lambda cls: str(inspect.signature(cls)),
        lambda cls: str(inspect.signature(cls.__init__)),
        lambda cls: typing.get_type_hints(cls.__init__)["name"],
        lambda cls: (cls.__init__.__qualname__, cls.__init__.__module__),
        lambda cls: (cls.__match_args__, cls.__dataclass_params__.init),
        lambda cls: [(item.name, item.kw_only) for item in dataclasses.fields(cls)],
        lambda cls: dataclasses.astuple(cls(name="a", factor=3, rush=True)),
        lambda cls: dataclasses.astuple(dataclasses.replace(cls(name="a"), factor=2)),
    ],
)
def test_first_use_of_a_class_is_as_in_the_standard_library(first_use, options):
    assert first_use(new_class(dataclass, **options)) == first_use(
        new_class(dataclasses.dataclass, **options)
    )


@pytest.mark.parametrize("decorator", [dataclass, dataclasses.dataclass])
def test_dataclass_can_extend_an_unused_class(decorator):
    base = new_class(dataclass, slots=True)

    @decorator(slots=True)
    class Gift(base):
        card: str = ""

    assert dataclasses.astuple(Gift("a", 2, card="b")) == ("a", 4, [], "new", False, "b")
    assert "card" not in inspect.signature(base).parameters


def test_own_init_is_kept_and_can_call_that_of_an_unused_class():
    @dataclass
    class Standing(new_class(dataclass)):
        def __init__(self) -> None:
            super().__init__("weekly")

    assert Standing().name == "weekly"


def test_threads_can_create_the_first_instance_together():
    barrier = Barrier(4)

    def create(cls: Any) -> Any:
        barrier.wait()
        return cls("a")

    with ThreadPoolExecutor(4) as threads:
        for cls in (new_class(dataclass, slots=True) for _ in range(20)):
            assert list(threads.map(create, [cls] * 4)) == [cls("a")] * 4


def test_init_of_each_dataclass_of_the_core_compiles():
    """The standard library reports a field without a default after one with a default only then."""
    root = Path(bleepstore.__file__).parent
    files = [file for file in root.rglob("*.py") if "\nfrom bleepstore.values import" in file.read_text()]
    names = [".".join(file.relative_to(root.parent).with_suffix("").parts) for file in files]
    modules = []
    for name in names:
        with contextlib.suppress(ModuleNotFoundError):  # it needs an extra that is not installed
            modules.append(import_module(name.removesuffix(".__init__")))
    classes = {one for module in modules for one in vars(module).values() if isinstance(one, type)}
    assert len([inspect.signature(cls) for cls in classes if dataclasses.is_dataclass(cls)]) > 200
