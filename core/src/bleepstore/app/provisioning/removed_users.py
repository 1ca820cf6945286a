"""Ends what a removed entry of ``users``, ``groups`` or ``policies`` has granted, and keeps its denies."""

from __future__ import annotations

import json
from collections.abc import AsyncIterator

from bleepstore.app.provisioning.policy_statements import is_allow, read_policy
from bleepstore.auth.users.iam_records import Entity, GroupRecord, Named, PolicyRecord, UserRecord, all_of
from bleepstore.auth.users.stored_users import APPLIED
from bleepstore.metadata import MetadataEngine

KINDS: dict[str, type[Named]] = {"user": UserRecord, "group": GroupRecord, "policy": PolicyRecord}
SETTINGS = {"user": "users", "group": "groups", "policy": "policies"}
_NO_EFFECT = {"Effect": "Deny", "NotAction": "*", "Resource": "*"}
"""A policy needs a statement. This one matches no request."""


async def applied_entries(metadata: MetadataEngine) -> AsyncIterator[str]:
    """The document names, such as ``user/app``, of all entries that were ever applied."""
    after = ""
    truncated = True
    while truncated:
        page = await metadata.iam_documents(APPLIED, after=after)
        truncated = page.truncated
        for document in page.entries:
            assert not isinstance(document, str)
            after = document.name
            if after.removeprefix(APPLIED).partition("/")[0] in KINDS:
                yield after.removeprefix(APPLIED)


async def current_name(metadata: MetadataEngine, kind: type[Named], id: str) -> str | None:
    """The name of a record that may have been renamed; ``None`` if it was deleted."""
    async for record in all_of(kind, metadata, naming=id):
        if record.id == id:
            return record.name
    return None


def grants_something(record: Named) -> bool:
    if isinstance(record, Entity):
        return not record.disabled
    assert isinstance(record, PolicyRecord)
    return any(map(is_allow, read_policy(record.text)[1]))


def without_allows(policy: PolicyRecord) -> str:
    root, statements = read_policy(policy.text)
    denies = [statement for statement in statements if not is_allow(statement)]
    return json.dumps({**root, "Statement": denies or [_NO_EFFECT]})
