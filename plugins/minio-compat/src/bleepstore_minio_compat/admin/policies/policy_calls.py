"""``mc admin policy create``, ``info``, ``ls`` and ``rm``."""

from __future__ import annotations

import json
from typing import Any
from urllib.parse import unquote

from bleepstore.admin_calls import Json
from bleepstore.signed_apis import Iam
from bleepstore.turns import in_turns

from bleepstore_minio_compat.admin.admin_call import AdminCall, Request
from bleepstore_minio_compat.admin.minio_errors import MinioError, ignored, translated
from bleepstore_minio_compat.admin.policies.built_in import BUILT_IN
from bleepstore_minio_compat.admin.policies.named_policies import create, find_arn, no_such_policy
from bleepstore_minio_compat.dialect.translation import to_iam, to_minio

MAX_VERSIONS = 5
"""IAM's limit for one policy."""
_OF_EVERY_SERVER = "arn:aws:iam::aws:policy/"


async def add_policy(request: Request, iam: Iam) -> None:
    """Create a policy, or give it a new version. At the limit of versions, the oldest is deleted."""
    name = request.parameter("name")
    arn = await find_arn(request, iam, name)
    versions = await _versions(iam, arn)
    await iam.authorize("CreatePolicyVersion" if versions else "CreatePolicy", PolicyArn=arn, PolicyName=name)
    document = to_iam(await request.body())
    if not versions:
        await create(iam, name, document)
        return
    with ignored("AccessDenied"):  # a caller may write policies without reading them
        default = next(version["VersionId"] for version in versions if version["IsDefaultVersion"])
        if await _document(iam, arn, default) == document:
            return
    if len(versions) >= MAX_VERSIONS:
        await iam.call("DeletePolicyVersion", PolicyArn=arn, VersionId=_not_in_effect(versions)[-1])
    await iam.call("CreatePolicyVersion", PolicyArn=arn, PolicyDocument=document, SetAsDefault="true")


async def policy_info(request: Request, iam: Iam) -> Any:
    """The document. With ``v=2``, also the name and the dates."""
    name = request.parameter("name")
    info = await _info(iam, await find_arn(request, iam, name))
    if info is None and name in BUILT_IN:
        info = {"PolicyName": name, "Policy": json.loads(BUILT_IN[name])}
    # `mc admin user info` also names BleepStore's own policies, such as read-write.
    info = info or await _info(iam, _OF_EVERY_SERVER + name)
    if info is None:
        raise no_such_policy(name)
    return info if request.x.query.get("v") == "2" else info["Policy"]


async def list_policies(request: Request, iam: Iam) -> Json:
    """The documents by name."""
    documents = dict(BUILT_IN)
    async for policy in in_turns(await iam.items("ListPolicies", "Policies", Scope="Local")):
        with ignored("NoSuchEntity"):  # deleted since the listing
            document = await _document(iam, policy["Arn"], policy["DefaultVersionId"])
            documents[policy["PolicyName"]] = to_minio(document)
    return {name: json.loads(document) async for name, document in in_turns(documents.items())}


async def remove_policy(request: Request, iam: Iam) -> None:
    """Delete a policy with all its versions. As at MinIO, a missing policy is not an error."""
    name = request.parameter("name")
    arn = await find_arn(request, iam, name)
    await iam.authorize("DeletePolicy", PolicyArn=arn)
    if name in BUILT_IN:
        raise MinioError("XMinioAdminInvalidArgument", f"The built-in policy {name} cannot be removed.")
    for version in _not_in_effect(await _versions(iam, arn)):
        await iam.call("DeletePolicyVersion", PolicyArn=arn, VersionId=version)
    with ignored("NoSuchEntity"), translated(DeleteConflict="XMinioIAMPolicyInUse"):
        await iam.call("DeletePolicy", PolicyArn=arn)


async def _versions(iam: Iam, arn: str) -> list[Json]:
    """The versions, the newest first. The list is empty if the policy does not exist."""
    with ignored("NoSuchEntity"):
        return await iam.items("ListPolicyVersions", "Versions", PolicyArn=arn)
    return []


def _not_in_effect(versions: list[Json]) -> list[str]:
    return [version["VersionId"] for version in versions if not version["IsDefaultVersion"]]


async def _info(iam: Iam, arn: str) -> Json | None:
    with ignored("NoSuchEntity"):
        policy = (await iam.call("GetPolicy", PolicyArn=arn))["Policy"]
        document = to_minio(await _document(iam, arn, policy["DefaultVersionId"]))
        names = ("PolicyName", "CreateDate", "UpdateDate")
        return {name: policy[name] for name in names} | {"Policy": json.loads(document)}
    return None


async def _document(iam: Iam, arn: str, version: str) -> str:
    reply = await iam.call("GetPolicyVersion", PolicyArn=arn, VersionId=version)
    return unquote(reply["PolicyVersion"]["Document"])


CALLS = (
    AdminCall("AddCannedPolicy", "PUT", "add-canned-policy", add_policy),
    AdminCall("InfoCannedPolicy", "GET", "info-canned-policy", policy_info),
    AdminCall("ListCannedPolicies", "GET", "list-canned-policies", list_policies),
    AdminCall("RemoveCannedPolicy", "DELETE", "remove-canned-policy", remove_policy),
)
