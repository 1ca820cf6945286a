"""Applies the quotas of the accounts in ``auth.users``."""

from __future__ import annotations

import json
from contextlib import suppress

from bleepstore.app.provisioning.unenforced_quotas import REMOVE_SETTING
from bleepstore.exchange import Services
from bleepstore.metadata import IamDocument, Refused
from bleepstore.metadata.commands import PutIamDocuments, SetQuota

QUOTAS = "configuration/quotas"
"""Name of the document with the applied quotas of users, among those of IAM: ``{ID: [OBJECTS, BYTES]}``."""


async def refused_quotas(services: Services) -> list[str]:
    """An error for each new quota of an account, if the store serves a cloud bucket."""
    if not services.objects._lists_cloud:
        return []
    document = await _applied_quotas(services)
    applied = {} if document is None else json.loads(document.body)
    errors = []
    for user in services.settings.auth.users:
        used = await services.metadata.usage(user.user_id)
        applied_objects, applied_bytes = applied.get(user.user_id, (None, None))
        if user.max_objects not in (None, applied_objects, used.max_objects):
            errors.append(f"auth.users: {user.access_key}: max_objects: {REMOVE_SETTING}")
        if user.quota not in (None, applied_bytes, used.max_bytes):
            errors.append(f"auth.users: {user.access_key}: quota: {REMOVE_SETTING}")
    return errors


async def _applied_quotas(services: Services) -> IamDocument | None:
    if services.metadata.iam_seq is None:  # other engines cannot remember the quotas
        return None
    return await services.metadata.iam_document(QUOTAS)


async def apply_quotas(services: Services) -> None:
    """Apply the quotas of users that have changed in the configuration since the last start.

    Users without a quota in the configuration, now and before, are skipped. So a store that uses no quotas
    keeps its feature level.
    """
    metadata = services.metadata
    document = await _applied_quotas(services)
    applied = {} if document is None else json.loads(document.body)
    wanted = {
        user.user_id: [user.max_objects, user.quota]
        for user in services.settings.auth.users
        if user.user_id in applied or (user.max_objects, user.quota) != (None, None)
    }
    for owner, (max_objects, max_bytes) in wanted.items():
        before = applied.get(owner)
        if before is None:
            used = await metadata.usage(owner)
            before = [used.max_objects, used.max_bytes]
        if before != [max_objects, max_bytes]:
            command = SetQuota(**services.stamp(), owner=owner, max_objects=max_objects, max_bytes=max_bytes)
            await metadata.apply(command)
    if metadata.iam_seq is not None and (now := {**applied, **wanted}) != applied:
        seq = 0 if document is None else document.seq
        body = json.dumps(now).encode()
        with suppress(Refused):  # another node has just recorded them
            await metadata.apply(
                PutIamDocuments(**services.stamp(), documents={QUOTAS: body}, unchanged={QUOTAS: seq})
            )
