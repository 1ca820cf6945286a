"""Finds the owner of a permanent access key: a configured account, or a user in the metadata."""

from __future__ import annotations

from typing import NamedTuple

from bleepstore.access import Accounts, Identity
from bleepstore.auth.refusal_reasons import keep_evidence
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange
from bleepstore.http.dates import iso_time
from bleepstore.secret import Secret


class PermanentKey(NamedTuple):
    identity: Identity
    secret: Secret
    seq: int = 0
    """See :attr:`bleepstore.access.UserKey.seq`."""


class RefusedKey(NamedTuple):
    """The evidence for the cause of InvalidAccessKeyId."""

    access_key: str
    is_of_ended_session: bool = False


async def find_permanent_key(x: Exchange, accounts: Accounts, access_key: str, scheme: str) -> PermanentKey:
    """The key of an account or a user. Raises S3Error InvalidAccessKeyId."""
    pair = accounts.credentials(access_key)
    if pair is not None:
        account, secret = pair
        return PermanentKey(Identity(account=account, access_key=access_key, signature=scheme), secret)

    users = x.services.users
    iam_seq = x.services.metadata.iam_seq
    key = None
    if users is not None and iam_seq is not None:  # otherwise the server stores no users
        key = await users.key(access_key)
    if key is None:
        keep_evidence(x, RefusedKey(access_key))
        raise S3Error("InvalidAccessKeyId", AWSAccessKeyId=access_key[:128])
    if key.expires is not None and key.expires <= x.now:
        keep_evidence(x, RefusedKey(access_key))
        message = f"The access key has expired at {iso_time(key.expires)}."
        error = S3Error("InvalidAccessKeyId", message, AWSAccessKeyId=access_key)
        error.add_note(f"the access key {access_key} of user {key.user.name} has expired")
        raise error
    identity = Identity(
        account=accounts.first,
        user=key.user,
        access_key=access_key,
        signature=scheme,
        iam_seq=iam_seq,
        limits=() if key.policy is None else ((key.policy,),),
        expires=key.expires,
        key_hash=hash((key.user.id, key.secret)),
    )
    return PermanentKey(identity, key.secret, key.seq)
