"""``bleepstore user list``: users with their permissions and keys."""

from __future__ import annotations

import json
from argparse import ArgumentParser, Namespace
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any, NamedTuple
from urllib.parse import unquote
from xml.etree.ElementTree import Element

from bleepstore.auth.users.built_in_policies import MANAGED, MANAGED_ARN, RIGHTS, granted_rights, rights_in
from bleepstore.client.blocking import BlockingClient, Refusal, text
from bleepstore.terminal import format_time, print_json, print_result, table

from bleepstore_iam.commands.printed_keys import whole_seconds
from bleepstore_iam.configured_users import PATH


class _Grants(NamedTuple):
    """The policies and groups of a user."""

    attached: list[Element]
    inline: dict[str, str]
    """URL-encoded documents by name. A document is empty if it was not read."""
    groups: dict[str, bool]
    """Whether each group is disabled."""


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(server: BlockingClient, options: Namespace) -> None:
    users = _users(server)
    if options.json:
        print_json(users, indent=2)
        return
    rows: list[Sequence[str]] = [("NAME", "RIGHTS", "ACCESS KEYS")]
    for user in users:
        limits = user.get("key_limits", {})
        keys = [_key_text(key, status, limits.get(key, {})) for key, status in user["keys"].items()]
        rights = ", ".join(user["rights"]) or "-"
        if "boundary" in user:
            rights += f" (limited by {user['boundary'].rpartition('/')[2]})"
        name = f"{user['name']} (disabled)" if "disabled" in user else user["name"]
        rows.append((name, rights, ", ".join(keys) or "-"))
    print_result(*table(rows))


def _users(server: BlockingClient) -> list[dict[str, Any]]:
    try:
        users = _users_with_details(server)
    except Refusal as refusal:
        if refusal.code != "AccessDenied":
            raise
        users = _users_from_lists(server)
    names = [text(user, "{*}UserName") for user, _ in users]
    keys = server.iam_members_of_users("ListAccessKeys", "AccessKeyMetadata", names)
    return [_user(user, grants, keys[name]) for name, (user, grants) in zip(names, users, strict=True)]


def _user(user: Element, grants: _Grants, listed: Sequence[Element]) -> dict[str, Any]:
    keys = {text(key, "{*}AccessKeyId"): key for key in listed}
    optional = {
        "disabled": _is_disabled(user),
        "boundary": text(user, "{*}PermissionsBoundary/{*}PermissionsBoundaryArn"),
        "key_limits": {access_key: limits for access_key, key in keys.items() if (limits := _limits(key))},
    }
    return {
        "name": text(user, "{*}UserName"),
        "rights": list(_rights(user, grants)),
        "keys": {access_key: text(key, "{*}Status") for access_key, key in keys.items()},
        **{field: value for field, value in optional.items() if value},
    }


def _limits(key: Element) -> dict[str, Any]:
    """The expiry and the policy of a key, if it has them."""
    limits: dict[str, Any] = {}
    if expires := text(key, "{*}Expiration"):
        limits["expires"] = whole_seconds(expires)
        limits["expired"] = datetime.fromisoformat(expires) <= datetime.now(UTC)
    if policy := unquote(text(key, "{*}PolicyDocument")):
        if rights := rights_in(policy):
            limits["rights"] = rights
        limits["policy"] = json.loads(policy)
    return limits


def _key_text(access_key: str, status: str, limits: dict[str, Any]) -> str:
    remarks = [] if status == "Active" else ["disabled"]
    if "expires" in limits:
        remarks.append(f"{'expired' if limits['expired'] else 'expires'} {format_time(limits['expires'])}")
    if "policy" in limits:
        remarks.append(f"limited to {', '.join(limits.get('rights', ['its policy']))}")
    return f"{access_key} ({'; '.join(remarks)})" if remarks else access_key


def _users_with_details(server: BlockingClient) -> list[tuple[Element, _Grants]]:
    """All users, with one call for a page of them. Raises Refusal."""
    users: list[Element] = []
    groups: dict[str, Element] = {}
    parameters = {"Filter.member.1": "User", "Filter.member.2": "Group"}
    while True:
        page = server.iam("GetAccountAuthorizationDetails", **parameters)
        users += page.iterfind("{*}UserDetailList/*")
        groups |= {text(group, "{*}GroupName"): group for group in page.iterfind("{*}GroupDetailList/*")}
        if text(page, "{*}IsTruncated") != "true":
            return [(user, _grants_in(user, groups)) for user in users]
        parameters["Marker"] = text(page, "{*}Marker")


def _grants_in(user: Element, groups: Mapping[str, Element]) -> _Grants:
    inline = user.iterfind("{*}UserPolicyList/*")
    names = (member.text or "" for member in user.iterfind("{*}GroupList/*"))
    return _Grants(
        attached=user.findall("{*}AttachedManagedPolicies/*"),
        inline={text(policy, "{*}PolicyName"): text(policy, "{*}PolicyDocument") for policy in inline},
        groups={name: name in groups and _is_disabled(groups[name]) for name in names},
    )


def _users_from_lists(server: BlockingClient) -> list[tuple[Element, _Grants]]:
    """All users, with three calls for each. This suits callers that may only list users and parts."""
    users = {text(user, "{*}UserName"): user for user in server.iam_members("ListUsers", "Users")}
    names = [name for name, user in users.items() if text(user, "{*}Path") != PATH]
    attached = server.iam_members_of_users("ListAttachedUserPolicies", "AttachedPolicies", names)
    inline = server.iam_members_of_users("ListUserPolicies", "PolicyNames", names)
    groups = server.iam_members_of_users("ListGroupsForUser", "Groups", names)

    def grants(name: str) -> _Grants:
        policies = (member.text or "" for member in inline.get(name, ()))
        return _Grants(
            attached=attached.get(name, []),
            inline={policy: _needed_document(server, name, policy) for policy in policies},
            groups={text(group, "{*}GroupName"): _is_disabled(group) for group in groups.get(name, ())},
        )

    return [(user, grants(name)) for name, user in users.items()]


def _needed_document(server: BlockingClient, user: str, policy_name: str) -> str:
    if _lacks_end_of_folder(policy_name):
        with suppress(Refusal):
            return text(
                server.iam("GetUserPolicy", UserName=user, PolicyName=policy_name), "{*}PolicyDocument"
            )
    return ""


def _is_disabled(entity: Element) -> bool:
    return bool(text(entity, "{*}Disabled"))


def _rights(user: Element, grants: _Grants) -> Iterator[str]:
    """The names of a user's policies and groups. Policies from ``--rights`` look as they were given."""
    if text(user, "{*}Path") == PATH:
        yield "account from the configuration"
        return
    for arn, name in sorted(
        (text(item, "{*}PolicyArn"), text(item, "{*}PolicyName")) for item in grants.attached
    ):
        # A custom policy can have the name of a built-in policy. The ARN shows the difference.
        is_ambiguous = MANAGED_ARN + name in MANAGED and arn not in MANAGED
        yield arn if is_ambiguous else name
    for name, document in sorted(grants.inline.items()):
        yield _inline_rights(name, document)
    for name in sorted(grants.groups, key=str.lower):
        yield f"group {name}{' (disabled)' if grants.groups[name] else ''}"


def _inline_rights(policy_name: str, document: str) -> str:
    rights = granted_rights(policy_name)
    if rights is not None:
        return rights
    if document and _lacks_end_of_folder(policy_name):
        given = rights_in(unquote(document))
        if given:
            return ",".join(given)
    return policy_name.replace("@", ":")


def _lacks_end_of_folder(policy_name: str) -> bool:
    """Whether a policy from ``--rights`` has its whole folder only in its document."""
    return (
        policy_name.partition("@")[0] in RIGHTS and "," in policy_name and granted_rights(policy_name) is None
    )
