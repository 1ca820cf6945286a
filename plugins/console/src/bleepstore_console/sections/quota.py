"""The quota of the bucket, and what it uses."""

from __future__ import annotations

from typing import Any

from bleepstore.client import Client
from starlette.datastructures import FormData

from bleepstore_console.sections.form_values import byte_size, exact_size, number

LARGEST = 2**62


async def read(client: Client, bucket: str) -> dict[str, Any]:
    """Usage and quota, as the admin API returns them."""
    found = await client.admin("GET", "buckets", bucket)
    return {**found, "size_field": exact_size(found["max_bytes"])}


async def stored(client: Client, bucket: str) -> str:
    usage = await client.admin("GET", "buckets", bucket)
    return f"{usage['max_bytes']} {usage['max_objects']}"


async def change(client: Client, bucket: str, form: FormData) -> str:
    """Set the quota. An empty field means that there is no limit."""
    quota = {
        "max_bytes": byte_size(form, "size", "Maximum size"),
        "max_objects": number(form, "objects", "Maximum number of objects", minimum=0, maximum=LARGEST),
    }
    await client.admin("PUT", "buckets", bucket, "quota", content=quota)
    return "Removed the quota." if set(quota.values()) == {None} else "Saved the quota."
