"""Finds out whether objects can be restored after a deletion, and for how long."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple
from xml.etree.ElementTree import Element

from bleepstore.client import Client, ClientError
from bleepstore.terminal import counted

from bleepstore_console.allowance import gather
from bleepstore_console.folders.deletions import UNKNOWN, versioning
from bleepstore_console.permissions import permissions_reply
from bleepstore_console.sections.documents import LIFECYCLE, read_element
from bleepstore_console.visitor import Visitor

MAX_CHECKED = 20
"""Names whose permissions are checked. Each needs two requests."""
RESTORE = "s3:DeleteObjectVersion"


class Recovery(NamedTuple):
    bucket: str
    versioning: str
    may_restore: bool | None = None
    """``None`` if it is unknown."""

    @property
    def needs_warning(self) -> bool:
        return self.versioning != "Enabled" or self.may_restore is False

    @property
    def sentence(self) -> str:
        keeps = f"{self.bucket} keeps deleted objects"
        if self.versioning == UNKNOWN:
            return f"You can undo this only if {keeps}. You may not see that setting."
        if self.versioning == "Suspended":
            return f"This cannot be undone: versioning is suspended in {self.bucket}."
        if self.versioning != "Enabled":
            return f"This cannot be undone: {self.bucket} does not keep deleted objects."
        if self.may_restore is None:
            return f"{keeps}. To restore them, you need the permission {RESTORE}."
        if not self.may_restore:
            return f"{keeps}, but you may not restore them."
        return f"You can undo this: {keeps}."


async def recovery_of(client: Client, bucket: str, names: Sequence[str]) -> Recovery:
    """Whether the visitor could restore these keys and folders, of which there is at least one."""
    state = await versioning(client, bucket, names[0])
    if state != "Enabled":
        return Recovery(bucket, state)
    answers = await gather(*(_may_restore(client, bucket, name) for name in names[:MAX_CHECKED]))
    if False in answers:
        return Recovery(bucket, state, may_restore=False)
    is_certain = all(answers) and len(names) <= MAX_CHECKED
    return Recovery(bucket, state, may_restore=True if is_certain else None)


async def _may_restore(client: Client, bucket: str, name: str) -> bool | None:
    """A restore finds the delete marker in the list of versions, and then deletes it."""
    try:
        await client.list_versions(bucket, prefix=name, limit=1)
    except ClientError as error:
        return False if error.status == 403 else None
    try:
        reply = await permissions_reply(client, bucket, name)
    except ClientError:
        return None
    return RESTORE in reply["actions"]


async def expiry_note(visitor: Visitor, bucket: str, names: Sequence[str]) -> str:
    """A sentence about the expiry of older versions of these keys and folders. Empty if none expire."""
    periods = []
    try:
        lifecycle = await read_element(visitor.client, bucket, LIFECYCLE)
        if visitor.server.is_bleepstore:
            setting = await visitor.client.admin("GET", "buckets", bucket, "keep-deleted")
            if setting["days"] is not None:
                periods.append(setting["days"])
    except ClientError:
        return "It is unknown how long older versions are kept."

    rules = [] if lifecycle is None else lifecycle.findall("Rule[Status='Enabled']")
    for rule in rules:
        expiration = rule.find("NoncurrentVersionExpiration")
        if expiration is not None and _may_apply(rule, names):
            periods.append(int(expiration.findtext("NoncurrentDays") or 0))
    if not periods:
        return ""
    days = min(periods)
    when = f"after {counted(days, 'day')}" if days else "at any time"
    return f"Deleted and replaced objects can expire {when}."


def _may_apply(rule: Element, names: Sequence[str]) -> bool:
    """Only prefixes are compared, because a filter by tag or size could match any object."""
    prefix = rule.findtext(".//Prefix", "")
    return any(name.startswith(prefix) or prefix.startswith(name) for name in names)
