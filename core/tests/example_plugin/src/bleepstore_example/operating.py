"""A call of the admin API and a metric, for operators."""

from __future__ import annotations

from bleepstore.admin_calls import Call, CallSpec, Json
from bleepstore.exchange import Services
from bleepstore.metrics import MetricFamily


async def count_buckets(call: Call) -> Json:
    """``GET /_bleepstore/v1/example/buckets``. Its action in policies is ``bleepstore:CountBuckets``."""
    listing = await call.services.metadata.all_buckets(after="", limit=1000)
    return {"buckets": len(listing.entries)}


COUNT_BUCKETS = CallSpec(name="CountBuckets", method="GET", path="/example/buckets", handler=count_buckets)


async def frozen_buckets(services: Services) -> list[MetricFamily]:
    """A gauge with a sample for each frozen bucket."""
    samples = [([name], 1) for name in services.settings.sections["example"].frozen]
    return [MetricFamily(name="example_frozen", help="Frozen buckets.", labels=["bucket"], samples=samples)]
