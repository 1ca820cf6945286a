"""Keeps the public name of a module whose code is in a part, such as ``bleepstore_testing``.

A *forwarding file* has the public name, and calls :func:`forward` or :func:`mirror`. For type checkers, it
also imports ``*`` from its target, and each public name that the target's ``__all__`` omits.

pytest imports this module in every project, so it needs only the standard library.
"""

import sys
from importlib import import_module
from importlib.util import find_spec
from types import ModuleType


def forward(name: str, target_name: str) -> None:
    """Replace the module ``name`` with its target, so that both names give the same object."""
    target = import_target(name, target_name)
    # Another thread that waits for this import still gets the replaced module.
    _copy_names(target, sys.modules[name])
    sys.modules[name] = target


def mirror(name: str, target_name: str) -> None:
    """Give the module ``name`` the names of its target, and pass patches on to the target.

    This is for modules that cannot be replaced. A package needs its own ``__path__``, or Python would run
    the target's modules a second time. A module with tests needs its own ``__file__``, which pytest checks.
    """
    target = import_target(name, target_name)
    module = sys.modules[name]
    _copy_names(target, module)
    vars(module)["__target__"] = target
    module.__class__ = _Mirror


def import_target(name: str, target_name: str) -> ModuleType:
    """Import the target of the module ``name``. If its part is missing, the error has the remedy."""
    try:
        return import_module(target_name)
    except ModuleNotFoundError as error:
        is_target_missing = f"{target_name}.".startswith(f"{error.name}.")
        if not is_target_missing:  # a library is missing, such as pytest
            raise
        message = f"{name} needs {error.name}, which this installation lacks: reinstall bleepstore-core"
        raise ModuleNotFoundError(message, name=error.name) from None


def submodule(package: ModuleType, name: str) -> ModuleType:
    """Import a forwarding file that is used as an attribute of its package. Raises AttributeError.

    The modules of a part import each other by their own names, which does not set these attributes.
    """
    full_name = f"{package.__name__}.{name}"
    is_public = name.isidentifier() and not name.startswith("_")
    if is_public and "__path__" in vars(package) and find_spec(full_name):
        return import_module(full_name)
    raise AttributeError(f"module {package.__name__!r} has no attribute {name!r}")


def _copy_names(target: ModuleType, module: ModuleType) -> None:
    names = vars(module)
    # `import *` must not return the imports of the forwarding file.
    for name in ("TYPE_CHECKING", "forward", "mirror"):
        names.pop(name, None)
    for name, value in list(vars(target).items()):
        if _is_shared(target, name):
            names[name] = value


def _is_shared(target: ModuleType, name: str) -> bool:
    """Each of the two modules has its own submodules, and its own attributes of the import system."""
    if name.startswith("__"):
        return name in ("__all__", "__doc__")
    return f"{target.__name__}.{name}" not in sys.modules


class _Mirror(ModuleType):
    __target__: ModuleType

    def __getattr__(self, name: str) -> ModuleType:
        return submodule(self, name)

    def __setattr__(self, name: str, value: object) -> None:
        super().__setattr__(name, value)
        if _is_shared(self.__target__, name):
            setattr(self.__target__, name, value)

    def __delattr__(self, name: str) -> None:
        super().__delattr__(name)
        if _is_shared(self.__target__, name):
            vars(self.__target__).pop(name, None)
