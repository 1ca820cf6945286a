"""Denies of S3 that also protect the snapshots of a bucket.

A policy that allows everything except permanent deletions must not allow the removal of a snapshot, which
deletes objects permanently. An allow that names the service ``bleepstore`` shows that its author means it.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import replace

from bleepstore.access import AclRight, Decision, Permission, Scope
from bleepstore.auth.policies.actions import OWN_SERVICE
from bleepstore.auth.policies.policy_language import Policy, Statement
from bleepstore.auth.policies.required_actions import required_actions
from bleepstore.auth.policies.user_policy import required_policies
from bleepstore.exchange import Access, Exchange

_DELETE_BUCKET = Permission(action="s3:DeleteBucket", right=AclRight.OWNER, on=Scope.BUCKET)
_DELETE_VERSION = Permission(action="s3:DeleteObjectVersion", right=AclRight.OWNER, on=Scope.BUCKET)


async def decide_removal(
    access: Access, x: Exchange, vote: Callable[[Access], Awaitable[Decision]]
) -> Decision:
    """ALLOW or DENY for a removal that the policies of a user, a key or a session allow. Sets the rule.

    The user, its boundary, the key and the session are judged separately, so that a key or a session cannot
    lift a deny of its user by naming the action. Denies of the bucket count as denies of the user.
    ``x``: the implied request for a deletion. ``vote`` asks the authorizers.
    """
    assert access.bucket is not None
    dialect = x.services.dialect
    name = None if dialect is None else dialect.caller_name(access)
    policies = list(required_policies(access.identity, dialect, name))
    general = [policy for policy in policies if _allows_without_naming(policy, access)]
    for deletion in (
        replace(access, permission=_DELETE_BUCKET, exchange=x),
        replace(access, permission=_DELETE_VERSION, exchange=x, key="*", key_prefix="", facts=None),
    ):
        needed, related = await required_actions(deletion, access.bucket)
        if any(policy.decide(deletion, (), [*needed, *related]) is Decision.DENY for policy in general) or (
            policies[-1] in general and await vote(deletion) is Decision.DENY
        ):
            access.rule = (
                f"{deletion.rule}, so the removal needs an allow of {access.permission.action} by name"
            )
            return Decision.DENY
    return Decision.ALLOW


def _allows_without_naming(policy: Policy, access: Access) -> bool:
    """Whether only statements with ``*`` or ``NotAction`` allow the access."""
    question = replace(access)
    actions = [access.permission.action]
    naming = Policy(tuple(statement for statement in policy.statements if _names(statement, actions[0])))
    return (
        policy.decide(question, actions) is Decision.ALLOW
        and naming.decide(question, actions) is not Decision.ALLOW
    )


def _names(statement: Statement, action: str) -> bool:
    """Whether a statement names the action with the prefix ``bleepstore:``.

    A dialect has already rewritten ``admin:*`` to ``bleepstore:*``.
    """
    return not statement.actions.negated and any(
        pattern.text.startswith(OWN_SERVICE) and pattern.matches(action.lower())
        for pattern in statement.actions.patterns
    )
