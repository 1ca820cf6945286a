"""Decides whether a caller has a permission. A deny wins, then any allow, and the default is to refuse."""

# An `Access` is the question: may this identity do this action on this resource? The answer is ALLOW, DENY
# or ABSTAIN (nothing allows it). Only ALLOW lets a request pass. `decide` has three main steps, and a DENY in
# any of them is final:
#
# 1. The *authorizers* vote: one for owners and ACLs, one for the bucket policy, and those of plugins.
# 2. *Accounts* own buckets, and a *user* belongs to an account. A user needs an allow from both step 1 and
#    its own policies, unless an authorizer allows the access to this user directly, or to everyone.
# 3. The *limits* are the policy of the access key, and the policies of the session (temporary credentials).
#    Each limit must also allow the access. Limits never add a permission.
#
# `access.rule` gets the reason for the decision. It is a text for people, so no decision may depend on it.
#
# Authority: https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_evaluation-logic.html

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
_SIGNATURE_HEADERS = ("x-amz-content-sha256", "x-amz-date", "x-amz-security-token")


class RefusedAccess(NamedTuple):
    """A refused access, which the exchange (the request) keeps so that the refusal can be explained."""

    # Unlike `Access`, it does not refer to the exchange, which would form a reference cycle.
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
        return cls(
            permission=access.permission,
            rule=rule,
            facts=access.facts,
            bucket=access.bucket,
            object=access.object,
            upload=access.upload,
            key=access.key,
            version=access.version,
            key_prefix=access.key_prefix,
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
    result = _ABSTAIN
    for authorizer in access.exchange.services.authorizers:
        earlier_rule = access.rule
        decision = await authorizer.authorize(access)
        if decision is _ALLOW:
            result = _ALLOW  # a later authorizer can still deny
        elif decision is not _ABSTAIN:
            # A wrong return value of a plugin, such as `False`, also denies.
            gave_no_reason = access.rule is earlier_rule
            if gave_no_reason:
                access.rule = f"the authorizer {type(authorizer).__name__} denies {_action(access)}"
            return _DENY
    return result


async def decide(access: Access) -> Decision:
    """Return ALLOW, DENY for an explicit deny, or ABSTAIN if nothing allows it. Sets ``access.rule``."""
    decision = await vote(access)
    identity = access.identity
    # For an account itself or an anonymous client, the vote is final unless there are limits.
    if identity.user is None and not identity.limits:
        return decision

    if identity.user is not None and decision is not _DENY:
        decision = await _decide_for_user(access, identity.user, decision)

    # Limits come after every step that can allow. Otherwise a bucket policy or an ACL could get around them.
    if identity.limits and decision is not _DENY:
        decision = await _user_policy().within_limits(access, decision)

    # Removing a snapshot deletes objects permanently, so denies of S3's permanent deletions can also stop it.
    if decision is _ALLOW and access.permission.action == SNAPSHOT_REMOVAL:
        from bleepstore.auth.policies.snapshot_removal import decide_removal  # late, to save memory

        return await decide_removal(access, implied_request(access.exchange, "DeleteBucket"), vote)
    return decision


async def decide_by_policies(access: Access, resource: str) -> Decision:
    """Decide about the ARN of a resource outside of S3. Authorizers are not asked.

    An identity without a user and without limits gets ALLOW, so the calling code must check the account.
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


async def _decide_for_user(access: Access, user: User, account_decision: Decision) -> Decision:
    """Combine the policies of a user with the vote for its account, which is ALLOW or ABSTAIN."""
    access.rule = ""
    user_decision = await _user_policy().user_decision(access, user)
    if user_decision is _DENY:
        return _DENY
    if user_decision is _ALLOW:
        # The policies of a user can only give permissions that its account has.
        if account_decision is not _ALLOW:
            access.rule = f"{access.rule}, but the account of user {user.name} does not have this permission"
        return account_decision

    # The user's policies do not decide. The bucket policy or an ACL can still allow the access to this user,
    # or to everyone. This vote is without the account, or the user would inherit all of its permissions.
    user_alone = replace(access.identity, account=None)
    access_of_user = replace(access, identity=user_alone, rule="")
    if await vote(access_of_user) is _ALLOW:
        access.rule = access_of_user.rule
        return _ALLOW

    if not access.rule:
        access.rule = f"no policy of user {user.name} allows {_action(access)}"
    return _ABSTAIN


@cache
def _user_policy() -> _UserPolicy:
    # The module is imported late, because it takes 1 MB and most servers have no users. It is cached, because
    # an import statement would slow each request.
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
    if access.version is None:
        return action
    return OF_VERSIONS.get(action, action)


def implied_request(x: Exchange, operation: str) -> Exchange:
    """A copy of ``x`` for asking about an ``operation`` that it implies, such as CopyObject in a move."""
    implied = copy(x)
    implied.operation = replace(x.operation, name=operation)

    # The address, the time and the signature stay. Headers about objects are left out: they have no effect on
    # the implied operation, so they must not meet a condition of a policy.
    implied.headers = {
        name: value
        for name, value in x.headers.items()
        if name in _SIGNATURE_HEADERS or not name.startswith(("x-amz-", "if-"))
    }
    return implied
