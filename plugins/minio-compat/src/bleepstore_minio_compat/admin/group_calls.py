"""``mc admin group``."""

from __future__ import annotations

from bleepstore.admin_calls import Json
from bleepstore.signed_apis import Iam
from bleepstore.turns import in_turns

from bleepstore_minio_compat.admin.admin_call import AdminCall, Request, member
from bleepstore_minio_compat.admin.entities import check_case, check_name, is_enabled, policy_names
from bleepstore_minio_compat.admin.minio_errors import MinioError, ignored, translated

MAX_MEMBERS = 1000
"""Maximum number of users in one call."""


async def update_group_members(request: Request, iam: Iam) -> None:
    """Add users to a group, which is created if it is missing; remove users; or remove an empty group."""
    content = await request.content()
    group = member(content, "group", str)
    members = member(content, "members", list)
    if len(members) > MAX_MEMBERS or not all(isinstance(name, str) for name in members):
        raise MinioError(
            "XMinioAdminInvalidArgument", f"members must be a list of at most {MAX_MEMBERS} names."
        )
    check_name(group, "group", "XMinioAdminInvalidArgument")
    removes = member(content, "isRemove", bool)
    if removes and not members:
        with translated(NoSuchEntity="XMinioAdminNoSuchGroup", DeleteConflict="XMinioAdminGroupNotEmpty"):
            await iam.call("PurgeGroup", GroupName=group)
        return
    if not removes:
        with ignored("EntityAlreadyExists"):
            await iam.call("CreateGroup", GroupName=group)
    with ignored("AccessDenied"), translated(NoSuchEntity="XMinioAdminNoSuchGroup"):
        check_case(group, (await _group(iam, group))["GroupName"], "group")
    async for name in in_turns(members):
        with translated(NoSuchEntity="XMinioAdminNoSuchUser"):
            await iam.call(
                "RemoveUserFromGroup" if removes else "AddUserToGroup", GroupName=group, UserName=name
            )


async def list_groups(request: Request, iam: Iam) -> list[str]:
    return [group["GroupName"] for group in await iam.items("ListGroups", "Groups")]


async def group_info(request: Request, iam: Iam) -> Json:
    name = request.parameter("group")
    with translated(NoSuchEntity="XMinioAdminNoSuchGroup"):
        group = await _group(iam, name)
        return {
            "name": group["GroupName"],
            "status": "disabled" if group["Disabled"] else "enabled",
            "members": [user["UserName"] for user in await iam.items("GetGroup", "Users", GroupName=name)],
            "policy": await policy_names(iam, "Group", name),
            "updatedAt": group["CreateDate"],
        }


async def set_group_status(request: Request, iam: Iam) -> None:
    action = "EnableGroup" if is_enabled(request.parameter("status")) else "DisableGroup"
    with translated(NoSuchEntity="XMinioAdminNoSuchGroup"):
        await iam.call(action, GroupName=request.parameter("group"))


async def _group(iam: Iam, name: str) -> Json:
    group: Json = (await iam.call("GetGroup", GroupName=name, MaxItems="1"))["Group"]
    return group


CALLS = (
    AdminCall("UpdateGroupMembers", "PUT", "update-group-members", update_group_members),
    AdminCall("ListGroups", "GET", "groups", list_groups),
    AdminCall("GetGroupInfo", "GET", "group", group_info),
    AdminCall("SetGroupStatus", "PUT", "set-group-status", set_group_status),
)
