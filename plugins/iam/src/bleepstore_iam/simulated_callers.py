"""The caller in SimulatePrincipalPolicy: a user, an account, an access key or a session."""

from __future__ import annotations

from typing import NamedTuple

from bleepstore.access import ANONYMOUS, Identity
from bleepstore.auth.signatures.canonical import ALGORITHM
from bleepstore.auth.signatures.signers import find_signer
from bleepstore.auth.users.chosen_keys import ACCESS_KEY
from bleepstore.auth.users.iam_records import UserRecord, key_document
from bleepstore.auth.users.session_tokens import MAX_TOKEN_LENGTH, PREFIX
from bleepstore.errors import S3Error
from bleepstore.terminal import format_time

from bleepstore_iam.call import Call
from bleepstore_iam.iam_errors import IamError

ANONYMOUS_SOURCE = "anonymous"
"""``PolicySourceArn`` for anonymous requests."""


class SimulatedCaller(NamedTuple):
    identity: Identity = ANONYMOUS
    description: str | None = None
    """The owner of an access key, and its session."""
    refusal: str | None = None
    """Why no request with this access key is accepted."""


async def simulated_caller(call: Call) -> SimulatedCaller:
    """The caller that the parameters name. Raises IamError InvalidInput, NoSuchEntity, ValidationError."""
    arn = call.parameters.get("PolicySourceArn", "")
    token = call.parameters.get("SessionToken", "")
    if "AccessKeyId" not in call.parameters and not token:
        identity = await _with_arn(call, arn)
        if identity.user is not None:
            record = await call.get(UserRecord, identity.user.name)
            if record.disabled:
                return SimulatedCaller(identity, refusal=f"user {identity.user.name} is disabled")
        return SimulatedCaller(identity)
    if arn:
        raise IamError("InvalidInput", "PolicySourceArn cannot be combined with AccessKeyId or SessionToken.")
    if len(token) > MAX_TOKEN_LENGTH:
        raise IamError("ValidationError", f"SessionToken may have at most {MAX_TOKEN_LENGTH} characters.")
    return await _with_key(call, call.parameter("AccessKeyId", ACCESS_KEY), token)


async def _with_arn(call: Call, arn: str) -> Identity:
    if arn == ANONYMOUS_SOURCE:
        return ANONYMOUS
    accounts = call.x.services.accounts
    users = call.x.services.users
    number, _, name = arn.removeprefix("arn:aws:iam::").partition(":")
    if name == "root":
        account = accounts.by_number(number)
        if account is not None:
            return Identity(account=account)
    assert users is not None
    user = await users.user(name.rpartition("/")[2]) if name.startswith("user/") else None
    if user is None or user.arn != arn:
        raise IamError("NoSuchEntity", f"{arn[:256]} is not a user or an account.")
    return Identity(account=accounts.first, user=user)


async def _with_key(call: Call, access_key: str, token: str) -> SimulatedCaller:
    try:
        identity, _ = await find_signer(call.x, call.x.services.accounts, access_key, ALGORITHM, token)
    except S3Error as error:
        if error.code == "ExpiredToken":
            return SimulatedCaller(refusal="the session has expired")
        notes = getattr(error, "__notes__", ())
        return SimulatedCaller(refusal=notes[0] if notes else await _why_unusable(call, access_key))
    owner = f"user {identity.user.name}" if identity.user else f"account {identity.access_key}"
    session = "" if identity.session is None else f", session {identity.session.name}"
    end = "" if identity.expires is None else f", until {format_time(identity.expires)}"
    return SimulatedCaller(identity, owner + session + end)


async def _why_unusable(call: Call, access_key: str) -> str:
    """The reason why an access key cannot sign. Raises IamError NoSuchEntity."""
    owner = await call.body(key_document(access_key))
    if owner is None:
        hint = " A temporary key needs its session token." if access_key.startswith(PREFIX) else ""
        raise IamError("NoSuchEntity", f"The Access Key with id {access_key} cannot be found.{hint}")
    user = await call.get(UserRecord, owner.decode())
    if user.disabled:
        return f"user {user.name} is disabled"
    if any(key.id == access_key and key.active for key in user.keys):
        return (
            f"auth.key_file does not contain the key needed to verify access key {access_key} of user "
            f"{user.name}"
        )
    return f"the access key {access_key} of user {user.name} is disabled"
