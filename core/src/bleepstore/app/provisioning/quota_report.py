"""Logs one line at the start with the buckets and accounts that are over their quotas.

A higher feature level can cause this: below level 5, quotas count only the sizes of objects.
"""

from __future__ import annotations

import logging

from bleepstore.exchange import Services
from bleepstore.metadata.hidden_buckets import snapshots_by_owner
from bleepstore.upkeep.store_listing import all_buckets

SHOWN = 10
"""Buckets and accounts that the line names."""

log = logging.getLogger("bleepstore")


async def report_full_quotas(services: Services) -> None:
    """Log one line with all exceeded quotas, if there are any."""
    if services.objects._lists_cloud:
        return  # its usage is unknown
    full = await services.metadata.over_quota()
    if not full:
        return
    names = {bucket.id: bucket.name async for bucket in all_buckets(services)}
    counted, holders, snapshots = True, [], await snapshots_by_owner(services.metadata)
    for used in full[:SHOWN]:
        counted = counted and await services.metadata.usage(used.owner, used.bucket) == used
        account = services.accounts.by_id(used.owner)
        holder = f"account {used.owner if account is None else account.display_name}"
        if used.bucket:
            holder = f"bucket {names.get(used.bucket, used.bucket)}"
        size = 0 if used.bucket else snapshots[used.owner].snapshot_bytes
        in_snapshots = f", {size:,} in snapshots" if size else ""
        holders.append(f"{holder} ({used.counted_bytes:,} of {used.max_bytes:,} bytes{in_snapshots})")
    if len(full) > SHOWN:
        holders.append(f"{len(full) - SHOWN} more")
    log.warning(
        "%s: %s",
        "buckets and accounts are over their quotas and accept no more data"
        if counted
        else "buckets and accounts will be over their quotas once a quota or event notifications are set, "
        "because metadata then counts toward quotas",
        ", ".join(holders),
    )
