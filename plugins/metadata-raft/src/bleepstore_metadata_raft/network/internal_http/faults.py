"""Converts storage faults to HTTP statuses between nodes, and back."""

from __future__ import annotations

import ssl

from bleepstore.storage import BackendFailed, BlobMissing, Damaged, OutOfSpace, StorageFault, Unavailable

REFUSAL = "x-bleepstore-refusal"
"""Header of the reply to an unauthenticated request."""
SECRET = "secret"  # noqa: S105 - only a name
"""The value of that header if the nodes have different secrets."""
NOT_TLS = ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE")
"""What different releases of OpenSSL report if a server answers in plain text."""


class Mismatch(Unavailable):
    """The other node runs, but its settings and those of this one do not fit together."""


class OtherSecret(Mismatch):
    """The other node has a different ``cluster.secret``."""


class OtherMode(Mismatch):
    """Only one of the two nodes encrypts."""


class NoReply(Unavailable):
    """The other node has closed the connection. One that expects TLS does this with plain text."""


class OtherRelease(BackendFailed):
    """The other node does not know the request, because of its release or its kind of storage."""


_STATUSES: dict[type[StorageFault], int] = {
    BlobMissing: 404,
    Damaged: 422,
    OutOfSpace: 507,
    Unavailable: 503,
}


def not_encrypted(node: object) -> OtherMode:
    return OtherMode(
        f"{node}: does not encrypt its traffic; to connect to an unencrypted cluster, set "
        "cluster.encrypt: false or BLEEPSTORE_CLUSTER_ENCRYPT=false"
    )


def encrypted(node: object) -> OtherMode:
    return OtherMode(
        f"{node}: encrypts its traffic; to connect to it, set cluster.encrypt: true or "
        "BLEEPSTORE_CLUSTER_ENCRYPT=true, and the same cluster.secret"
    )


def handshake_mismatch(node: object, error: Exception, *, is_derived: bool) -> Mismatch | None:
    """What a failed connection with TLS says about a node. ``is_derived``: the secret gave the authority."""
    if isinstance(error, ssl.SSLCertVerificationError):
        if is_derived:
            return OtherSecret(f"{node}: has a different cluster.secret, or a certificate in cluster.tls")
        reason = error.verify_message
        return Mismatch(f"{node}: has a certificate that cluster.tls.certificate does not verify: {reason}")
    if isinstance(error, ssl.SSLError) and error.reason in NOT_TLS:
        return not_encrypted(node)
    return None


def status_of(fault: StorageFault) -> int:
    return next((status for kind, status in _STATUSES.items() if isinstance(fault, kind)), 500)


def fault_of(status: int, text: str) -> StorageFault:
    kinds = {number: kind for kind, number in _STATUSES.items()} | {501: OtherRelease}
    return kinds.get(status, BackendFailed)(text)
