"""The page of groups, and its forms: a new group, members, permissions and deletion."""

from __future__ import annotations

from collections.abc import Mapping

from bleepstore.client import ClientError
from bleepstore.client.rights import RIGHTS
from starlette.responses import RedirectResponse, Response

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.notices import Undo
from bleepstore_console.rendering import address
from bleepstore_console.users.account_details import Group, read_account
from bleepstore_console.users.grants import OTHERS_APPLY, add_permissions, removed_permissions
from bleepstore_console.users.iam_permissions import has_limited_key, iam_permissions
from bleepstore_console.users.named_permissions import missing_buckets, missing_folders
from bleepstore_console.users.users_page import Refusal, back_to, refusal_of, refuse, sentence_of
from bleepstore_console.visitor import Visitor, screen

PAGE = "/users/groups"
REMOVALS = {"DetachGroupPolicy": "PolicyArn", "DeleteGroupPolicy": "PolicyName"}
"""Actions that take a permission away, each with the parameter that names it."""


async def show(visitor: Visitor, refusal: Refusal | None = None) -> Response:
    """All groups, with the panel of one."""
    refusal, account = refusal or Refusal(), await read_account(visitor.client)
    group = account.group(refusal.typed.get("group") or visitor.query.get("group"))
    named = [each for permission in (group.permissions if group else ()) for each in permission.named]
    may_any = await iam_permissions(visitor)
    may = may_any if group is None else await iam_permissions(visitor, group.arn)
    is_editable = group is not None and not group.is_configured
    offered = {
        "group": may_any("CreateGroup"),
        "rights": is_editable and may("AttachGroupPolicy", "PutGroupPolicy"),
        "panel": group is not None,
    }
    forms = {form for form, is_offered in offered.items() if is_offered}
    return await visitor.page(
        "users/groups.html",
        refusal.status,
        account=account,
        members=account.members(),
        group=group,
        permission_names=RIGHTS,
        may=may,
        forms=forms,
        is_limited=await has_limited_key(visitor),
        is_editable=is_editable,
        refusal=refusal if refusal.form in forms else refusal._replace(form=""),
        missing_buckets=await missing_buckets(visitor.client, named),
        missing_folders=await missing_folders(visitor.client, named),
    )


async def add(visitor: Visitor) -> Response:
    form = await visitor.form()
    name = form.get("name", "").strip()
    try:
        await visitor.client.iam("CreateGroup", GroupName=name)
    except ClientError as error:
        return await show(visitor, refusal_of("group", form, "The group was not created", error))
    visitor.tell(f"Created the group {name}.")
    return _back_to(name)


async def change_member(visitor: Visitor) -> Response:
    """Add a user to a group or remove one. The panel of a user sends ``from=user``."""
    form = await visitor.form()
    user = form.get("user", "")
    name = form.get("group", "")
    is_added = form.get("action") != "remove"
    try:
        await _check_editable(visitor, name)
        action = "AddUserToGroup" if is_added else "RemoveUserFromGroup"
        await visitor.client.iam(action, UserName=user, GroupName=name)
    except (ClientError, ValueError) as error:
        if form.get("from") == "user":
            return await refuse(visitor, "groups", form, "Nothing was changed", error)
        return await show(visitor, refusal_of("panel", form, "Nothing was changed", error))
    undo = Undo(f"{PAGE}/members", {**form, "action": "remove" if is_added else "add"})
    visitor.tell(f"Added {user} to {name}." if is_added else f"Removed {user} from {name}.", undo)
    return back_to(user) if form.get("from") == "user" else _back_to(name)


async def change_permissions(visitor: Visitor) -> Response:
    """Give a group more permissions, or take one away."""
    form = await visitor.form()
    name = form.get("group", "")
    action = form.get("action", "")
    value = form.get("value", "")
    try:
        await _check_editable(visitor, name)
        if action in REMOVALS:
            await visitor.client.iam(action, GroupName=name, **{REMOVALS[action]: value})
            visitor.tell(f"Removed {removed_permissions(value)} from {name}. {OTHERS_APPLY}")
        else:
            visitor.tell(f"Gave {name} {await add_permissions(visitor.client, 'Group', name, form)}.")
    except (ClientError, ValueError) as error:
        place = "panel" if action in REMOVALS else "rights"
        return await show(visitor, refusal_of(place, form, "Nothing was changed", error))
    return _back_to(name)


async def delete(visitor: Visitor) -> Response:
    """Delete a group whose name was typed. IAM deletes only groups without users and policies."""
    form, client = await visitor.form(), visitor.client
    name, account = form.get("group", ""), await read_account(client)
    group = account.group(name)
    try:
        if form.get("typed", "").strip() != name:
            raise ValueError("type the name of the group to confirm")
        await _check_editable(visitor, name)
        if group is not None:
            await _delete(visitor, group, account.members())
    except (ClientError, ValueError) as error:
        return await show(visitor, refusal_of("panel", form, f"{name} was not deleted", error))
    visitor.tell(f"Deleted the group {name}.")
    return _back_to("")


async def _delete(visitor: Visitor, group: Group, members: Mapping[str, list[str]]) -> None:
    client = visitor.client
    # This fails for a group with content. It shows that the visitor may delete it, before any is removed.
    with suppress_error("DeleteConflict"):
        await client.iam("DeleteGroup", GroupName=group.name)
        return
    try:
        for user in members[group.name]:
            await client.iam("RemoveUserFromGroup", UserName=user, GroupName=group.name)
        for permission in group.permissions:
            await client.iam(
                permission.action, GroupName=group.name, **{REMOVALS[permission.action]: permission.value}
            )
        await client.iam("DeleteGroup", GroupName=group.name)
    except ClientError as error:
        raise ValueError(f"{sentence_of(error)} Its remaining members and permissions are below") from error


async def _check_editable(visitor: Visitor, name: str) -> None:
    """Refuse to change a group of the server's configuration. Raises ValueError."""
    group = (await read_account(visitor.client)).group(name)
    if group is not None and group.is_configured:
        raise ValueError(
            f"the group {group.name} is in the configuration of the server, and is changed there"
        )


def _back_to(group: str) -> Response:
    return RedirectResponse(address(PAGE, group=group), 303)


routes = [
    screen(PAGE, show),
    screen(PAGE, add, methods=["POST"]),
    screen(f"{PAGE}/members", change_member, methods=["POST"]),
    screen(f"{PAGE}/rights", change_permissions, methods=["POST"]),
    screen(f"{PAGE}/delete", delete, methods=["POST"]),
]
