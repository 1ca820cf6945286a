"""Reads the users, groups and managed policies of the account together.

Authority: https://docs.aws.amazon.com/IAM/latest/APIReference/API_GetAccountAuthorizationDetails.html
"""

from __future__ import annotations

from dataclasses import dataclass, field
from xml.etree.ElementTree import Element

from bleepstore.client import Client
from bleepstore.client.pages import in_turns

from bleepstore_console.users.user_list import Permission, User, read_permissions, read_user

_KINDS = {"Filter.member.1": "User", "Filter.member.2": "Group", "Filter.member.3": "LocalManagedPolicy"}


@dataclass(frozen=True)
class Group:
    name: str
    arn: str
    permissions: tuple[Permission, ...]
    is_configured: bool
    is_disabled: bool


@dataclass(frozen=True)
class ManagedPolicy:
    name: str
    arn: str
    is_configured: bool = False

    @classmethod
    def of(cls, element: Element) -> ManagedPolicy:
        name = element.findtext("{*}PolicyName", "")
        arn = element.findtext("{*}Arn", "")
        return cls(name, arn, element.findtext("{*}Configured") == "true")


@dataclass
class AccountDetails:
    """Each list is sorted by name."""

    users: list[User] = field(default_factory=list)
    groups: list[Group] = field(default_factory=list)
    policies: list[ManagedPolicy] = field(default_factory=list)
    """The managed policies, except the built-in ones."""

    def user(self, name: str | None) -> User | None:
        return next((user for user in self.users if user.name.lower() == (name or "").lower()), None)

    def group(self, name: str | None) -> Group | None:
        return next((group for group in self.groups if group.name.lower() == (name or "").lower()), None)

    def members(self) -> dict[str, list[str]]:
        """The names of the users in each group."""
        members: dict[str, list[str]] = {group.name: [] for group in self.groups}
        for user in self.users:
            for name in user.groups:
                members.setdefault(name, []).append(user.name)
        return members

    def holders(self) -> dict[str, list[str]]:
        """The holders of each managed policy in use, by ARN: ``user alice``, ``group editors``."""
        holders: dict[str, list[str]] = {}
        permissions = [(f"user {user.name}", user.permissions) for user in self.users]
        for holder, given in [
            *permissions,
            *((f"group {group.name}", group.permissions) for group in self.groups),
        ]:
            for permission in filter(lambda permission: permission.is_managed, given):
                holders.setdefault(permission.value, []).append(holder)
        for user in filter(lambda user: user.boundary_arn, self.users):
            holders.setdefault(user.boundary_arn, []).append(f"user {user.name} as its boundary")
        return holders


async def read_account(client: Client) -> AccountDetails:
    """Read all users, groups and managed policies. Raises ClientError."""
    account = AccountDetails()
    marker = dict[str, str]()
    while True:
        page = await client.iam("GetAccountAuthorizationDetails", **_KINDS, **marker)
        account.users += [read_user(each) async for each in in_turns(page.findall("{*}UserDetailList/*"))]
        account.groups += [_group(each) async for each in in_turns(page.findall("{*}GroupDetailList/*"))]
        account.policies += map(ManagedPolicy.of, page.iterfind("{*}Policies/*"))
        if page.findtext("{*}IsTruncated") != "true":
            break
        marker = {"Marker": page.findtext("{*}Marker", "")}
    for listed in (account.users, account.groups, account.policies):
        listed.sort(key=lambda each: each.name.lower())
    return account


def _group(detail: Element) -> Group:
    return Group(
        name=detail.findtext("{*}GroupName", ""),
        arn=detail.findtext("{*}Arn", ""),
        permissions=tuple(read_permissions(detail, "Group")),
        is_configured=detail.findtext("{*}Configured") == "true",
        is_disabled=detail.findtext("{*}Disabled") == "true",
    )
