"""Runs a request under the roles. The newest role with a policy restricts it, and all others record it."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from bleepstore.access import Permission
from bleepstore.auth.policies.actions import OF_VERSIONS
from bleepstore.auth.policies.policy_language import EVERYONE, PatternSet, Statement
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Handler, Reply
from bleepstore.http.address import parse_copy_source
from bleepstore.http.rehearsal_hooks import RehearsedPolicy

from bleepstore_testing.rehearsal.client_requests import INJECTED
from bleepstore_testing.rehearsal.roles.active_roles import policy_of, role_refusal
from bleepstore_testing.rehearsal.roles.request_policy import RequestPolicy
from bleepstore_testing.rehearsal.roles.role_kinds import RecordingRole, RestrictedRole

_ANYTHING = PatternSet((), negated=True)
_ALLOW_ALL = Statement(
    allow=True,
    principals=frozenset({EVERYONE}),
    not_principal=False,
    actions=_ANYTHING,
    resources=_ANYTHING,
    conditions=(),
)
_OTHER_REFUSAL = "refused by a bucket policy, a policy of the user or session, object lock, or a fault"


async def run_in_roles(
    x: Exchange, handler: Handler, roles: Sequence[RecordingRole | RestrictedRole]
) -> Reply:
    restriction = next((role for role in reversed(roles) if isinstance(role, RestrictedRole)), None)
    account = x.identity.account
    if account is not None and account.is_administrator and x.identity.user is None:
        _add_policy(x, restriction, [role for role in roles if isinstance(role, RecordingRole)])

    # A form comes here a second time, with its key and its signer. The first call handles the result.
    if x.operation.name == "PostObject" and x.key is not None:
        return await handler(x)

    try:
        reply = await handler(x)
    except S3Error as error:
        if error.status in (404, 405):
            _record_missing_resource(x)
        elif error.status == 403 and restriction is not None:
            restriction.note_refusal(_explain_error(x, error))
        raise
    if restriction is not None:
        _note_refused_keys(x, restriction)
    return reply


def _add_policy(x: Exchange, restriction: RestrictedRole | None, recordings: list[RecordingRole]) -> None:
    text = RehearsedPolicy("the recording" if restriction is None else restriction.name, "")
    text.compiled = RequestPolicy(
        (_ALLOW_ALL,) if restriction is None else restriction.policy.statements,
        operation=x.operation,
        restriction=restriction,
        recordings=recordings,
    )

    # Without `iam_seq`, the identity is not loaded again during the request, which would drop the policy.
    identity = replace(x.identity, limits=(*x.identity.limits, (text,)), iam_seq=None)

    # Unlike the root account, a role does not own the buckets of other accounts. A bucket that it creates
    # must still be an ordinary bucket of the root account.
    is_about_buckets = x.bucket_name is not None or x.operation.name == "ListBuckets"
    if restriction is not None and is_about_buckets and x.operation.name != "CreateBucket":
        assert identity.account is not None
        identity.account = replace(identity.account, is_administrator=False)
    x.authentication = replace(x.authentication, identity=identity)


def _record_missing_resource(x: Exchange) -> None:
    """Record the permissions that the request needs once its bucket and key exist."""
    policy = policy_of(x)
    operation = x.operation
    if policy is None or x.bucket_name is None:
        return

    key = "" if operation.per_key and x.key is None else x.key
    policy.record(_actions(operation.permission, x.query.get("versionId")), x.bucket_name, key)
    if operation.source is not None:
        with suppress(S3Error):
            source = parse_copy_source(x.headers.get("x-amz-copy-source", ""))
            policy.record(_actions(operation.source, source.version), source.bucket, source.key)


def _actions(permission: Permission, version: str | None) -> list[str]:
    actions = [permission.action]
    if permission.action == "s3:GetObjectAttributes":
        actions.append("s3:GetObject")
    return actions if version is None else [OF_VERSIONS.get(action, action) for action in actions]


def _explain_error(x: Exchange, error: S3Error) -> str:
    """The line about a 403. If the role has refused the request, its client gets the reason too."""
    notes = getattr(error, "__notes__", ())
    reason = role_refusal(x) if error.code == "AccessDenied" and INJECTED not in notes else ""
    if reason:
        error.message = f"Access Denied: {reason}"
    else:
        reason = f"{error.code}: {notes[0] if notes else error.message}"
    return _line(x, x.key, reason)


def _note_refused_keys(x: Exchange, role: RestrictedRole) -> None:
    """DeleteObjects reports its refusals in a 200."""
    policy = policy_of(x)
    refusals = {} if policy is None else policy.refusals
    for key, version, code in getattr(x, "deletions", ()):
        if code == "AccessDenied":
            role.note_refusal(_line(x, key, refusals.get((key, version), _OTHER_REFUSAL)))


def _line(x: Exchange, key: str | None, reason: str) -> str:
    target = "/".join(filter(None, (x.bucket_name, key)))
    user = x.identity.user
    prefix = x.query.get("prefix")
    parts = (
        x.operation.name,
        target,
        prefix and f"prefix {prefix!r}",
        None if user is None else f"by {user.name}",
    )
    return f"{' '.join(filter(None, parts))}: {reason}"
