"""The identity of a request with temporary credentials. See ``specs/sessions.md``."""

from __future__ import annotations

from dataclasses import replace

from bleepstore.access import Accounts, Identity, PolicyText, Session
from bleepstore.auth.refusal_reasons import caller_arn, keep_evidence
from bleepstore.auth.users.permanent_keys import RefusedKey, find_permanent_key
from bleepstore.auth.users.session_tokens import PREFIX, Claims, read_token, token_key
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange
from bleepstore.metadata import MetadataEngine
from bleepstore.secret import Secret

FEDERATED = "federated-user/"
"""The beginning of ``Claims.resource`` for GetFederationToken."""


async def find_session(
    x: Exchange, accounts: Accounts, access_key: str, scheme: str, token: str
) -> tuple[Identity, Secret]:
    """The identity and the secret key of a session.

    Raises S3Error InvalidToken, ExpiredToken, and InvalidAccessKeyId if the parent key is no longer valid.
    """
    if not access_key.startswith(PREFIX):
        await find_permanent_key(x, accounts, access_key, scheme)
        raise _invalid("a permanent access key was sent with a session token: unset AWS_SESSION_TOKEN")
    metadata = x.services.metadata
    sealed = read_token(token, access_key, metadata.store_id)
    if sealed is None:
        raise _invalid("the session token is damaged, or belongs to another access key or another store")
    if sealed.expires <= x.now:
        raise S3Error("ExpiredToken")
    iam_seq = metadata.iam_seq
    try:
        parent = await find_permanent_key(x, accounts, sealed.parent, scheme)
    except S3Error:
        keep_evidence(x, RefusedKey(access_key, is_of_ended_session=True))
        error = S3Error("InvalidAccessKeyId", AWSAccessKeyId=access_key)
        error.add_note(
            "the access key that requested the session was disabled or deleted, or its key file is missing"
        )
        raise error from None
    opened = sealed.open(token_key(parent.secret, metadata.store_id, parent.seq))
    if opened is None:
        cause = "the session token is damaged, or the access key that requested it was changed"
        raise _invalid(f"{cause} or restored" if await metadata.last_restore() else cause)
    claims, secret = opened
    if claims.issued < await metadata.last_restore():
        raise _invalid("the session has ended, because the store was restored after it began")
    policies = await _policies(claims, metadata)
    # The reset of a server for tests ends all sessions, also those in the cache of signers.
    is_checked_again = claims.managed or x.services.settings.server.for_tests
    identity = replace(
        parent.identity,
        session=describe_session(parent.identity, claims, access_key, Secret(token)),
        limits=parent.identity.limits + ((policies,) if policies else ()),
        expires=min(sealed.expires, parent.identity.expires or sealed.expires),
        iam_seq=iam_seq if is_checked_again else parent.identity.iam_seq,
    )
    return identity, secret


def describe_session(parent: Identity, claims: Claims, access_key: str, token: Secret) -> Session:
    assert parent.account is not None
    id_ = caller_id(parent)
    arn = caller_arn(parent)
    if claims.resource:
        number = parent.account.number
        id_ = f"{number if claims.resource.startswith(FEDERATED) else id_}:{claims.name}"
        arn = f"arn:aws:sts::{number}:{claims.resource}"
    name = claims.name or access_key
    return Session(name=name, access_key=access_key, id=id_, arn=arn, issued=claims.issued, token=token)


def caller_id(identity: Identity) -> str:
    """The unique id of the user, or the number of the account."""
    assert identity.account is not None
    return identity.account.number if identity.user is None else identity.user.id


async def _policies(claims: Claims, metadata: MetadataEngine) -> tuple[PolicyText, ...]:
    """The session policies. Explanations of them name no session, so that they are compiled only once."""
    policies = [PolicyText("the session policy", claims.policy)] if claims.policy else []
    if claims.managed or (claims.resource.startswith(FEDERATED) and not policies):
        from bleepstore.auth.users.attached_policies import NOTHING, limiting_policy

        policies += [await limiting_policy(item, "session policy", metadata) for item in claims.managed]
        return tuple(policies) or (PolicyText("the empty policy of a federated user", NOTHING),)
    return tuple(policies)


def _invalid(cause: str) -> S3Error:
    error = S3Error("InvalidToken")
    error.add_note(cause)
    return error
