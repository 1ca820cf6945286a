"""Users and their tags."""

from __future__ import annotations

from typing import Any

from bleepstore.auth.iam_rules import new_id
from bleepstore.auth.users.iam_records import (
    GroupRecord,
    UserRecord,
    all_of,
    attached_arn,
    key_document,
    use_document,
)
from bleepstore.auth.users.stored_users import StoredUsers
from bleepstore.http.dates import iso_time

from bleepstore_iam.call import Action, Call, Result
from bleepstore_iam.configured_users import configured_users
from bleepstore_iam.iam_errors import IamError
from bleepstore_iam.iam_tags import remove_tags, set_tags, tag_list, tag_page
from bleepstore_iam.managed_policies import find_policy


async def create_user(call: Call) -> Result:
    user = UserRecord(name=call.parameter("UserName"), id=new_id("AIDA"), created=call.x.now, path=call.path)
    set_tags(call, user.tags)
    if "PermissionsBoundary" in call.parameters:
        user.boundary = await _boundary(call)
    await call.create(user)
    return {"User": to_reply(call, user)}


async def get_user(call: Call) -> Result:
    return {"User": to_reply(call, await call.named_user())}


async def list_users(call: Call) -> Result:
    """ListUsers, with the accounts of the configuration."""
    prefix = call.parameters.get("PathPrefix", "/")
    users: dict[str, Any] = {
        user.name.lower(): to_reply(call, user)
        for user in configured_users(call.x.services)
        if user.path.startswith(prefix)
    }
    limit = len(users) + call.limit
    async for user in all_of(UserRecord, call.x.services.metadata, call.marker):
        if user.path.startswith(prefix):
            users[user.name.lower()] = to_reply(call, user)
        if len(users) > limit:
            break
    return call.page("Users", users)


async def update_user(call: Call) -> None:
    """UpdateUser: set a new name or path. Both change the user's ARN."""
    user = await call.change(UserRecord)
    await call.rename(user)
    for key in user.keys:
        call.put_body(key_document(key.id), user.name.encode())  # also ends the key's sessions


async def delete_user(call: Call) -> None:
    user = await call.change(UserRecord)
    if user.keys or user.policies or user.attached or await groups_of(call, user):
        text = "Cannot delete entity, must remove its access keys, policies and group memberships first."
        raise IamError("DeleteConflict", text)
    call.delete(user)


async def purge_user(call: Call) -> None:
    """PurgeUser: delete a user with its access keys, inline policies and group memberships."""
    user = await call.change(UserRecord)
    for key in user.keys:
        call.put_body(key_document(key.id), None)
        call.put_body(use_document(key.id), None)
    call.delete(user)


async def disable_user(call: Call) -> None:
    """DisableUser: its keys keep their own status, and their sessions end permanently."""
    user = await call.change(UserRecord)
    user.disabled = True
    for key in user.keys:
        call.put_body(key_document(key.id), user.name.encode())  # each write ends the key's sessions


async def enable_user(call: Call) -> None:
    user = await call.change(UserRecord)
    user.disabled = False


async def put_user_permissions_boundary(call: Call) -> None:
    user = await call.change(UserRecord)
    user.boundary = await _boundary(call)


async def delete_user_permissions_boundary(call: Call) -> None:
    user = await call.change(UserRecord)
    user.boundary = ""


async def _boundary(call: Call) -> str:
    policy = await find_policy(call, "PermissionsBoundary")
    return policy.attachment(call.account.number)


async def tag_user(call: Call) -> None:
    user = await call.change(UserRecord)
    set_tags(call, user.tags)


async def untag_user(call: Call) -> None:
    user = await call.change(UserRecord)
    remove_tags(call, user.tags)


async def list_user_tags(call: Call) -> Result:
    user = await call.get(UserRecord)
    return tag_page(call, user.tags)


async def groups_of(call: Call, user: UserRecord) -> list[GroupRecord]:
    if not user.groups:
        return []
    users = call.x.services.users
    assert isinstance(users, StoredUsers)
    return await users.groups(set(user.groups))


def to_reply(call: Call, user: UserRecord) -> dict[str, Any]:
    boundary = user.boundary and {
        "PermissionsBoundaryType": "Policy",
        "PermissionsBoundaryArn": attached_arn(user.boundary),
    }
    return {
        "Path": user.path,
        "UserName": user.name,
        "UserId": user.id,
        "Arn": user.arn(call.account.number),
        "CreateDate": iso_time(user.created) if user.created else None,
        "PermissionsBoundary": boundary or None,
        "Tags": tag_list(user.tags) or None,
        "Disabled": user.disabled or None,
    }


ACTIONS: dict[str, Action] = {
    "CreateUser": create_user,
    "GetUser": get_user,
    "ListUsers": list_users,
    "UpdateUser": update_user,
    "DeleteUser": delete_user,
    "PurgeUser": purge_user,
    "DisableUser": disable_user,
    "EnableUser": enable_user,
    "PutUserPermissionsBoundary": put_user_permissions_boundary,
    "DeleteUserPermissionsBoundary": delete_user_permissions_boundary,
    "TagUser": tag_user,
    "UntagUser": untag_user,
    "ListUserTags": list_user_tags,
}
