"""The quota of the bucket, and what it uses."""

from __future__ import annotations

from typing import Any

from bleepstore.client import Client
from bleepstore.terminal import counted, format_bytes
from starlette.datastructures import FormData

from bleepstore_console.sections.form_values import byte_size, exact_size, number
from bleepstore_console.sections.present_value import PresentValue, or_unknown
from bleepstore_console.sections.store_facts import StoreFacts

LARGEST = 2**62


async def read(client: Client, bucket: str) -> dict[str, Any]:
    """Usage and quota, as the admin API returns them."""
    found = await client.admin("GET", "buckets", bucket)
    return {**found, "size_field": exact_size(found["max_bytes"])}


async def stored(client: Client, bucket: str) -> str:
    usage = await client.admin("GET", "buckets", bucket)
    return f"{usage['max_bytes']} {usage['max_objects']}"


async def describe(client: Client, bucket: str, store: StoreFacts) -> PresentValue:
    if not store.is_bleepstore:
        return PresentValue("unknown", "Unknown", ["The S3 API does not report quotas."])
    usage = await read(client, bucket)
    if usage["objects"] is None:
        return await _describe_unenforced(client, usage)
    notes = [f"The bucket holds {format_bytes(usage['bytes'])} in {counted(usage['objects'], 'object')}."]
    warnings = ["The quota of the bucket is used up."] if _is_used_up(usage) else []
    if usage["max_bytes"] is not None:
        notes.append("Metadata and unfinished uploads also count.")
    account = await or_unknown(_account(client, usage["owner"]))
    if account is None:
        notes.append("The quota of its account is unknown.")
    elif _limits(account):
        notes.append(f"All buckets of its account share a quota of {_limits(account)}.")
        if _is_used_up(account):
            warnings.append("The quota of the account is used up.")
    if not _limits(usage):
        return PresentValue("off", "No bucket quota", notes, warnings)
    if store.serves_folder or store.is_gateway:
        notes.append("The quota limits only the writes through this server.")
    return PresentValue("on", _limits(usage), notes, warnings)


async def _describe_unenforced(client: Client, usage: dict[str, Any]) -> PresentValue:
    notes = ["The usage of a served cloud bucket is unknown, so it cannot have quotas."]
    warnings = []
    if _limits(usage):
        warnings.append(f"The quota of {_limits(usage)} is not enforced.")
    account = await or_unknown(_account(client, usage["owner"]))
    if account is not None and _limits(account):
        warnings.append(f"The account's quota of {_limits(account)} is not enforced.")
    return PresentValue("off", "Not enforced" if warnings else "Not available", notes, warnings)


async def _account(client: Client, owner: str) -> dict[str, Any] | None:
    accounts = (await client.admin("GET", "accounts"))["accounts"]
    return next((account for account in accounts if account["id"] == owner), None)


def _limits(usage: dict[str, Any]) -> str:
    limits = []
    if usage["max_bytes"] is not None:
        limits.append(format_bytes(usage["max_bytes"]))
    if usage["max_objects"] is not None:
        limits.append(counted(usage["max_objects"], "object"))
    return " and ".join(limits)


def _is_used_up(usage: dict[str, Any]) -> bool:
    if usage["objects"] is None:
        return False
    used = {"max_bytes": usage["bytes"] + usage["part_bytes"], "max_objects": usage["objects"]}
    return any(usage[limit] is not None and amount >= usage[limit] for limit, amount in used.items())


async def change(client: Client, bucket: str, form: FormData) -> str:
    """Set the quota. An empty field means that there is no limit."""
    quota = {
        "max_bytes": byte_size(form, "size", "Maximum size"),
        "max_objects": number(form, "objects", "Maximum number of objects", minimum=0, maximum=LARGEST),
    }
    await client.admin("PUT", "buckets", bucket, "quota", content=quota)
    if not _limits(quota):
        return "Removed the quota."
    message = f"Saved the quota of {_limits(quota)}."
    usage = await or_unknown(read(client, bucket))
    if usage is not None and _is_used_up(usage):
        message += " The bucket has already used it up."
    return message
