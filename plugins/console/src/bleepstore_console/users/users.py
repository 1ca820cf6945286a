"""Forms that create and delete users, and change their permissions."""

from __future__ import annotations

from collections.abc import Sequence

from bleepstore.client import Client, ClientError
from bleepstore.client.rights import call_to_grant
from starlette.responses import Response

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.users.account_details import read_account
from bleepstore_console.users.grants import OTHERS_APPLY, add_permissions, removed_permissions
from bleepstore_console.users.named_permissions import NamedPermissions
from bleepstore_console.users.user_keys import create_key, key_options, show_next
from bleepstore_console.users.user_list import listed_keys
from bleepstore_console.users.users_page import back_to, refuse, show
from bleepstore_console.visitor import Visitor, screen

REMOVALS = {
    "DetachUserPolicy": "PolicyArn",
    "DeleteUserPolicy": "PolicyName",
    "RemoveUserFromGroup": "GroupName",
}
"""Actions that take a permission away, each with the parameter that names it."""
OPPOSITES = {"AttachUserPolicy": "DetachUserPolicy", "PutUserPolicy": "DeleteUserPolicy"}


async def add(visitor: Visitor) -> Response:
    """Create a user with permissions and a key. If a step is refused, the user is deleted again."""
    form, client = await visitor.form(), visitor.client
    name = form.get("name", "").strip()
    place = form.get("bucket", "").strip()
    permissions = NamedPermissions(form["rights"], place) if form.get("rights") else None
    result = "The user was not created"
    try:
        if place and permissions is None:
            raise ValueError(f"select the permissions that the user has in {place}")
        grant = permissions and call_to_grant(*permissions)
        options = key_options(form)
        boundary = {"PermissionsBoundary": form["boundary"]} if form.get("boundary") else {}
        await client.iam("CreateUser", UserName=name, **boundary)
    except (ClientError, ValueError) as error:
        return await refuse(visitor, "user", form, result, error)
    removals = []
    try:
        if grant:
            await client.iam(grant[0], UserName=name, **grant[1])
            removal = OPPOSITES[grant[0]]
            removals.append((removal, grant[1][REMOVALS[removal]]))
        # The key is the last step, because a chosen secret raises the feature level permanently.
        created = await create_key(client, name, options)
    except ClientError as error:
        try:
            await _delete(client, name, removals)
        except ClientError as remains:
            result = f"The user {name} was created without a key, and could not be deleted ({remains.code})"
        return await refuse(visitor, "user", form, result, error)
    visitor.tell(f"Created the user {name}.")
    return await show_next(visitor, created, form, permissions, has_no_permissions=permissions is None)


async def grant(visitor: Visitor) -> Response:
    """Give a user more permissions, or take one away."""
    form = await visitor.form()
    name = form.get("user", "")
    if form.get("action") in REMOVALS:
        action = form["action"]
        value = form.get("value", "")
        await visitor.client.iam(action, UserName=name, **{REMOVALS[action]: value})
        if action == "RemoveUserFromGroup":
            visitor.tell(f"Removed {name} from {value}.")
        else:
            visitor.tell(f"Removed {removed_permissions(value)} from {name}. {OTHERS_APPLY}")
        return back_to(name)
    try:
        visitor.tell(f"Gave {name} {await add_permissions(visitor.client, 'User', name, form)}.")
    except (ClientError, ValueError) as error:
        return await refuse(visitor, "rights", form, "Nothing was changed", error)
    return back_to(name)


async def delete(visitor: Visitor) -> Response:
    """Delete a user whose name was typed."""
    form = await visitor.form()
    name = form.get("user", "")
    if form.get("typed", "").strip() != name:
        error = ValueError("type the name of the user to confirm")
        return await refuse(visitor, "", form, f"{name} was not deleted", error)
    user = (await read_account(visitor.client)).user(name)
    if user is not None:
        await _delete(
            visitor.client, name, [(permission.action, permission.value) for permission in user.permissions]
        )
        visitor.tell(f"Deleted the user {name}.")
    return back_to("")


async def _delete(client: Client, name: str, removals: Sequence[tuple[str, str]]) -> None:
    """Delete a user after its keys, policies and groups, as IAM requires.

    ``removals`` has the actions that remove the policies and groups, with their values.
    """
    keys = []
    with suppress_error(403):  # a user without keys can still be deleted
        keys = await listed_keys(client, name)
    for key in keys:
        await client.iam("DeleteAccessKey", UserName=name, AccessKeyId=key.id)
    for action, value in removals:
        await client.iam(action, UserName=name, **{REMOVALS[action]: value})
    await client.iam("DeleteUser", UserName=name)


routes = [
    screen("/users", show),
    screen("/users", add, methods=["POST"]),
    screen("/users/rights", grant, methods=["POST"]),
    screen("/users/delete", delete, methods=["POST"]),
]
