"""The inventory configurations of all buckets, and reports that are written at once.

Any admin call imports this module, so the handlers import the rest of the feature when they need it.
"""

from __future__ import annotations

import logging
from dataclasses import asdict

from bleepstore.admin_calls import AdminError, Call, CallSpec, Json
from bleepstore.metadata import BucketRecord
from bleepstore.turns import in_turns

from bleepstore_features.inventory import INVENTORY

PAGE = 1000
"""Buckets that are read for one reply."""

log = logging.getLogger("bleepstore.admin")


class InventoryError(AdminError):
    codes = AdminError.codes | {"ReportFailed": (409, "The report could not be written.")}


async def list_inventories(call: Call) -> Json:
    """ListInventories: the configurations of all buckets, each with its last complete report."""
    page = await call.services.metadata.all_buckets(after=call.query.get("after", ""), limit=PAGE)
    buckets = [one for one in page.entries if isinstance(one, BucketRecord)]
    inventories = list[Json]()
    async for bucket in in_turns(buckets):
        if INVENTORY in bucket.documents:
            inventories += await _describe(call, bucket)
    return {"inventories": inventories, "after": buckets[-1].name if page.truncated else None}


async def _describe(call: Call, bucket: BucketRecord) -> list[Json]:
    from bleepstore_features.inventory.configuration import read_inventories
    from bleepstore_features.inventory.report import last_report

    return [
        {
            "bucket": bucket.name,
            "id": inventory.id,
            "enabled": inventory.enabled,
            "frequency": "Weekly" if inventory.weekly else "Daily",
            "format": inventory.format,
            "destination": inventory.destination,
            "last_manifest": await last_report(call.services, bucket, inventory),
        }
        for inventory in await read_inventories(call.services, bucket)
    ]


async def run_inventory(call: Call) -> Json:
    """RunInventory: write a report now, also for a disabled configuration, and reply when it is complete."""
    from bleepstore_features.inventory.configuration import read_inventories
    from bleepstore_features.inventory.report import ReportFailed, write_report

    bucket = await call.bucket()
    inventories = await read_inventories(call.services, bucket)
    inventory = next((one for one in inventories if one.id == call.path["id"]), None)
    if inventory is None:
        raise AdminError("NoSuchConfiguration")
    try:
        report = await write_report(call.services, bucket, inventory)
    except ReportFailed as failure:
        raise InventoryError("ReportFailed", f"{failure}.") from failure
    log.info("%s wrote inventory report %s of %s", call.caller, inventory.id, bucket.name)
    return asdict(report)


CALLS = (
    CallSpec(
        name="ListInventories",
        method="GET",
        path="/inventories",
        handler=list_inventories,
        query=("after",),
    ),
    CallSpec(
        name="RunInventory",
        method="POST",
        path="/buckets/{bucket}/inventories/{id}",
        handler=run_inventory,
    ),
)
