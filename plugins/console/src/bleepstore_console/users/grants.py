"""Gives permissions to a user or a group, as the fields ``rights`` and ``bucket`` of a form name them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Literal

from bleepstore.client import Client, ClientError
from bleepstore.client.rights import call_to_grant, granted_rights

from bleepstore_console.users.named_permissions import NamedPermissions

OTHERS_APPLY = "Other policies may still allow the same."


async def add_permissions(
    client: Client, kind: Literal["User", "Group"], name: str, form: Mapping[str, str]
) -> str:
    """Grant the permissions that a form names, and return them in words.

    Raises ClientError, ValueError.

    ``rights`` can be the ARN of a policy. ``replaces`` names an inline policy that is then deleted.
    """
    permissions = form.get("rights", "")
    place = form.get("bucket", "").strip()
    if not permissions.startswith("arn:"):
        (action, parameters) = call_to_grant(permissions, place)
        text = str(NamedPermissions(permissions, place))
    elif place:
        raise ValueError("a policy names its buckets itself, so leave the bucket empty")
    else:
        action = "AttachUserPolicy"
        parameters = {"PolicyArn": permissions}
        text = f"the policy {permissions.rpartition('/')[2]}"
    await client.iam(action.replace("User", kind), **{f"{kind}Name": name}, **parameters)
    if (old := form.get("replaces")) and old != parameters.get("PolicyName"):
        try:
            await client.iam(f"Delete{kind}Policy", **{f"{kind}Name": name}, PolicyName=old)
        except ClientError as error:
            return f"{text}, but could not remove {removed_permissions(old)} ({error.code})"
    return text


def removed_permissions(value: str) -> str:
    """The words for the name of an inline policy, or the ARN of a managed one."""
    return (granted_rights(value) or "").replace(":", " in ", 1) or f"the policy {value.rpartition('/')[2]}"
