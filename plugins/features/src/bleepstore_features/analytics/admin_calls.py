"""Writes the storage class analyses of a bucket at once."""

from __future__ import annotations

import logging
from dataclasses import asdict

from bleepstore.admin_calls import AdminError, Call, CallSpec, Json

log = logging.getLogger("bleepstore.admin")


async def run_analytics(call: Call) -> Json:
    """RunAnalytics: write the exports of all analytics configurations, and reply when they are complete."""
    from bleepstore_features.analytics.export import read_analyses, write_exports

    bucket = await call.bucket()
    analyses = await read_analyses(call.services, bucket)
    if not analyses:
        message = f"{bucket.name} has no analytics configuration with a DataExport."
        raise AdminError("NoSuchConfiguration", message)
    exports = await write_exports(call.services, bucket, analyses)
    log.info("%s wrote the storage class analyses of %s", call.caller, bucket.name)
    return {"exports": [asdict(export) for export in exports]}


CALLS = (
    CallSpec(
        name="RunAnalytics",
        method="POST",
        path="/buckets/{bucket}/analytics",
        handler=run_analytics,
    ),
)
