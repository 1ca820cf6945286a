"""Refuses all clients except root while a cluster node may have missed a revocation.

Another node may have deleted an access key, or changed a policy or an ACL. Only the root credentials depend
on nothing in the metadata. All other requests get a 503, so that SDKs repeat them, possibly at another node.

A request is checked twice. The first check looks at the access key that it names, so that no error comes from
an outdated user. That name proves nothing, so the second check looks at the authenticated identity.
"""

from __future__ import annotations

from collections.abc import Mapping

from bleepstore.access import ANONYMOUS, Identity
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange

ONLY_ROOT = (
    "This node has lost contact with the other nodes or is catching up, so it cannot check permissions. "
    "Try again later, or use another node."
)
_KEY_PARAMETERS = frozenset(("x-amz-credential", "awsaccesskeyid"))
"""They name the access key in a presigned URL or a form, in Signature Versions 4 and 2."""


def refusal() -> S3Error:
    # A load balancer for TCP sends the client to another node only on a new connection.
    return S3Error("ServiceUnavailable", ONLY_ROOT, headers={"connection": "close"})


def check_named_key(x: Exchange, form: Mapping[str, str] | None = None) -> bool:
    """The check before the authentication. Returns ``was_stale`` for the second one. Raises S3Error.

    ``form``: the fields of a PostObject, once they have been read.
    """
    if not x.services.metadata.may_miss_revocations:
        return False

    root_key = x.services.settings.auth.access_key
    if form is not None:
        may_be_root = _has_key_parameter(form, root_key)
    else:
        is_form = x.headers.get("content-type", "").lower().startswith("multipart/form-data")
        header = x.headers.get("authorization", "")
        may_be_root = (
            f"Credential={root_key}/" in header
            or header.startswith(f"AWS {root_key}:")
            or _has_key_parameter(x.query, root_key)
            or (x.method == "POST" and is_form and not header)
        )
    if not may_be_root:
        raise refusal()
    return True


def check_identity(x: Exchange, identity: Identity, *, was_stale: bool = False) -> None:
    """The check after the authentication, and before each further authorization. Raises S3Error.

    ``was_stale``: the node may have caught up by now, but the request has read its old state.
    """
    if not (was_stale or x.services.metadata.may_miss_revocations):
        return
    # The signature of a form is in its body. The handler sets the key, and checks the signer then.
    awaits_form = identity.anonymous and x.operation.name == "PostObject" and x.key is None
    if not (awaits_form or _is_root(x, identity)):
        raise refusal()


def must_refuse(x: Exchange) -> bool:
    """Whether the request may learn nothing from the metadata now. It need not be authenticated."""
    if not x.services.metadata.may_miss_revocations:
        return False
    return not _is_root(x, x.identity if hasattr(x, "authentication") else ANONYMOUS)


def _has_key_parameter(parameters: Mapping[str, str], access_key: str) -> bool:
    values = (value for name, value in parameters.items() if name.lower() in _KEY_PARAMETERS)
    return any(value == access_key or value.startswith(f"{access_key}/") for value in values)


def _is_root(x: Exchange, identity: Identity) -> bool:
    """Whether the root credentials have signed. A plugin may map other clients to the root account."""
    has_root_key = identity.access_key == x.services.settings.auth.access_key
    return has_root_key and bool(identity.signature) and identity.user is None and identity.session is None
