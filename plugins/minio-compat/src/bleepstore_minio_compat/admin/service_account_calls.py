"""``mc admin user svcacct`` and ``mc admin accesskey``: the further access keys of a user."""

from __future__ import annotations

from urllib.parse import parse_qs, unquote

from bleepstore.admin_calls import Json
from bleepstore.signed_apis import Iam
from bleepstore.turns import in_turns

from bleepstore_minio_compat.admin.admin_call import AdminCall, Request, member
from bleepstore_minio_compat.admin.entities import (
    ROOT_HOLDER,
    holder_of,
    is_enabled,
    keys_of,
    parent_of,
    with_own_permissions,
)
from bleepstore_minio_compat.admin.minio_errors import (
    MinioError,
    ignored,
    no_such_service_account,
    translated,
)
from bleepstore_minio_compat.admin.policies.key_policies import shown_policy, stored_policy

ADMINISTRATOR = "arn:aws:iam::aws:policy/AdministratorAccess"
NEVER = "1970-01-01T00:00:00Z"
NO_EXPIRY = (NEVER, "0001-01-01T00:00:00Z")
"""The times that clients send for a key without an expiry."""
_TEXTS = {"secretKey": "SecretAccessKey", "name": "Name", "description": "Description"}
"""The parameters of IAM by the members of a body."""


# --- changes ----------------------------------------------------------------------------------------


async def add_service_account(request: Request, iam: Iam) -> Json:
    """Add a key. Adding a chosen key pair again sets its other values, so that scripts can run again."""
    iam = await with_own_permissions(request, iam)
    await _authorize_for_any_user(iam)
    content = await request.decrypted()
    holder = holder_of(request, member(content, "targetUser", str))
    access_key = member(content, "accessKey", str)
    parameters = {name: value for name, value in _parameters(content).items() if value}
    parameters |= {"UserName": holder, **({"AccessKeyId": access_key} if access_key else {})}
    await iam.authorize("AddAccessKey", **parameters)
    if access_key.lower() == holder.lower():
        raise _taken(access_key)
    if holder == ROOT_HOLDER:
        await _create_root_holder(iam)
    key = None
    with ignored("EntityAlreadyExists"), translated(NoSuchEntity="XMinioAdminNoSuchUser"):
        key = (await iam.call("AddAccessKey", **parameters))["AccessKey"]
    if key is None:
        key = await _add_again(iam, parameters)
    elif not is_enabled(member(content, "status", str) or "on"):
        await iam.call("UpdateAccessKey", UserName=holder, AccessKeyId=key["AccessKeyId"], Status="Inactive")
    secret = key.get("SecretAccessKey") or parameters["SecretAccessKey"]
    return {"credentials": {"accessKey": key["AccessKeyId"], "secretKey": secret, "expiration": _expiry(key)}}


async def update_service_account(request: Request, iam: Iam) -> None:
    """Set the values that the body has. As in MinIO, a user needs a permission even for its own keys."""
    key = await _find(request, iam)
    named = {"UserName": key["UserName"], "AccessKeyId": key["AccessKeyId"]}
    await iam.authorize("UpdateAccessKey", **named)
    body = await request.decrypted()
    content = {name.removeprefix("new"): value for name, value in body.items() if name.startswith("new")}
    if parameters := _parameters(content, _policy_of(key)):
        await iam.call("ChangeAccessKey", **named, **parameters)
    if status := member(content, "status", str):
        await iam.call("UpdateAccessKey", **named, Status="Active" if is_enabled(status) else "Inactive")


async def delete_service_account(request: Request, iam: Iam) -> None:
    iam = await with_own_permissions(request, iam)
    key = await _find(request, iam)
    await iam.call("DeleteAccessKey", UserName=key["UserName"], AccessKeyId=key["AccessKeyId"])


async def _authorize_for_any_user(iam: Iam) -> None:
    """Check that the caller may add keys at all, before the encrypted body with the user is read."""
    with ignored("AccessDenied"):
        await iam.authorize("AddAccessKey", UserName=ROOT_HOLDER)
        return
    await iam.authorize("AddAccessKey")


async def _create_root_holder(iam: Iam) -> None:
    """Create the user that holds the service accounts of the root user.

    An existing user gets no policy: a caller with fewer permissions could have created it and have its keys.
    """
    is_new = False
    with ignored("AccessDenied", "EntityAlreadyExists"):
        await iam.call("CreateUser", UserName=ROOT_HOLDER)
        is_new = True
    if is_new:
        await iam.call("AttachUserPolicy", UserName=ROOT_HOLDER, PolicyArn=ADMINISTRATOR)


async def _add_again(iam: Iam, parameters: dict[str, str]) -> Json:
    """Update a key that is added again.

    Raises MinioError unless the same user has the key, with the same secret key.
    """
    if "SecretAccessKey" in parameters:
        with ignored("AccessDenied", "NoSuchEntity"):
            if not (await iam.call("ChangeAccessKey", **parameters))["SecretChanged"]:
                return (await keys_of(iam, parameters["UserName"]))[parameters["AccessKeyId"]]
    raise _taken(parameters["AccessKeyId"])


def _taken(access_key: str) -> MinioError:
    text = f"The access key {access_key} is already taken by another user or with a different secret key."
    return MinioError("XMinioIAMServiceAccountNotAllowed", text)


def _parameters(content: Json, current_policy: str = "") -> dict[str, str]:
    """The parameters of IAM for a body. An empty one removes the expiry or the policy. Raises S3Error."""
    parameters = {name: text for field, name in _TEXTS.items() if (text := member(content, field, str))}
    if expiry := member(content, "expiration", str):
        parameters["Expiration"] = "" if expiry in NO_EXPIRY else expiry
    if content.get("policy") is not None:
        parameters["PolicyDocument"] = stored_policy(member(content, "policy", dict), current_policy)
    return parameters


def _policy_of(key: Json) -> str:
    return unquote(key["PolicyDocument"] or "")


# --- reads ------------------------------------------------------------------------------------------


async def service_account_info(request: Request, iam: Iam) -> Json:
    key = await _find(request, await with_own_permissions(request, iam))
    info = {
        **_describe(request, key),
        "policy": shown_policy(_policy_of(key)),
        "userType": "Service Account",
        "userProvider": "builtin",
    }
    if not key["Expiration"]:
        del info["expiration"]
    return info


async def list_service_accounts(request: Request, iam: Iam) -> Json:
    """List the service accounts of a user. A user that does not exist has none, as in MinIO."""
    holder = holder_of(request, request.x.query.get("user", ""))
    return {"accounts": await _accounts(request, await with_own_permissions(request, iam), holder)}


async def list_access_keys(request: Request, iam: Iam) -> Json:
    """The service accounts of the named users, of all users, or of the caller. Sessions are not stored."""
    query, iam = request.x.query, await with_own_permissions(request, iam)
    names = parse_qs(request.x.raw_query).get("users", [""])
    if query.get("all") == "true":
        names = [ROOT_HOLDER, *await _all_users(iam)]
    kind = query.get("listType", "all")
    users = {}
    async for holder in in_turns(dict.fromkeys(holder_of(request, name) for name in names)):
        accounts = await _accounts(request, iam, holder)
        is_listed = accounts is not None or holder == ROOT_HOLDER
        if is_listed and kind != "sts-only" and (accounts or kind != "svcacc-only"):
            shown = None if kind == "users-only" else accounts
            users[parent_of(request, holder)] = {"serviceAccounts": shown, "stsKeys": None}
    return users


async def _all_users(iam: Iam) -> list[str]:
    """The names of all users.

    ``mc`` asks for all users first. Only after this exact message does it ask for the caller's keys.
    """
    with ignored("AccessDenied"):
        return [user["UserName"] for user in await iam.items("ListUsers", "Users")]
    error = MinioError("AccessDenied", "Access Denied.")
    error.add_note("the caller may not call iam:ListUsers")
    raise error


async def _accounts(request: Request, iam: Iam, holder: str) -> list[Json] | None:
    """The service accounts of a user; ``None`` if the user does not exist."""
    with ignored("NoSuchEntity"):
        keys = (await keys_of(iam, holder)).values()
        return [_describe(request, key) for key in keys if key["AccessKeyId"] != key["UserName"]]
    return None


async def _find(request: Request, iam: Iam) -> Json:
    """The element of ListAccessKeys for the service account in the query. Raises S3Error."""
    access_key = request.parameter("accessKey")
    key = None
    with ignored("AccessDenied", "NoSuchEntity"):
        key = (await keys_of(iam, holder_of(request, ""))).get(access_key)
    if key is None:
        with ignored("NoSuchEntity", "ValidationError"):
            owner = (await iam.call("GetAccessKeyLastUsed", AccessKeyId=access_key))["UserName"]
            key = (await keys_of(iam, owner)).get(access_key)
    if key is None or key["UserName"] == access_key:
        raise no_such_service_account(access_key)
    return key


def _describe(request: Request, key: Json) -> Json:
    labels = {"name": key["Name"], "description": key["Description"]}
    return {
        "parentUser": parent_of(request, key["UserName"]),
        "accountStatus": "on" if key["Status"] == "Active" else "off",
        "impliedPolicy": not key["PolicyDocument"],
        "accessKey": key["AccessKeyId"],
        "expiration": _expiry(key),
        **{field: text for field, text in labels.items() if text},
    }


def _expiry(key: Json) -> str:
    return str(key["Expiration"] or NEVER).replace(".000Z", "Z")


CALLS = (
    AdminCall("AddServiceAccount", "PUT", "add-service-account", add_service_account, encrypts_reply=True),
    AdminCall("UpdateServiceAccount", "POST", "update-service-account", update_service_account, status=204),
    AdminCall("DeleteServiceAccount", "DELETE", "delete-service-account", delete_service_account, status=204),
    AdminCall("InfoServiceAccount", "GET", "info-service-account", service_account_info, encrypts_reply=True),
    AdminCall("InfoAccessKey", "GET", "info-access-key", service_account_info, encrypts_reply=True),
    AdminCall(
        "ListServiceAccounts", "GET", "list-service-accounts", list_service_accounts, encrypts_reply=True
    ),
    AdminCall("ListAccessKeysBulk", "GET", "list-access-keys-bulk", list_access_keys, encrypts_reply=True),
)
