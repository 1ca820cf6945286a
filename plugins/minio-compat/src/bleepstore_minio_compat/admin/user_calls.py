"""``mc admin user``. The name of a user is also its first access key."""

from __future__ import annotations

from bleepstore.admin_calls import Json
from bleepstore.signed_apis import Iam
from bleepstore.turns import in_turns

from bleepstore_minio_compat.admin.admin_call import AdminCall, Request, member
from bleepstore_minio_compat.admin.entities import (
    ROOT_HOLDER,
    check_case,
    check_name,
    is_enabled,
    keys_of,
    policy_names,
    root_name,
    with_own_permissions,
)
from bleepstore_minio_compat.admin.minio_errors import MinioError, ignored, translated

NO_TIME = "0001-01-01T00:00:00Z"


async def add_user(request: Request, iam: Iam) -> None:
    """Create a user, or set its secret key. As in MinIO, this enables a disabled user."""
    name = request.parameter("accessKey")
    identity = request.x.identity
    check_name(name, "user", "XMinioAdminInvalidAccessKey")
    if identity.user is not None and identity.user.name == identity.access_key == name:
        iam = await with_own_permissions(request, iam)
    else:
        with ignored("EntityAlreadyExists"):
            await iam.call("CreateUser", UserName=name)
    await iam.authorize("AddAccessKey", UserName=name)
    if name.lower() == ROOT_HOLDER or name == root_name(request):
        raise MinioError("XMinioInvalidIAMCredentials", f"The name {name} belongs to the root user.")
    user = (await iam.call("GetUser", UserName=name))["User"]
    check_case(name, user["UserName"], "user")
    content = await request.decrypted()
    key = (await keys_of(iam, name)).get(name)
    pair = {"UserName": name, "AccessKeyId": name, "SecretAccessKey": member(content, "secretKey", str)}
    with translated(
        ValidationError="XMinioAdminInvalidSecretKey", EntityAlreadyExists="XMinioInvalidIAMCredentials"
    ):
        await iam.call("AddAccessKey" if key is None else "ChangeAccessKey", **pair)
    if (status := member(content, "status", str)) and is_enabled(status) != _is_enabled(user, key):
        await _set_status(iam, name, enabled=is_enabled(status))


async def list_users(request: Request, iam: Iam) -> Json:
    """All users of IAM, and the further accounts of the configuration."""
    users = {}
    async for user in in_turns(await iam.items("ListUsers", "Users")):
        if user["UserName"] != ROOT_HOLDER:
            with ignored("NoSuchEntity"):  # deleted since the listing
                users[user["UserName"]] = await _describe(iam, user)
    return users


async def user_info(request: Request, iam: Iam) -> Json:
    iam = await with_own_permissions(request, iam)
    with translated(NoSuchEntity="XMinioAdminNoSuchUser", ValidationError="XMinioAdminNoSuchUser"):
        return await _describe(
            iam, (await iam.call("GetUser", UserName=request.parameter("accessKey")))["User"]
        )


async def remove_user(request: Request, iam: Iam) -> None:
    """Remove a user with its service accounts, sessions, inline policies and group memberships."""
    with translated(NoSuchEntity="XMinioAdminNoSuchUser"):
        await iam.call("PurgeUser", UserName=await _other_user(request, iam, "PurgeUser"))


async def set_user_status(request: Request, iam: Iam) -> None:
    enabled = is_enabled(request.parameter("status"))
    name = await _other_user(request, iam, "EnableUser" if enabled else "DisableUser")
    with translated(NoSuchEntity="XMinioAdminNoSuchUser"):
        await _set_status(iam, name, enabled=enabled)


async def _other_user(request: Request, iam: Iam, action: str) -> str:
    """The user in the query. Raises MinioError for the caller and for the root user."""
    name = request.parameter("accessKey")
    caller = request.x.identity.user
    await iam.authorize(action, UserName=name)
    if name == root_name(request) or (caller is not None and caller.name.lower() == name.lower()):
        raise MinioError("XMinioAdminInvalidArgument", "This call cannot change the caller or the root user.")
    return name


async def _set_status(iam: Iam, name: str, *, enabled: bool) -> None:
    await iam.call("EnableUser" if enabled else "DisableUser", UserName=name)
    if enabled:
        key = None
        with ignored("AccessDenied"):
            key = (await keys_of(iam, name)).get(name)
        if key is not None and key["Status"] != "Active":  # IAM has disabled it
            await iam.call("UpdateAccessKey", UserName=name, AccessKeyId=name, Status="Active")


def _is_enabled(user: Json, key: Json | None) -> bool:
    return not user["Disabled"] and (key is None or key["Status"] == "Active")


async def _describe(iam: Iam, user: Json) -> Json:
    name = user["UserName"]
    groups = await iam.items("ListGroupsForUser", "Groups", UserName=name)
    description = {
        "policyName": await policy_names(iam, "User", name),
        "status": "enabled" if _is_enabled(user, (await keys_of(iam, name)).get(name)) else "disabled",
        "memberOf": [group["GroupName"] for group in groups],
        "updatedAt": user["CreateDate"] or NO_TIME,
    }
    return {field: value for field, value in description.items() if value}


CALLS = (
    AdminCall("AddUser", "PUT", "add-user", add_user),
    AdminCall("ListUsers", "GET", "list-users", list_users, encrypts_reply=True),
    AdminCall("GetUserInfo", "GET", "user-info", user_info),
    AdminCall("RemoveUser", "DELETE", "remove-user", remove_user),
    AdminCall("SetUserStatus", "PUT", "set-user-status", set_user_status),
)
