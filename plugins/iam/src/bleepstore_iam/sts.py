"""The actions of STS. There are no roles: a session has the permissions of its caller, or fewer.

See ``specs/access/sessions.md``. Authority: https://docs.aws.amazon.com/STS/latest/APIReference/ and the
SDK's model.
"""

from __future__ import annotations

import re
from typing import Any

from bleepstore.access import Session
from bleepstore.auth.policies.policy_language import read_root
from bleepstore.auth.policies.user_policy import check_user_policy, read_user_policy
from bleepstore.auth.policy_terms import ARN
from bleepstore.auth.refusal_reasons import caller_arn
from bleepstore.auth.users.attached_policies import BuiltInPolicy
from bleepstore.auth.users.permanent_keys import find_permanent_key
from bleepstore.auth.users.session_tokens import MAX_TOKEN_LENGTH, NAME, Claims, compact, issue, token_key
from bleepstore.auth.users.sessions import FEDERATED, caller_id, describe_session
from bleepstore.http.dates import iso_time
from bleepstore.http.rehearsal_hooks import RehearsalHooks, clock_offset
from bleepstore.metadata.commands import PutIamDocuments
from bleepstore.objects.restricting_tags import SESSION_TAG, tag_conditions
from bleepstore.storage.native import NativeBackend
from bleepstore.user_input.byte_order_marks import without_mark

from bleepstore_iam.call import Action, Call, Result
from bleepstore_iam.iam_errors import IamError
from bleepstore_iam.managed_policies import policy_with_arn

MIN_SECONDS = 900
ROLE_SECONDS = 3600, 604_800
"""Default and maximum lifetime for AssumeRole. AWS allows 12 hours, but clients of MinIO ask for 7 days."""
TOKEN_SECONDS = 43_200, 129_600
"""Default and maximum lifetime for GetSessionToken and GetFederationToken."""
MAX_POLICY = 2048
"""Maximum length of a session policy in characters, without white space between its elements."""
MAX_POLICY_TEXT = 16 * 1024
"""Maximum length of a session policy in characters, including white space."""
MAX_POLICY_ARNS = 10
DEFAULT_NAME = "session"
DEFAULT_ROLE = "role"


async def get_caller_identity(call: Call) -> Result:
    identity = call.x.identity
    session = call.x.identity.session
    assert identity.account is not None
    user_id = caller_id(identity) if session is None else session.id
    arn = caller_arn(identity) if session is None else session.arn
    return {"UserId": user_id, "Account": identity.account.number, "Arn": arn}


async def assume_role(call: Call) -> Result:
    """AssumeRole accepts any ``RoleArn``. MinIO's clients may send neither it nor ``RoleSessionName``."""
    name = _name(call, "RoleSessionName") if call.parameters.get("RoleSessionName") else DEFAULT_NAME
    role = call.parameters.get("RoleArn", "").rpartition("/")[2]
    resource = f"assumed-role/{role if NAME.fullmatch(role) else DEFAULT_ROLE}/{name}"
    claims = Claims(call.x.now, name, resource, _policy(call), await _managed_policies(call))
    reply, session = await _new_session(call, claims, ROLE_SECONDS)
    source = _name(call, "SourceIdentity") if call.parameters.get("SourceIdentity") else None
    user = {"AssumedRoleId": session.id, "Arn": session.arn}
    return {**reply, "AssumedRoleUser": user, "SourceIdentity": source}


async def get_session_token(call: Call) -> Result:
    if call.parameters.get("Policy") or _policy_arns(call):
        raise IamError(
            "ValidationError",
            "GetSessionToken does not accept a policy: use AssumeRole to limit permissions.",
        )
    reply, _ = await _new_session(call, Claims(call.x.now), TOKEN_SECONDS)
    return {"Credentials": reply["Credentials"]}


async def get_federation_token(call: Call) -> Result:
    """GetFederationToken: without a policy, the session has no permissions."""
    name = _name(call, "Name")
    claims = Claims(call.x.now, name, FEDERATED + name, _policy(call), await _managed_policies(call))
    reply, session = await _new_session(call, claims, TOKEN_SECONDS)
    return {**reply, "FederatedUser": {"FederatedUserId": session.id, "Arn": session.arn}}


async def _new_session(
    call: Call, claims: Claims, seconds: tuple[int, int]
) -> tuple[dict[str, Any], Session]:
    """The common members of the replies, and the session. Raises IamError PackedPolicyTooLarge."""
    x = call.x
    store_id = call.x.services.metadata.store_id
    expires = (x.now // 1000 + _duration(call, *seconds)) * 1000
    parent = await find_permanent_key(x, x.services.accounts, x.identity.access_key, x.identity.signature)
    if (parent.identity.account, parent.identity.user) != (x.identity.account, x.identity.user):
        # The signature was verified for another owner of this key, or by the authenticator of a plugin.
        raise IamError("AccessDenied", "Only the access key of an account or a user can request a session.")
    if parent.identity.expires:  # a session ends with its key at the latest
        expires = min(expires, parent.identity.expires)
    # The clock may be behind that of the last restore, and older sessions are refused.
    claims = claims._replace(issued=max(claims.issued, await x.services.metadata.last_restore()))
    key = token_key(parent.secret, store_id, parent.seq)
    access_key, secret_key, token = issue(key, store_id, x.identity.access_key, expires, claims)
    # A presigned URL needs space for the token next to a long object key.
    limit = min(MAX_TOKEN_LENGTH, x.services.settings.server.limits.header_bytes // 2)
    percent = -(-100 * len(token.reveal()) // limit)
    if percent > 100:
        text = f"Packed policy consumes {percent}% of allotted space, please use smaller policy."
        raise IamError("PackedPolicyTooLarge", f"{text} A token may have at most {limit} characters.")
    await _record_tag_keys(call, claims.policy)
    if leniency := RehearsalHooks.of(x.services).leniency:
        leniency.note_key(access_key)
    credentials = {
        "AccessKeyId": access_key,
        "SecretAccessKey": secret_key.reveal(),
        "SessionToken": token.reveal(),
        "Expiration": iso_time(expires + clock_offset(x)).replace(".000Z", "Z"),
    }
    session = describe_session(parent.identity, claims, access_key, token)
    return {"Credentials": credentials, "PackedPolicySize": percent}, session


async def _record_tag_keys(call: Call, policy: str) -> None:
    """Record the tag keys by which a session policy restricts access, so that a gateway keeps such tags."""
    services = call.x.services
    if not policy or not isinstance(services.storage, NativeBackend):
        return
    documents = {}
    for condition in tag_conditions(policy, has_dialect=services.dialect is not None):
        may_restrict = condition.is_deny or condition.holds_without_tag is not False
        name = SESSION_TAG + (condition.tag_key or "")
        if may_restrict and await services.metadata.iam_document(name) is None:
            documents[name] = b""
    if documents:
        await services.metadata.apply(PutIamDocuments(**services.stamp(), documents=documents, unchanged={}))


def _name(call: Call, parameter: str) -> str:
    """The checked name of a session. Raises IamError ValidationError."""
    name = call.parameters.get(parameter, "")
    if not NAME.fullmatch(name):
        raise IamError(
            "ValidationError", f"{parameter} must consist of 1 to 64 letters, digits or any of _+=,.@-"
        )
    return name


def _duration(call: Call, default: int, maximum: int) -> int:
    """The checked parameter ``DurationSeconds``. Raises IamError ValidationError."""
    text = call.parameters.get("DurationSeconds") or str(default)
    if not (text.isascii() and text.isdecimal() and len(text) < 10 and MIN_SECONDS <= int(text) <= maximum):
        raise IamError("ValidationError", f"DurationSeconds must be between {MIN_SECONDS} and {maximum}.")
    return int(text)


def _policy(call: Call) -> str:
    """The checked session policy without white space, or ``""``. Raises IamError, S3Error MalformedPolicy."""
    if "Policy" not in call.parameters:
        return ""
    document = without_mark(call.parameters["Policy"])
    policy = compact(read_root(document.encode())) if len(document) <= MAX_POLICY_TEXT else document
    if len(policy) > MAX_POLICY:
        text = f"The session policy has {len(policy)} characters, but the limit is {MAX_POLICY}."
        raise IamError("PackedPolicyTooLarge", text)
    try:
        policy.encode()
    except UnicodeEncodeError:
        raise IamError(
            "MalformedPolicyDocument", "The policy contains an escape sequence that is not a valid character."
        ) from None
    policy = compact(_adapted_policy(read_root(policy.encode())))
    dialect = call.x.services.dialect
    if dialect is None:
        check_user_policy(policy)
    else:
        read_user_policy(policy, "name", dialect=dialect)
    return policy


def _policy_arns(call: Call) -> list[str]:
    """The list parameter ``PolicyArns``.

    Raises IamError ValidationError for another form, because ignoring it would give all permissions.
    """
    arns = call.listed("PolicyArns", "arn")
    given = [name for name, value in call.parameters.items() if name.startswith("PolicyArn") and value]
    if len(arns) < len(given):
        raise IamError("ValidationError", "PolicyArns must be PolicyArns.member.1.arn, .2.arn and so on.")
    return arns


async def _managed_policies(call: Call) -> tuple[str, ...]:
    """The policies of ``PolicyArns``. Raises IamError ValidationError, MalformedPolicyDocument."""
    arns = _policy_arns(call)
    account = call.x.identity.account
    assert account is not None
    if len(arns) > MAX_POLICY_ARNS:
        raise IamError("ValidationError", f"PolicyArns may have at most {MAX_POLICY_ARNS} members.")
    items = []
    for arn in arns:
        policy = await policy_with_arn(call, arn)
        # Custom policies belong to the root account. Other accounts have only the built-in policies.
        may_use = account.is_administrator or isinstance(policy, BuiltInPolicy)
        if policy is None or not may_use:
            raise IamError("MalformedPolicyDocument", f"Policy {arn[:256]} does not exist in this account.")
        items.append(policy.attachment(account.number))
    return tuple(items)


ACTIONS: dict[str, Action] = {
    "GetCallerIdentity": get_caller_identity,
    "AssumeRole": assume_role,
    "GetSessionToken": get_session_token,
    "GetFederationToken": get_federation_token,
}


# --- session policies from table catalogs ---------------------------------------------------------
# No adaptation adds a permission. Stored policies are not adapted, because their meaning must not change.

_PLACEHOLDERS = (
    {"Effect": "Allow", "Action": ["s3:GetObject", "s3:GetObjectVersion"]},
    {"Effect": "Allow", "Action": "s3:ListBucket"},
)
"""Polaris and Gravitino send these statements without a resource if there is no location to give access to.
Any other statement without a resource is a mistake."""
_NO_RESOURCE = "arn:aws:none:::none"
_OTHER_PARTITION = re.compile(r"\Aarn:aws-[a-z-]+:s3:::")


def _adapted_policy(root: dict[str, Any]) -> dict[str, Any]:
    """The JSON object of a session policy as it is evaluated. It is not checked yet."""
    statements = root.get("Statement")
    if isinstance(statements, list):
        return {**root, "Statement": list(map(_adapted_statement, statements))}
    return {**root, "Statement": _adapted_statement(statements)} if statements else root


def _adapted_statement(statement: Any) -> Any:
    if not isinstance(statement, dict):
        return statement
    if statement in _PLACEHOLDERS:
        return {**statement, "Resource": _NO_RESOURCE}
    # Catalogs take the partition from the ARN of the role. Resources that a statement protects must be
    # protected here, whatever their partition is.
    element = "Resource" if statement.get("Effect") == "Deny" else "NotResource"
    if element not in statement:
        return statement
    resources = statement[element] if isinstance(statement[element], list) else [statement[element]]
    local = [_OTHER_PARTITION.sub(ARN, arn) if isinstance(arn, str) else arn for arn in resources]
    return statement if local == resources else {**statement, element: local}
