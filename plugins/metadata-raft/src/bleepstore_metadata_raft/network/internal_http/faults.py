"""Converts storage faults to HTTP statuses between nodes, and back."""

from __future__ import annotations

from bleepstore.storage import BackendFailed, BlobMissing, Damaged, OutOfSpace, StorageFault, Unavailable

REFUSAL = "x-bleepstore-refusal"
"""Header of the reply to an unauthenticated request."""
SECRET = "secret"  # noqa: S105 - only a name
"""The value of that header if the nodes have different secrets."""


class OtherSecret(Unavailable):
    """The other node has a different ``cluster.secret``."""


class OtherRelease(BackendFailed):
    """The other node does not know the request, because of its release or its kind of storage."""


_STATUSES: dict[type[StorageFault], int] = {
    BlobMissing: 404,
    Damaged: 422,
    OutOfSpace: 507,
    Unavailable: 503,
}


def status_of(fault: StorageFault) -> int:
    return next((status for kind, status in _STATUSES.items() if isinstance(fault, kind)), 500)


def fault_of(status: int, text: str) -> StorageFault:
    kinds = {number: kind for kind, number in _STATUSES.items()} | {501: OtherRelease}
    return kinds.get(status, BackendFailed)(text)
