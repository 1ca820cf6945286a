"""The operations of a session. A person has only a few, because each can need some megabytes."""

from __future__ import annotations

from typing import cast

from bleepstore.client import ClientError

from bleepstore_console.allowance import NO_ALLOWANCE
from bleepstore_console.moving.operation import Operation
from bleepstore_console.signing_in.sessions import Session

MAX_OPERATIONS = 8
MAX_MEMORY = 128 * 1024 * 1024
"""Bytes. Beyond these limits of a person, a new operation takes the place of others that are not running."""
OPERATIONS = "moves"
"""Name of the session's note with its operations by id, the oldest first."""


def _operations(session: Session) -> dict[str, Operation]:
    return cast("dict[str, Operation]", session.notes.setdefault(OPERATIONS, {}))


def remember(session: Session, operation: Operation) -> None:
    """Raises ClientError if too many operations are running."""
    # The session that was not used for the longest time is the first.
    known = [
        (each, other) for each in session.person.sessions.values() for other in _operations(each).values()
    ]
    while (
        len(known) >= MAX_OPERATIONS
        or sum(other.memory for _, other in known) + operation.memory > MAX_MEMORY
    ):
        idle = [(each, other) for each, other in known if other.state != "running"]
        if not idle:
            message = "You have too many moves or copies running. Try again when one has ended."
            raise ClientError(429, NO_ALLOWANCE, message)
        holder, oldest = min(idle, key=lambda pair: pair[1].state != "ended")
        known.remove((holder, oldest))
        del _operations(holder)[oldest.id]
    _operations(session)[operation.id] = operation


def recall(session: Session, operation_id: str) -> Operation:
    """Raises ClientError."""
    operation = _operations(session).get(operation_id)
    if operation is None:
        message = "The console no longer knows this move or copy. Look at the folders to see its result."
        raise ClientError(404, "NoSuchOperation", message)
    return operation
