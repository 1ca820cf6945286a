"""Versions of managed policies. One is in effect, and the others are kept so that it can be restored."""

from __future__ import annotations

import re
from typing import Any
from urllib.parse import quote

from bleepstore.auth.iam_rules import MAX_VERSIONS
from bleepstore.auth.users.iam_records import PolicyRecord, VersionRecord
from bleepstore.http.dates import iso_time

from bleepstore_iam.call import Action, Call, Result
from bleepstore_iam.iam_errors import IamError
from bleepstore_iam.managed_policies import find_policy, read_document

ID = re.compile(r"v[1-9][0-9]{0,8}")


async def create_policy_version(call: Call) -> Result:
    policy = await find_policy(call, change=True)
    document = read_document(call)  # first, so that a client deletes no version for an invalid document
    if len(policy.versions) >= MAX_VERSIONS:
        text = (
            f"A managed policy can have up to {MAX_VERSIONS} versions. Before you create a new version, you "
            "must delete an existing version."
        )
        raise IamError("LimitExceeded", text)
    policy.last += 1
    version = VersionRecord(id=f"v{policy.last}", created=call.x.now, document=document)
    policy.versions.append(version)
    if call.parameters.get("SetAsDefault") == "true":
        policy.default = version.id
    return {"PolicyVersion": to_reply(policy, version)}


async def get_policy_version(call: Call) -> Result:
    """GetPolicyVersion: with the document."""
    policy = await find_policy(call)
    return {"PolicyVersion": with_document(policy, _version(call, policy))}


async def list_policy_versions(call: Call) -> Result:
    """ListPolicyVersions: from the newest to the oldest."""
    policy = await find_policy(call)
    versions = enumerate(reversed(policy.versions))
    return call.page("Versions", {str(number): to_reply(policy, version) for number, version in versions})


async def set_default_policy_version(call: Call) -> None:
    """SetDefaultPolicyVersion: put another version into effect."""
    policy = await find_policy(call, change=True)
    policy.default = _version(call, policy).id


async def delete_policy_version(call: Call) -> None:
    policy = await find_policy(call, change=True)
    version = _version(call, policy)
    if version.id == policy.default:
        raise IamError("DeleteConflict", "Cannot delete the default version of a policy.")
    policy.versions.remove(version)


def _version(call: Call, policy: PolicyRecord) -> VersionRecord:
    """The version that a call names. Raises IamError ValidationError, NoSuchEntity."""
    version_id = call.parameter("VersionId", ID)
    for version in policy.versions:
        if version.id == version_id:
            return version
    arn = policy.arn(call.account.number)
    raise IamError("NoSuchEntity", f"Policy {arn} version {version_id} does not exist or is not attachable.")


def to_reply(policy: PolicyRecord, version: VersionRecord) -> dict[str, Any]:
    return {
        "VersionId": version.id,
        "IsDefaultVersion": version.id == policy.default,
        "CreateDate": iso_time(version.created),
    }


def with_document(policy: PolicyRecord, version: VersionRecord) -> dict[str, Any]:
    return {"Document": quote(version.document, safe=""), **to_reply(policy, version)}


ACTIONS: dict[str, Action] = {
    "CreatePolicyVersion": create_policy_version,
    "GetPolicyVersion": get_policy_version,
    "ListPolicyVersions": list_policy_versions,
    "SetDefaultPolicyVersion": set_default_policy_version,
    "DeletePolicyVersion": delete_policy_version,
}
