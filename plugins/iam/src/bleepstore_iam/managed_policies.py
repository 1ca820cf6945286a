"""Managed policies: those of the account, and the built-in ones (``auth.users.built_in_policies``).

Authority: https://docs.aws.amazon.com/IAM/latest/UserGuide/access_policies_managed-vs-inline.html and
https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_iam-quotas.html
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from bleepstore.auth.iam_rules import MAX_MANAGED_POLICY, new_id
from bleepstore.auth.policies.user_policy import check_user_policy
from bleepstore.auth.users.attached_policies import BuiltInPolicy, built_in_policy
from bleepstore.auth.users.built_in_policies import MANAGED
from bleepstore.auth.users.iam_records import (
    Entity,
    GroupRecord,
    PolicyRecord,
    UserRecord,
    VersionRecord,
    all_of,
)
from bleepstore.http.dates import iso_time
from bleepstore.user_input.byte_order_marks import without_mark

from bleepstore_iam.call import Action, Call, Result
from bleepstore_iam.configured_users import is_listed
from bleepstore_iam.iam_errors import IamError
from bleepstore_iam.iam_tags import remove_tags, set_tags, tag_list, tag_page

ARN = re.compile(r"arn:[!-~]{1,2044}")
PATH = re.compile(r"(/[A-Za-z0-9.,+@=_-]+)*/")
MAX_DESCRIPTION = 1000
SCOPES = {"All": (True, True), "AWS": (True, False), "Local": (False, True)}
"""Whether a list has the built-in policies, and those of the account."""


@dataclass(slots=True)
class Usage:
    """The users and groups that have a policy."""

    attached: list[Entity] = field(default_factory=list)
    bounded: list[UserRecord] = field(default_factory=list)
    """Users with the policy as their permissions boundary."""


async def find_policy(call: Call, parameter: str = "PolicyArn", *, change: bool = False) -> PolicyRecord:
    """The policy whose ARN the call has. ``change``: :meth:`Call.commit` writes it.

    The ARN must match exactly, because the call was authorized for this ARN.
    Raises IamError ValidationError, NoSuchEntity, AccessDenied.
    """
    arn = call.parameter(parameter, ARN)
    policy = await policy_with_arn(call, arn)
    if policy is None:
        raise IamError("NoSuchEntity", f"Policy {arn} does not exist or is not attachable.")
    if change:
        if isinstance(policy, BuiltInPolicy):
            raise IamError("AccessDenied", f"Policy {arn} is the same on every server and cannot be changed.")
        call.keep(policy)
    return policy


async def policy_with_arn(call: Call, arn: str) -> PolicyRecord | None:
    policy = built_in_policy(arn) or await call.find(PolicyRecord, arn.rpartition("/")[2])
    return policy if policy is not None and policy.arn(call.account.number) == arn else None


def read_document(call: Call) -> str:
    """The checked policy document of a call. Raises IamError LimitExceeded, S3Error MalformedPolicy."""
    document = without_mark(call.parameters.get("PolicyDocument", ""))
    if sum(map(len, document.split())) > MAX_MANAGED_POLICY:
        raise IamError("LimitExceeded", f"Cannot exceed quota for PolicySize: {MAX_MANAGED_POLICY}")
    check_user_policy(document, call.x.services.dialect)
    return document


async def create_policy(call: Call) -> Result:
    description = call.parameters.get("Description", "")
    if len(description) > MAX_DESCRIPTION:
        raise IamError("ValidationError", f"Description may have at most {MAX_DESCRIPTION} characters.")
    version = VersionRecord(id="v1", created=call.x.now, document=read_document(call))
    policy = PolicyRecord(
        name=call.parameter("PolicyName"),
        id=new_id("ANPA"),
        created=call.x.now,
        path=call.parameter("Path", PATH) if "Path" in call.parameters else "/",
        description=description,
        versions=[version],
    )
    set_tags(call, policy.tags)
    await call.create(policy)
    return {"Policy": to_reply(call, policy, Usage())}


async def delete_policy(call: Call) -> None:
    policy = await find_policy(call, change=True)
    if len(policy.versions) > 1:
        text = "This policy has more than one version. Delete its other versions before you delete it."
        raise IamError("DeleteConflict", text)
    usage = await usage_of(call, policy)
    if usage.attached or usage.bounded:
        raise IamError("DeleteConflict", "Cannot delete a policy attached to entities.")
    call.delete(policy)


async def get_policy(call: Call) -> Result:
    policy = await find_policy(call)
    usage = await usage_of(call, policy)
    return {"Policy": {**to_reply(call, policy, usage), "Description": policy.description or None}}


async def list_policies(call: Call) -> Result:
    """ListPolicies, with tags. AWS omits the tags, and Cloud Custodian then asks another service for them."""
    prefix = call.parameters.get("PathPrefix", "/")
    used_as = call.parameters.get("PolicyUsageFilter")
    only_attached = call.parameters.get("OnlyAttached") == "true"
    usages = await all_usages(call)
    policies = dict[str, Any]()
    for policy in await policies_of(call, call.parameters.get("Scope", "All")):
        arn = policy.arn(call.account.number)
        usage = usages[policy.attachment(call.account.number)]
        if not policy.path.startswith(prefix):
            continue
        if only_attached and not (usage.attached or usage.bounded):
            continue
        if used_as == "PermissionsPolicy" and not usage.attached:
            continue
        if used_as == "PermissionsBoundary" and not usage.bounded:
            continue
        policies[arn] = to_reply(call, policy, usage)
    return call.page("Policies", policies)


async def policies_of(call: Call, scope: str) -> list[PolicyRecord]:
    """The policies of a scope. Raises IamError ValidationError."""
    if scope not in SCOPES:
        raise IamError("ValidationError", f"Scope must be one of {', '.join(SCOPES)}.")
    built_in, own = SCOPES[scope]
    policies: list[PolicyRecord] = []
    if built_in:
        policies += filter(None, map(built_in_policy, MANAGED))
    if own:
        policies += [policy async for policy in all_of(PolicyRecord, call.x.services.metadata)]
    return policies


async def tag_policy(call: Call) -> None:
    policy = await find_policy(call, change=True)
    set_tags(call, policy.tags)


async def untag_policy(call: Call) -> None:
    policy = await find_policy(call, change=True)
    remove_tags(call, policy.tags)


async def list_policy_tags(call: Call) -> Result:
    policy = await find_policy(call)
    return tag_page(call, policy.tags)


async def all_usages(call: Call) -> Mapping[str, Usage]:
    """The usage of each policy, by its item in ``attached``."""
    usages: dict[str, Usage] = defaultdict(Usage)
    metadata = call.x.services.metadata
    async for user in all_of(UserRecord, metadata):
        for item in user.attached:
            usages[item].attached.append(user)
        if user.boundary:
            usages[user.boundary].bounded.append(user)
    async for group in all_of(GroupRecord, metadata):
        for item in group.attached:
            usages[item].attached.append(group)
    return usages


async def usage_of(call: Call, policy: PolicyRecord) -> Usage:
    return (await all_usages(call))[policy.attachment(call.account.number)]


def to_reply(call: Call, policy: PolicyRecord, usage: Usage) -> dict[str, Any]:
    return {
        "PolicyName": policy.name,
        "PolicyId": policy.id,
        "Arn": policy.arn(call.account.number),
        "Path": policy.path,
        "DefaultVersionId": policy.default,
        "AttachmentCount": len(usage.attached),
        "PermissionsBoundaryUsageCount": len(usage.bounded),
        "IsAttachable": True,
        "CreateDate": iso_time(policy.created),
        "UpdateDate": iso_time(max(version.created for version in policy.versions)),
        "Tags": tag_list(policy.tags),
        "Configured": is_listed(policy.name, call.x.services.settings.policies) or None,
    }


ACTIONS: dict[str, Action] = {
    "CreatePolicy": create_policy,
    "DeletePolicy": delete_policy,
    "GetPolicy": get_policy,
    "ListPolicies": list_policies,
    "TagPolicy": tag_policy,
    "UntagPolicy": untag_policy,
    "ListPolicyTags": list_policy_tags,
}
