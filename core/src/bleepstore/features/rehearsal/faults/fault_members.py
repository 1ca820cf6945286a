"""Reads the members of CreateFault. A fault that could not work as written is refused."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from bleepstore.admin_calls import AdminError, Json
from bleepstore.features.rehearsal.faults.fault import ERROR_IN_BODY, LISTINGS, Fault
from bleepstore.features.rehearsal.faults.fault_errors import InjectedError
from bleepstore.features.rehearsal.operation_names import unknown_name

MAX_TEXT = 1024
MAX_NUMBER = 2**53
"""JSON has no larger exact integers in JavaScript."""
MAX_DELAY = 3600
_INTEGERS = {"times": 1, "skip": 0, "seed": 0, "truncate": 0, "stall": 0, "corrupt": 0, "page_size": 1}
"""The minimum of each."""
_NUMBERS = {"share": 1, "delay": MAX_DELAY, "bandwidth": MAX_NUMBER}
"""The maximum of each. All are greater than 0."""
_CHOICES = {"when": ("before", "after", "body"), "disconnect": ("before", "after")}
_ON_REPLY = ("truncate", "stall", "corrupt")
_ON_BODIES = (*_ON_REPLY, "bandwidth", "page_size")
_EFFECTS = ("error", "disconnect", "delay", "hold", *_ON_BODIES)


def read_fault(content: Json, operations: Mapping[str, str]) -> Fault:
    """``operations``: the current name for each name and alias. Raises AdminError InvalidArgument."""
    members = {name: value for name, value in content.items() if value is not None}
    if "operation" in members:
        members["operation"] = _operations(members["operation"], operations)
    for name, value in members.items():
        if name != "operation":
            _check_value(name, value)
    if members.get("hold") is False:
        del members["hold"]
    if members.keys().isdisjoint(_EFFECTS) or members.get("when") == "body":
        members.setdefault("error", "InternalError")
    fault = Fault(**members)
    _check_effects(fault)
    _check_operations(fault)
    return replace(fault, when=fault.disconnect or fault.when)


def _invalid(message: str) -> AdminError:
    return AdminError("InvalidArgument", message)


def _operations(value: object, operations: Mapping[str, str]) -> tuple[str, ...]:
    names = [value] if isinstance(value, str) else value
    if not (isinstance(names, list) and names and all(isinstance(name, str) for name in names)):
        raise _invalid("operation must be a name, or a list of at least one name.")
    for name in names:
        if name not in operations:
            raise unknown_name("operation", name, operations)
    return tuple(dict.fromkeys(operations[name] for name in names))


def _check_value(name: str, value: object) -> None:
    if name in _INTEGERS:
        if type(value) is not int or not _INTEGERS[name] <= value <= MAX_NUMBER:
            raise _invalid(f"{name} must be an integer from {_INTEGERS[name]} to 2**53.")
    elif name in _NUMBERS:
        if isinstance(value, bool) or not isinstance(value, int | float) or not 0 < value <= _NUMBERS[name]:
            raise _invalid(f"{name} must be a number greater than 0 and at most {_NUMBERS[name]}.")
    elif name in _CHOICES:
        if value not in _CHOICES[name]:
            raise _invalid(f"{name} must be {' or '.join(map(repr, _CHOICES[name]))}.")
    elif name == "hold":
        if not isinstance(value, bool):
            raise _invalid("hold must be true or false.")
    elif not isinstance(value, str) or not 0 < len(value) <= MAX_TEXT:
        raise _invalid(f"{name} must be a string of 1 to {MAX_TEXT} characters.")
    elif name == "error" and value not in InjectedError.codes:
        raise unknown_name("error code", value, InjectedError.codes)
    elif name == "message" and not value.isprintable():
        raise _invalid("message must not contain control characters.")


def _check_effects(fault: Fault) -> None:
    if fault.message is not None and fault.error is None:
        raise _invalid("message needs an error.")
    if fault.seed and fault.share is None:
        raise _invalid("seed needs a share.")
    if fault.disconnect is not None and fault.when not in ("before", fault.disconnect):
        raise _invalid(f"disconnect={fault.disconnect!r} contradicts when={fault.when!r}.")
    if fault.disconnect is not None and fault.error is not None:
        raise _invalid("A fault cannot have both error and disconnect: a closed connection has no reply.")
    ending = "error" if fault.error else "disconnect" if fault.disconnect else None
    for name in _ON_BODIES:
        if ending and getattr(fault, name) is not None:
            raise _invalid(f"A fault cannot have both {ending} and {name}: create two faults.")


def _check_operations(fault: Fault) -> None:
    for name in fault.operation or ():
        if fault.page_size is not None and name not in LISTINGS:
            raise _invalid(f"page_size does not apply to {name}, only to {', '.join(sorted(LISTINGS))}.")
        if fault.when == "body" and name not in ERROR_IN_BODY:
            possible = ", ".join(sorted(ERROR_IN_BODY))
            raise _invalid(f"when='body' does not apply to {name}, only to {possible}.")
        if not fault.applies_to(name):
            raise _invalid(
                f"For {name}, key only works with an error and when='before': it fails these keys."
            )
