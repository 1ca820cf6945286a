"""Whether the policies of a caller can allow an action, before the details of a request are known.

The answer is for user interfaces, which leave out actions that always fail. It authorizes nothing.
"""

from __future__ import annotations

from collections.abc import Sequence

from bleepstore.access import Identity
from bleepstore.auth.policies.policy_language import Statement
from bleepstore.auth.policies.user_policy import required_policies
from bleepstore.dialects import Dialect


def is_possible(identity: Identity, action: str, resource: str | None, dialect: Dialect | None) -> bool:
    """Whether all policies allow the action if conditions are favorable. Bucket policies do not count.

    ``resource``: an ARN, or ``None`` for any resource of the action's service.
    """
    return all(
        _allows(policy.statements, action.lower(), resource)
        for policy in required_policies(identity, dialect)
    )


def _allows(statements: Sequence[Statement], action: str, resource: str | None) -> bool:
    of_service = f"arn:aws:{action.partition(':')[0]}:"
    is_allowed = False
    for statement in statements:
        if not statement.actions.has(action):
            continue
        resources = statement.resources
        if statement.allow:
            is_allowed |= (
                resources.touches_prefix(of_service) if resource is None else resources.has(resource)
            )
        elif not statement.conditions and (
            resources.has_prefix(of_service) if resource is None else resources.has(resource)
        ):
            return False
    return is_allowed
