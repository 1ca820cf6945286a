"""Lists and counts all users, groups and policies of the account."""

from __future__ import annotations

from collections.abc import AsyncIterator, Collection, Mapping
from typing import Any
from urllib.parse import quote

from bleepstore.auth import iam_rules
from bleepstore.auth.users.attached_policies import BuiltInPolicy
from bleepstore.auth.users.iam_records import Entity, GroupRecord, PolicyRecord, UserRecord, all_of
from bleepstore.turns import in_turns

from bleepstore_iam import access_keys, attachments, groups, managed_policies, policy_versions, users
from bleepstore_iam.call import Action, Call, Result
from bleepstore_iam.configured_users import configured_users
from bleepstore_iam.iam_errors import IamError

LISTS = {
    "User": "UserDetailList",
    "Group": "GroupDetailList",
    "Role": "RoleDetailList",
    "LocalManagedPolicy": "Policies",
    "AWSManagedPolicy": "Policies",
}
"""Valid values of the parameter ``Filter``, with the lists of the reply."""


class Entries(dict[str, int]):
    """A map in the format of replies: an ``entry`` for each key."""

    def items(self) -> Any:
        return [("entry", {"key": key, "value": value}) for key, value in super().items()]


async def get_account_authorization_details(call: Call) -> Result:
    """GetAccountAuthorizationDetails. Built-in policies are included only if they are attached."""
    kinds = call.listed("Filter") or list(LISTS)
    if unknown := set(kinds) - LISTS.keys():
        raise IamError(
            "ValidationError", f"Filter must be one of {', '.join(LISTS)}, not {min(unknown)[:64]}."
        )
    details = {name: (kind, shown) async for kind, name, shown in _details(call, kinds)}
    page = call.page("Details", details)
    lists: dict[str, list[Any]] = {element: [] for element in LISTS.values()}
    for kind, shown in page.pop("Details"):
        lists[LISTS[kind]].append(shown)
    return {**lists, **page}


async def _details(call: Call, kinds: Collection[str]) -> AsyncIterator[tuple[str, str, dict[str, Any]]]:
    """The kind, a unique name and the form in replies of the entities that can be on the requested page.

    By these names, the policies come first, then the groups, and then the users.
    """
    by_id = {group.id: group async for group in all_of(GroupRecord, call.x.services.metadata)}
    async for group in in_turns(by_id.values() if "Group" in kinds else ()):
        name = group.document(group.name)
        if name > call.marker:
            yield "Group", name, _group(call, group)
    async for user in in_turns(await _users_of_page(call) if "User" in kinds else ()):
        yield "User", user.document(user.name), _user(call, user, by_id)
    is_past_policies = call.marker > GroupRecord.document("")
    wants_policies = any(LISTS[kind] == "Policies" for kind in kinds)
    if is_past_policies or not wants_policies:
        return
    usages = await managed_policies.all_usages(call)
    for policy in await managed_policies.policies_of(call, "All"):
        usage = usages[policy.attachment(call.account.number)]
        is_built_in = isinstance(policy, BuiltInPolicy)
        is_used = usage.attached or usage.bounded
        kind = "AWSManagedPolicy" if is_built_in else "LocalManagedPolicy"
        if kind in kinds and (is_used or not is_built_in):
            yield kind, policy.arn(call.account.number), _policy(call, policy, usage)


async def _users_of_page(call: Call) -> list[UserRecord]:
    """The configured accounts, and the stored users after the marker: a page of them, and one more."""
    prefix = UserRecord.document("")
    stored = list[UserRecord]()
    after = call.marker.removeprefix(prefix) if call.marker.startswith(prefix) else ""
    async for user in all_of(UserRecord, call.x.services.metadata, after):
        stored.append(user)
        if len(stored) > call.limit:
            break
    return [*configured_users(call.x.services), *stored]


async def _users(call: Call) -> list[UserRecord]:
    return [
        *configured_users(call.x.services),
        *[user async for user in all_of(UserRecord, call.x.services.metadata)],
    ]


def _user(call: Call, user: UserRecord, by_id: Mapping[str, GroupRecord]) -> dict[str, Any]:
    return {
        **users.to_reply(call, user),
        "UserPolicyList": _inline(user),
        "GroupList": [by_id[unique].name for unique in user.groups if unique in by_id],
        "AttachedManagedPolicies": [attachments.to_reply(item) for item in user.attached],
    }


def _group(call: Call, group: GroupRecord) -> dict[str, Any]:
    return {
        **groups.to_reply(call, group),
        "GroupPolicyList": _inline(group),
        "AttachedManagedPolicies": [attachments.to_reply(item) for item in group.attached],
    }


def _inline(entity: Entity) -> list[dict[str, str]]:
    return [
        {"PolicyName": name, "PolicyDocument": quote(document, safe="")}
        for name, document in entity.policies.items()
    ]


def _policy(call: Call, policy: PolicyRecord, usage: managed_policies.Usage) -> dict[str, Any]:
    versions = [policy_versions.with_document(policy, version) for version in reversed(policy.versions)]
    return {**managed_policies.to_reply(call, policy, usage), "PolicyVersionList": versions}


async def get_account_summary(call: Call) -> Result:
    """GetAccountSummary. Resources that this server does not have count 0."""
    metadata = call.x.services.metadata
    policies = await managed_policies.policies_of(call, "Local")
    return {
        "SummaryMap": Entries(
            {
                "Users": len(await _users(call)),
                "Groups": len([group async for group in all_of(GroupRecord, metadata)]),
                "Policies": len(policies),
                "PolicyVersionsInUse": sum(len(policy.versions) for policy in policies),
                "AccessKeysPerUserQuota": access_keys.MAX_ACCESS_KEYS,
                "AccountAccessKeysPresent": 1,
                "AttachedPoliciesPerGroupQuota": iam_rules.MAX_ATTACHED,
                "AttachedPoliciesPerUserQuota": iam_rules.MAX_ATTACHED,
                "GroupPolicySizeQuota": iam_rules.MAX_INLINE_POLICIES,
                "PolicySizeQuota": iam_rules.MAX_MANAGED_POLICY,
                "UserPolicySizeQuota": iam_rules.MAX_INLINE_POLICIES,
                "VersionsPerPolicyQuota": iam_rules.MAX_VERSIONS,
                **dict.fromkeys(_NONE, 0),
            }
        )
    }


_NONE = (
    "AccountMFAEnabled",
    "AccountPasswordPresent",
    "AccountSigningCertificatesPresent",
    "InstanceProfiles",
    "MFADevices",
    "MFADevicesInUse",
    "Providers",
    "Roles",
    "ServerCertificates",
)

ACTIONS: dict[str, Action] = {
    "GetAccountAuthorizationDetails": get_account_authorization_details,
    "GetAccountSummary": get_account_summary,
}
