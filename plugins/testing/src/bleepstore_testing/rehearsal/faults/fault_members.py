"""Reads the members of CreateFault. A fault that could not work as written is refused."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from bleepstore.access import Scope
from bleepstore.admin_calls import AdminError, Json
from bleepstore.exchange import Operation, Services
from bleepstore.s3.router import OperationTable

from bleepstore_testing.rehearsal.faults.fault import ERROR_IN_BODY, LISTINGS, WITH_PREFIX, Fault
from bleepstore_testing.rehearsal.faults.fault_errors import InjectedError, InjectedIamError
from bleepstore_testing.rehearsal.operation_names import recorded_operations, unknown_name

MAX_TEXT = 1024
MAX_NUMBER = 2**53
"""JSON has no larger exact integers in JavaScript."""
MAX_DELAY = 3600
_INTEGERS = {"times": 1, "skip": 0, "seed": 0, "truncate": 0, "stall": 0, "corrupt": 0, "page_size": 0}
"""The minimum of each."""
_NUMBERS = {"share": 1, "delay": MAX_DELAY, "bandwidth": MAX_NUMBER}
"""The maximum of each. All are greater than 0."""
_CHOICES = {"when": ("before", "after", "body"), "disconnect": ("before", "after")}
_ON_REPLIES = ("truncate", "stall", "corrupt")
_ON_BODIES = (*_ON_REPLIES, "bandwidth", "page_size")
_EFFECTS = ("error", "disconnect", "delay", "hold", *_ON_BODIES)
_USUAL_CODES = {
    "400": "InvalidRequest",
    "403": "AccessDenied",
    "404": "NoSuchKey",
    "409": "ConditionalRequestConflict",
    "412": "PreconditionFailed",
    "429": "TooManyRequests",
    "500": "InternalError",
    "502": "BadGateway",
    "504": "GatewayTimeout",
}
"""Suggested if ``error`` is a status."""


def read_fault(content: Json, services: Services) -> Fault:
    """Read and validate the members of CreateFault. Raises AdminError InvalidArgument."""
    members = {name: value for name, value in content.items() if value is not None}
    operations = _operations(members.pop("operation"), services) if "operation" in members else []
    for name, value in members.items():
        _check_value(name, value)
    if members.get("hold") is False:
        del members["hold"]
    if members.get("hold") and members.get("when") == "body" and "error" not in members:
        raise _invalid("For a hold, when must be 'before' or 'after'.")
    if members.keys().isdisjoint(_EFFECTS) or members.get("when") == "body":
        members.setdefault("error", "InternalError")
    fault = Fault(operation=tuple(operation.name for operation in operations) or None, **members)
    _check_effects(fault)
    _check_error(fault, operations)
    for operation in operations:
        _check_operation(fault, operation)
    return replace(fault, when=fault.disconnect or fault.when)


def _invalid(message: str) -> AdminError:
    return AdminError("InvalidArgument", message)


def _operations(value: object, services: Services) -> list[Operation]:
    """The operations with these names or aliases."""
    names = [value] if isinstance(value, str) else value
    if not (isinstance(names, list) and names and all(isinstance(name, str) for name in names)):
        raise _invalid("operation must be a name or a non-empty list of names.")
    rows = {row.name: row for row in services.shared[OperationTable].rows}
    return [rows.get(name) or _of_iam(name) for name in sorted(recorded_operations(services, names))]


def _of_iam(name: str) -> Operation:
    from bleepstore_iam.query_service import ACTIONS, operation_of  # most tests do not use IAM or STS

    for service, actions in ACTIONS.items():
        if name in actions:
            return operation_of(service, name, "POST")
    raise _invalid(f"{name} is an S3 Control operation. Faults apply only to S3, IAM and STS.")


def _check_value(name: str, value: object) -> None:
    if name in _INTEGERS:
        if type(value) is not int or not _INTEGERS[name] <= value <= MAX_NUMBER:
            raise _invalid(f"{name} must be an integer from {_INTEGERS[name]} to 2**53.")
    elif name in _NUMBERS:
        if isinstance(value, bool) or not isinstance(value, int | float) or not 0 < value <= _NUMBERS[name]:
            raise _invalid(f"{name} must be a number greater than 0 and at most {_NUMBERS[name]}.")
        if name == "bandwidth" and value < 1:
            raise _invalid("bandwidth must be at least 1 byte per second.")
    elif name in _CHOICES:
        if value not in _CHOICES[name]:
            raise _invalid(f"{name} must be {' or '.join(map(repr, _CHOICES[name]))}.")
    elif name == "hold":
        if not isinstance(value, bool):
            raise _invalid("hold must be true or false.")
    elif name == "error" and (not isinstance(value, str) or value.isdigit()):
        code = _USUAL_CODES.get(str(value), "SlowDown")
        status = InjectedError.codes[code][0]
        raise _invalid(f"error must be a code such as {code!r}, which has the status {status}.")
    elif not isinstance(value, str) or not 0 < len(value) <= MAX_TEXT:
        raise _invalid(f"{name} must be a string of 1 to {MAX_TEXT} characters.")
    elif name == "message" and not value.isprintable():
        raise _invalid("message must not contain control characters.")


def _check_effects(fault: Fault) -> None:
    if fault.page_size == 0 and (fault.operation != ("ListObjectsV2",) or fault.times is None):
        raise _invalid("page_size=0 needs the operation ListObjectsV2, and times so that the listing ends.")
    if fault.message is not None and fault.error is None:
        raise _invalid("message needs an error.")
    if fault.seed and fault.share is None:
        raise _invalid("seed needs a share.")
    if fault.disconnect is not None and fault.when not in ("before", fault.disconnect):
        raise _invalid(f"disconnect={fault.disconnect!r} contradicts when={fault.when!r}.")
    if fault.disconnect is not None and fault.error is not None:
        raise _invalid("A fault cannot have both error and disconnect: a closed connection has no reply.")
    ending = "error" if fault.error else "disconnect" if fault.disconnect else None
    if fault.when == "after" and not (ending or fault.delay or fault.hold):
        raise _invalid("when='after' needs an error, a delay or a hold.")
    for name in _ON_BODIES:
        if ending and getattr(fault, name) is not None:
            raise _invalid(f"A fault cannot have both {ending} and {name}: create two faults.")


def _check_error(fault: Fault, operations: Sequence[Operation]) -> None:
    if fault.error is None:
        return
    if fault.error not in (known := {*InjectedError.codes, *InjectedIamError.codes}):
        raise unknown_name("error code", fault.error, known)
    for service in {operation.service for operation in operations} or {"s3"}:
        if fault.error not in (InjectedError if service == "s3" else InjectedIamError).codes:
            name = "S3" if service == "s3" else "IAM and STS"
            raise _invalid(f"{fault.error} is not an error code for {name}.")
    if fault.error == "NotModified" and fault.when == "body":
        raise _invalid("NotModified has no error document, so when='body' cannot send it.")


def _check_operation(fault: Fault, operation: Operation) -> None:
    name = operation.name
    if fault.page_size is not None and name not in LISTINGS:
        raise _invalid(f"page_size does not apply to {name}, only to {', '.join(sorted(LISTINGS))}.")
    if fault.when == "body" and name not in ERROR_IN_BODY:
        raise _invalid(f"when='body' does not apply to {name}, only to {', '.join(sorted(ERROR_IN_BODY))}.")
    if fault.bucket is not None and operation.scope is Scope.SERVICE:
        raise _invalid(f"bucket does not apply to {name}, which takes no bucket.")
    has_key = operation.scope is Scope.OBJECT or operation.per_key or name in WITH_PREFIX
    if fault.key is not None and not has_key:
        raise _invalid(f"key does not apply to {name}, which takes no key.")
    for effect in _ON_BODIES:
        if getattr(fault, effect) is not None and operation.service != "s3":
            raise _invalid(f"{effect} does not apply to {name}, only to S3 operations.")
        if getattr(fault, effect) is not None and operation.method in ("HEAD", "DELETE"):
            raise _invalid(f"{effect} does not apply to {name}, which has no body.")
    for effect in _ON_REPLIES:
        if getattr(fault, effect) is not None and name in ("PutObject", "UploadPart"):
            text = f"{effect} changes the body of a reply, and the reply to {name} has none."
            raise _invalid(f"{text} Use disconnect, or an error such as IncompleteBody or BadDigest.")
