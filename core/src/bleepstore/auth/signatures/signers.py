"""Finds who signed with a permanent or a temporary access key, and keeps this identity current."""

from __future__ import annotations

from bleepstore.access import Accounts, Identity
from bleepstore.auth.users.permanent_keys import find_permanent_key
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange
from bleepstore.http.revocations import check_identity
from bleepstore.secret import Secret


async def find_signer(
    x: Exchange, accounts: Accounts, access_key: str, scheme: str, token: str = ""
) -> tuple[Identity, Secret]:
    """The owner of an access key, and the secret key. ``token``: the session token of the request.

    Raises S3Error InvalidAccessKeyId, InvalidToken, ExpiredToken.
    """
    if token:
        from bleepstore.auth.users.sessions import find_session  # most servers have no sessions

        return await find_session(x, accounts, access_key, scheme, token)
    key = await find_permanent_key(x, accounts, access_key, scheme)
    return key.identity, key.secret


def is_current(identity: Identity, x: Exchange) -> bool:
    """Whether an identity from an earlier request is valid for this one, with the same permissions."""
    if identity.expires is not None and identity.expires <= x.now:
        return False
    return identity.iam_seq is None or identity.iam_seq == x.services.metadata.iam_seq


async def renewed_identity(x: Exchange) -> Identity:
    """The identity of the request, with the current policies.

    Raises S3Error as :func:`find_signer` does, and if the access key has another secret key or user now.
    Raises ServiceUnavailable if a cluster node cannot know the current policies.
    """
    identity = x.identity
    check_identity(x, identity)
    session = x.identity.session
    if is_current(identity, x):
        return identity
    access_key, token = (session.access_key, session.token.reveal()) if session else (identity.access_key, "")
    renewed, _ = await find_signer(x, x.services.accounts, access_key, identity.signature, token)
    if identity.key_hash not in (None, renewed.key_hash):
        error = S3Error("InvalidAccessKeyId", AWSAccessKeyId=access_key)
        error.add_note("the access key's secret key or user changed during the request")
        raise error
    return renewed


def signing_access_key(identity: Identity) -> str:
    """The access key that the client sent."""
    return identity.access_key if identity.session is None else identity.session.access_key
