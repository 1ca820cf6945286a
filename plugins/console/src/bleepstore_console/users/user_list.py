"""Reads users, their permissions and their keys by AWS's IAM API."""

from __future__ import annotations

import base64
import csv
import io
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import cached_property
from typing import NamedTuple
from urllib.parse import unquote
from xml.etree.ElementTree import Element

from bleepstore.client import Client
from bleepstore.client.rights import RIGHTS, granted_rights

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.users.named_permissions import NamedPermissions, permissions_of_policy

CONFIGURED = "/configuration/"
"""Path of the users that are accounts in the configuration. IAM cannot change them."""
BUILT_IN = "arn:aws:iam::aws:policy/"
MAX_KEYS = 100
"""Access keys that a user can have."""
REPORTED_KEYS = 2
"""The credential report has columns for this many keys of a user."""


@dataclass(frozen=True)
class Permission:
    """A policy of a user or a group, or a group of a user."""

    text: str
    action: str
    """The IAM action that takes it away."""
    value: str
    named: tuple[NamedPermissions, ...] = ()

    @property
    def is_managed(self) -> bool:
        """Whether ``value`` is the ARN of a managed policy."""
        return self.action.startswith("Detach")

    @property
    def is_inline(self) -> bool:
        """Whether ``value`` is the name of an inline policy."""
        return self.action.startswith("Delete")


@dataclass(frozen=True)
class Key:
    id: str
    is_active: bool
    created: datetime | None
    expires: datetime | None
    policy: str
    """The document that narrows the permissions of the user; empty if there is none."""
    used: datetime | None = None
    """The day of the last use; ``None``: never, or unknown."""
    is_configured: bool = False
    is_use_known: bool = False

    @property
    def is_expired(self) -> bool:
        return self.expires is not None and self.expires <= datetime.now(UTC)

    @cached_property
    def named(self) -> tuple[NamedPermissions, ...]:
        return permissions_of_policy(self.policy)


class KeyUse(NamedTuple):
    """The use of all keys of a user."""

    active: int = 0
    used: datetime | None = None
    is_complete: bool = False
    """Whether all keys were counted."""


@dataclass(frozen=True)
class User:
    name: str
    arn: str
    created: datetime | None
    is_configured: bool = False
    is_disabled: bool = False
    permissions: tuple[Permission, ...] = ()
    boundary_arn: str = ""
    """The ARN of the policy that limits the permissions."""
    active_keys: int = 0
    used: datetime | None = None
    """The day on which one of the keys was used last."""
    is_use_complete: bool = False

    @property
    def boundary(self) -> str:
        return self.boundary_arn.rpartition("/")[2]

    @property
    def groups(self) -> list[str]:
        return [
            permission.value for permission in self.permissions if permission.action == "RemoveUserFromGroup"
        ]


def read_user(detail: Element) -> User:
    """A user in the reply to GetAccountAuthorizationDetails."""
    return User(
        name=_text(detail, "UserName"),
        arn=_text(detail, "Arn"),
        created=_time(_text(detail, "CreateDate")),
        is_configured=_text(detail, "Path") == CONFIGURED,
        is_disabled=_text(detail, "Disabled") == "true",
        permissions=tuple(read_permissions(detail, "User")),
        boundary_arn=_text(detail, "PermissionsBoundary/{*}PermissionsBoundaryArn"),
    )


async def with_use_of_keys(client: Client, users: Iterable[User]) -> list[User]:
    """The users with ``active_keys`` and ``used``. Raises ClientError."""
    keys = await _use_of_keys(client)
    uses = ((user, keys.get(user.name, KeyUse())) for user in users)
    return [
        replace(user, active_keys=use.active, used=use.used, is_use_complete=use.is_complete)
        for user, use in uses
    ]


async def listed_keys(client: Client, user: str | None) -> list[Key]:
    """The keys of a user, or with ``None`` of the visitor, oldest first. Raises ClientError."""
    named = {"UserName": user} if user else {}
    keys = [
        read_key(member)
        async for member in client.iam_members("ListAccessKeys", "AccessKeyMetadata", **named)
    ]
    return sorted(keys, key=lambda key: key.created.timestamp() if key.created else 0)


async def keys_of(client: Client, user: str | None) -> tuple[Key, ...]:
    """The keys of :func:`listed_keys` with their last use, if the visitor may read it."""
    return tuple([await _with_use(client, key) for key in await listed_keys(client, user)])


def read_key(element: Element) -> Key:
    """A key in a reply of IAM."""
    return Key(
        id=_text(element, "AccessKeyId"),
        is_active=_text(element, "Status") == "Active",
        created=_time(_text(element, "CreateDate")),
        expires=_time(_text(element, "Expiration")),
        policy=unquote(_text(element, "PolicyDocument")),
        is_configured=_text(element, "Configured") == "true",
    )


async def _with_use(client: Client, key: Key) -> Key:
    with suppress_error(403, 404):
        last = await client.iam("GetAccessKeyLastUsed", AccessKeyId=key.id)
        return replace(key, used=_time(_text(last, "AccessKeyLastUsed/{*}LastUsedDate")), is_use_known=True)
    return key


def read_permissions(detail: Element, kind: str) -> Iterator[Permission]:
    """Yield the policies and groups of a holder, whose ``kind`` is ``User`` or ``Group``."""
    for policy in detail.iterfind("{*}AttachedManagedPolicies/{*}member"):
        name = _text(policy, "PolicyName")
        arn = _text(policy, "PolicyArn")
        text = name if arn.startswith(BUILT_IN) else _custom_policy(name)
        yield Permission(text, f"Detach{kind}Policy", arn)
    for policy in detail.iterfind(f"{{*}}{kind}PolicyList/{{*}}member"):
        name = _text(policy, "PolicyName")
        named = permissions_of_policy(unquote(_text(policy, "PolicyDocument")))
        text = ", ".join(map(str, named)) or _custom_policy(name)
        yield Permission(text, f"Delete{kind}Policy", name, named)
    for group in detail.iterfind("{*}GroupList/{*}member"):
        name = group.text or ""
        yield Permission(f"group {name}", "RemoveUserFromGroup", name)


def _custom_policy(name: str) -> str:
    """The text for a policy with its own statements. One that is named ``read-only`` can allow anything."""
    looks_built_in = name in RIGHTS or granted_rights(name) is not None
    return f"custom policy {name}" if looks_built_in else name


async def _use_of_keys(client: Client) -> dict[str, KeyUse]:
    """Each user's number of active keys, and the day of their last use."""
    await client.iam("GenerateCredentialReport")
    report = base64.b64decode(_text(await client.iam("GetCredentialReport"), "Content")).decode()
    uses = {}
    for row in csv.DictReader(io.StringIO(report)):
        numbers = range(1, REPORTED_KEYS + 1)
        days = [_time(row[f"access_key_{number}_last_used_date"]) for number in numbers]
        active = sum(row[f"access_key_{number}_active"] == "true" for number in numbers)
        use = KeyUse(active, max(filter(None, days), default=None), is_complete=True)
        may_have_more_keys = _time(row[f"access_key_{REPORTED_KEYS}_last_rotated"]) is not None
        uses[row["user"]] = await _with_further_keys(client, row["user"], use) if may_have_more_keys else use
    return uses


async def _with_further_keys(client: Client, user: str, reported: KeyUse) -> KeyUse:
    with suppress_error(403, 404):
        keys = await listed_keys(client, user)
        if len(keys) <= REPORTED_KEYS:
            return reported
        keys = [await _with_use(client, key) for key in keys]
        days = [reported.used, *(key.used for key in keys)]
        return KeyUse(
            active=sum(key.is_active for key in keys),
            used=max(filter(None, days), default=None),
            is_complete=all(key.is_use_known for key in keys),
        )
    return reported._replace(is_complete=False)


def _text(element: Element, path: str) -> str:
    return element.findtext(f"{{*}}{path}") or ""


def _time(text: str) -> datetime | None:
    try:
        time = datetime.fromisoformat(text)
    except ValueError:  # "N/A"
        return None
    return time if time.tzinfo else time.replace(tzinfo=UTC)
