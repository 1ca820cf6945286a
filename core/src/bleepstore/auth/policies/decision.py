"""The decision about an access, from the votes of all authorizers and the policies of the caller.

The policy of an access key and the policies of a session are *limits*. They come last, so that nothing gets
around them, and they never add a right.

Authority: https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_evaluation-logic.html
"""

from __future__ import annotations

from collections.abc import Mapping
from copy import copy
from dataclasses import replace
from functools import cache
from typing import NamedTuple, Protocol

from bleepstore.access import Decision, Permission, User
from bleepstore.auth.policies.actions import OF_VERSIONS, SNAPSHOT_REMOVAL
from bleepstore.auth.refusal_reasons import keep_evidence
from bleepstore.exchange import Access, Exchange
from bleepstore.metadata import BucketRecord, ObjectRecord, UploadRecord

_ALLOW = Decision.ALLOW
_DENY = Decision.DENY
_ABSTAIN = Decision.ABSTAIN
_OF_SIGNATURE = ("x-amz-content-sha256", "x-amz-date", "x-amz-security-token")


class RefusedAccess(NamedTuple):
    """The evidence for the cause of AccessDenied. Its exchange would form a cycle of references."""

    permission: Permission
    rule: str
    resource: str | None = None
    """The ARN of a resource outside of S3."""
    facts: Mapping[str, str | None] | None = None
    bucket: BucketRecord | None = None
    object: ObjectRecord | None = None
    upload: UploadRecord | None = None
    key: str | None = None
    version: str | None = None
    key_prefix: str | None = None
    is_pattern: bool = False
    """Whether a ``*`` in ``resource`` is a wildcard that the server chose, and not a client's text."""

    @classmethod
    def of(cls, access: Access, rule: str) -> RefusedAccess:
        records = access.bucket, access.object, access.upload
        return cls(
            access.permission,
            rule,
            None,
            access.facts,
            *records,
            access.key,
            access.version,
            access.key_prefix,
        )

    def access(self, x: Exchange) -> Access:
        omitted = ("rule", "resource", "is_pattern")
        fields = {name: value for name, value in self._asdict().items() if name not in omitted}
        return Access(identity=x.identity, exchange=x, **fields)


class _UserPolicy(Protocol):
    """The module :mod:`bleepstore.auth.policies.user_policy`."""

    async def user_decision(self, access: Access, user: User, resource: str | None = None) -> Decision: ...

    async def within_limits(
        self, access: Access, decision: Decision, resource: str | None = None
    ) -> Decision: ...


async def vote(access: Access) -> Decision:
    """Ask all authorizers: an explicit deny wins, then any allow."""
    answer = _ABSTAIN
    for authorizer in access.exchange.services.authorizers:
        earlier_rule = access.rule
        decision = await authorizer.authorize(access)
        if decision is _ALLOW:
            answer = _ALLOW
        elif decision is not _ABSTAIN:  # also a wrong return value, such as `False`
            if access.rule is earlier_rule:
                access.rule = f"the authorizer {type(authorizer).__name__} denies {_action(access)}"
            return _DENY
    return answer


async def decide(access: Access) -> Decision:
    """ALLOW, DENY for an explicit deny, or ABSTAIN if nothing allows the access.

    Sets ``access.rule`` to the rule that decided. It is a text for people: use only the result in code.
    """
    decision, identity = await vote(access), access.identity
    if identity.user is None and not identity.limits:
        return decision
    if identity.user is not None and decision is not _DENY:
        decision = await _with_user(access, identity.user, decision)
    if identity.limits and decision is not _DENY:
        decision = await _user_policy().within_limits(access, decision)
    if decision is _ALLOW and access.permission.action == SNAPSHOT_REMOVAL:
        from bleepstore.auth.policies.snapshot_removal import decide_removal  # as in `_user_policy`

        return await decide_removal(access, implied_request(access.exchange, "DeleteBucket"), vote)
    return decision


async def decide_by_policies(access: Access, resource: str) -> Decision:
    """Decide about the ARN of a resource outside of S3. Authorizers are not asked.

    An account has all rights, unless its session has a policy. The caller checks which account it is.
    """
    decision = _ALLOW
    identity = access.identity
    if identity.user is not None:
        decision = await _user_policy().user_decision(access, identity.user, resource)
        if decision is _ABSTAIN and not access.rule:
            access.rule = f"no policy of user {identity.user.name} allows {access.permission.action}"
    if identity.limits and decision is not _DENY:
        decision = await _user_policy().within_limits(access, decision, resource)
    return decision


async def _with_user(access: Access, user: User, decision: Decision) -> Decision:
    """The decision for a user, if ``decision`` is the vote for its account."""
    access.rule = ""
    given = await _user_policy().user_decision(access, user)
    if given is _DENY:
        return given
    if given is _ALLOW:
        # The policies of a user can only give rights that its account has.
        if decision is not _ALLOW:
            access.rule = f"{access.rule}, but the account of user {user.name} does not have this right"
        return decision
    # The bucket policy and ACLs can also allow it to this user, or to everyone.
    outside = replace(access, identity=replace(access.identity, account=None), rule="")
    if await vote(outside) is _ALLOW:
        access.rule = outside.rule
        return _ALLOW
    access.rule = access.rule or f"no policy of user {user.name} allows {_action(access)}"
    return _ABSTAIN


@cache
def _user_policy() -> _UserPolicy:
    """The module takes 1 MB, and most servers have no users. An import statement would slow each request."""
    from bleepstore.auth.policies import user_policy

    return user_policy


async def is_allowed(access: Access) -> bool:
    """Whether the identity may do this. The default is no. Sets ``access.rule``."""
    return await decide(access) is _ALLOW


def refusal(access: Access) -> str:
    """Why :func:`decide` did not allow the access. The exchange keeps the access as its evidence."""
    rule = access.rule or f"neither a policy nor an ACL allows {_action(access)}"
    keep_evidence(access.exchange, RefusedAccess.of(access, rule))
    return rule


def _action(access: Access) -> str:
    """The IAM action that is missing. A request that names a version by its id needs a different action."""
    action = access.permission.action
    return action if access.version is None else OF_VERSIONS.get(action, action)


def implied_request(x: Exchange, operation: str) -> Exchange:
    """An exchange for questions to the authorizers about ``operation``, from the sender of ``x``.

    An undo implies copies, for example. The exchange has the address, time and signature of ``x``. Headers
    about objects are left out: they have no effect, so they must not meet a condition of a policy.
    """
    implied = copy(x)
    implied.operation = replace(x.operation, name=operation)
    implied.headers = {
        name: value
        for name, value in x.headers.items()
        if name in _OF_SIGNATURE or not name.startswith(("x-amz-", "if-"))
    }
    return implied
