"""The changes of users, keys, groups and policies that a visitor may make."""

from __future__ import annotations

from dataclasses import dataclass

from bleepstore.client import ClientError

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.users.user_list import listed_keys
from bleepstore_console.visitor import Visitor


@dataclass(frozen=True)
class IamPermissions:
    """The visitor's IAM permissions. ``may("CreateUser")`` decides whether a page offers a change."""

    actions: frozenset[str] | None
    """``None``: the server does not tell, so all changes are offered."""

    def __call__(self, *actions: str) -> bool:
        """Whether at least one of the actions is allowed."""
        return self.actions is None or any(f"iam:{action}" in self.actions for action in actions)


async def iam_permissions(visitor: Visitor, arn: str = "") -> IamPermissions:
    """The visitor's permissions for the user, group or policy with this ARN, or else for any of them."""
    try:
        reply = await visitor.client.admin("GET", "iam-rights", resource=arn or None)
    except ClientError:
        return IamPermissions(frozenset() if await has_limited_key(visitor) else None)
    return IamPermissions(frozenset(reply["actions"]))


async def has_limited_key(visitor: Visitor) -> bool:
    """Whether the visitor's key has an expiry or a policy. Such a key cannot manage users or keys.

    False if the visitor may not list the key.
    """
    with suppress_error(403, 404):
        keys = await listed_keys(visitor.client, None)
        return any(key.id == visitor.session.access_key and (key.expires or key.policy) for key in keys)
    return False
