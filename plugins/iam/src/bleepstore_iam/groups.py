"""Groups of users with common policies.

The document of a user has the ids of its groups. So a group can be changed without changing its users.
"""

from __future__ import annotations

from typing import Any

from bleepstore.auth.iam_rules import new_id
from bleepstore.auth.users.iam_records import GroupRecord, UserRecord, all_of
from bleepstore.http.dates import iso_time

from bleepstore_iam import users
from bleepstore_iam.call import Action, Call, Result
from bleepstore_iam.configured_users import is_listed
from bleepstore_iam.iam_errors import IamError


async def create_group(call: Call) -> Result:
    group = GroupRecord(
        name=call.parameter("GroupName"), id=new_id("AGPA"), created=call.x.now, path=call.path
    )
    await call.create(group)
    return {"Group": to_reply(call, group)}


async def get_group(call: Call) -> Result:
    """GetGroup: the group, and a page of its users."""
    group = await call.get(GroupRecord)
    members = await _members(call, group, call.marker, call.limit + 1)
    page = call.page("Users", {user.name.lower(): users.to_reply(call, user) for user in members})
    return {"Group": to_reply(call, group), **page}


async def list_groups(call: Call) -> Result:
    groups = dict[str, Any]()
    prefix = call.parameters.get("PathPrefix", "/")
    async for group in all_of(GroupRecord, call.x.services.metadata, call.marker):
        if group.path.startswith(prefix):
            groups[group.name.lower()] = to_reply(call, group)
        if len(groups) > call.limit:
            break
    return call.page("Groups", groups)


async def list_groups_for_user(call: Call) -> Result:
    groups = await users.groups_of(call, await call.get(UserRecord))
    return call.page("Groups", {group.name.lower(): to_reply(call, group) for group in groups})


async def update_group(call: Call) -> None:
    """UpdateGroup: set a new name or path."""
    await call.rename(await call.change(GroupRecord))


async def delete_group(call: Call) -> None:
    group = await call.change(GroupRecord)
    if group.policies or group.attached or await _members(call, group, "", 1):
        raise IamError("DeleteConflict", "Cannot delete entity, must remove its users and policies first.")
    call.delete(group)


async def purge_group(call: Call) -> None:
    """PurgeGroup: delete a group without users, even if it has policies."""
    group = await call.change(GroupRecord)
    if await _members(call, group, "", 1):
        raise IamError("DeleteConflict", f"The group {group.name} is not empty: remove its users first.")
    call.delete(group)


async def disable_group(call: Call) -> None:
    group = await call.change(GroupRecord)
    group.disabled = True


async def enable_group(call: Call) -> None:
    group = await call.change(GroupRecord)
    group.disabled = False


async def add_user_to_group(call: Call) -> None:
    group = await call.get(GroupRecord)
    user = await call.change(UserRecord)
    if group.id not in user.groups:
        user.groups.append(group.id)


async def remove_user_from_group(call: Call) -> None:
    group = await call.get(GroupRecord)
    user = await call.change(UserRecord)
    if group.id in user.groups:
        user.groups.remove(group.id)


async def _members(call: Call, group: GroupRecord, after: str, limit: int) -> list[UserRecord]:
    members: list[UserRecord] = []
    async for user in all_of(UserRecord, call.x.services.metadata, after, naming=group.id):
        if group.id in user.groups:
            members.append(user)
        if len(members) >= limit:
            break
    return members


def to_reply(call: Call, group: GroupRecord) -> dict[str, Any]:
    return {
        "Path": group.path,
        "GroupName": group.name,
        "GroupId": group.id,
        "Arn": group.arn(call.account.number),
        "CreateDate": iso_time(group.created),
        "Disabled": group.disabled or None,
        "Configured": is_listed(group.name, call.x.services.settings.groups) or None,
    }


ACTIONS: dict[str, Action] = {
    "CreateGroup": create_group,
    "GetGroup": get_group,
    "ListGroups": list_groups,
    "ListGroupsForUser": list_groups_for_user,
    "UpdateGroup": update_group,
    "DeleteGroup": delete_group,
    "PurgeGroup": purge_group,
    "DisableGroup": disable_group,
    "EnableGroup": enable_group,
    "AddUserToGroup": add_user_to_group,
    "RemoveUserFromGroup": remove_user_from_group,
}
