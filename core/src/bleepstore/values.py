"""A faster replacement for ``dataclass`` of the standard library, used in the core.

The standard library compiles six functions for each frozen class. For the hundred classes of the server this
took a sixth of its start time. Here only ``__init__`` is compiled, when it is first used, and all classes
share the functions for comparison, hash and representation. ``frozen`` is for type checkers only. A check at
run time would make the creation of an instance four times slower.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Callable
from functools import cache
from operator import attrgetter
from typing import TYPE_CHECKING, Any

__all__ = ["dataclass"]


def _equal(self: Any, other: Any) -> Any:
    if other.__class__ is not self.__class__:
        return NotImplemented
    values = _compared(self.__class__)
    return values(self) == values(other)


def _hash(self: Any) -> int:
    return hash(_compared(self.__class__)(self))


def _repr(self: Any) -> str:
    shown = (item.name for item in dataclasses.fields(self) if item.repr)
    return f"{self.__class__.__qualname__}({', '.join(f'{name}={getattr(self, name)!r}' for name in shown)})"


@cache
def _compared(cls: type) -> Callable[[Any], Any]:
    """A function that returns the values by which an instance is compared."""
    names = [item.name for item in dataclasses.fields(cls) if item.compare]
    return attrgetter(*names) if names else lambda _: ()


class _LazyInit:
    """Replaces itself by the ``__init__`` of a dataclass when it is looked up, also by ``inspect``.

    Most classes have no instance in an idle server. Two threads may both compile the function.
    """

    __slots__ = ("_cls", "_module", "_slots")

    def __init__(self, cls: type, *, slots: bool) -> None:
        self._cls = cls
        self._module = cls.__module__  # it resolves the annotations, and ``publish_classes`` changes it
        self._slots = slots

    def __get__(self, instance: object, owner: type | None = None) -> Any:
        cls: Any = self._cls
        function = self._compile(cls)
        if vars(cls).get("__init__") is self:
            cls.__init__ = function
        return function.__get__(instance, owner)

    def _compile(self, cls: Any) -> Any:
        """Let the standard library write the function, for a temporary class with the same fields."""
        inherited = ("__dataclass_fields__", "__dataclass_params__", "__post_init__")
        attributes = {name: getattr(cls, name) for name in inherited if hasattr(cls, name)}
        # Since Python 3.14 the annotations of the function come from the classes, not from the fields.
        attributes["__annotations__"] = {name: item.type for name, item in cls.__dataclass_fields__.items()}
        base = type("Fields", (), attributes)
        twin: Any = type(cls.__name__, (base,), {"__module__": self._module, "__doc__": cls.__name__})
        twin = dataclasses.dataclass(twin, eq=False, repr=False, match_args=False, slots=self._slots)
        function = vars(twin)["__init__"]
        function.__qualname__ = f"{cls.__qualname__}.__init__"
        return function


if TYPE_CHECKING:
    from dataclasses import dataclass
else:

    def dataclass(cls=None, /, *, frozen=False, init=True, **options):
        """Like ``dataclasses.dataclass``, without the arguments ``eq``, ``order`` and ``repr``."""
        if cls is None:
            return lambda cls: dataclass(cls, frozen=frozen, init=init, **options)
        shared = {"__eq__": _equal, "__hash__": _hash if frozen else None, "__repr__": _repr}
        for name, method in shared.items():
            if name not in vars(cls):
                setattr(cls, name, method)
        cls.__doc__ = cls.__doc__ or cls.__name__  # or the standard library makes one from the signature
        cls = dataclasses.dataclass(cls, init=False, eq=False, repr=False, **options)
        cls.__dataclass_params__.init = init
        if init and "__init__" not in vars(cls):
            cls.__init__ = _LazyInit(cls, slots=options.get("slots", False))
        return cls
