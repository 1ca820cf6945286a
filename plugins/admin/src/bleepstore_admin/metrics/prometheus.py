"""The page with metrics for Prometheus.

Request counters come from :mod:`~bleepstore_admin.metrics.counters`. All other values are read for each
request. ``prometheus_client`` formats the response and is imported at the first request.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import accumulate
from operator import attrgetter
from types import SimpleNamespace
from typing import TypeAlias, get_args

from bleepstore import __version__
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, MetadataBusy, MetadataEngine, MetadataUnavailable, Usage
from bleepstore.metadata.hidden_buckets import snapshots_by_bucket
from bleepstore.metrics import MetricFamily
from bleepstore.monitoring.metric_registry import DAMAGED_READS
from bleepstore.monitoring.problem_monitor import ProblemMonitor
from bleepstore.problems import NodeStatus
from bleepstore.shares import even_part
from bleepstore.storage import DiskState, DiskStatus, StorageBackend, StorageFault
from bleepstore.terminal import printable

from bleepstore_admin.metrics import filter_counts
from bleepstore_admin.metrics.counters import (
    BOUNDS,
    DURATIONS,
    MICROSECONDS,
    RECEIVED,
    SENT,
    RequestCounters,
    Totals,
)
from bleepstore_admin.metrics.filter_counts import FilterCounts
from bleepstore_admin.metrics.plugin_metrics import with_plugin_families
from bleepstore_admin.protection import protection_families, protection_of
from bleepstore_admin.request_log.reply_batches import ReplyBatches

MAX_BUCKETS = 1000
"""Maximum number of buckets with metrics. The first ones by name are included."""
BUCKET_GAUGES = {
    "objects": "Objects in a bucket.",
    "bytes": "Bytes of the objects in a bucket.",
    "parts": "Parts of unfinished uploads in a bucket.",
    "part_bytes": "Bytes of the parts of unfinished uploads in a bucket.",
    "max_objects": "Quota of a bucket in objects.",
    "max_bytes": "Quota of a bucket in bytes.",
}
UPLOAD_GAUGES = ("parts", "part_bytes")
"""A served cloud bucket has only these, because its usage is unknown and it enforces no quotas."""
SNAPSHOT_GAUGES = {
    "snapshots": "Snapshots of a bucket.",
    "snapshot_objects": "Objects in all snapshots of a bucket.",
    "snapshot_bytes": "Bytes of the objects in all snapshots of a bucket, even if they share their data.",
}
HISTOGRAM = "bleepstore_request_duration_seconds"
_Samples: TypeAlias = "Sequence[tuple[Sequence[str], float]]"


async def metrics_page(services: Services, accept: str) -> tuple[bytes, str]:
    """The page and its content type. ``accept`` is the header of the request."""
    counters = services.shared[RequestCounters]
    batches = services.shared[ReplyBatches]
    buckets = await _buckets(services)
    storage, disks = await asyncio.gather(_measures("storage", services.storage), _disks(services.storage))
    filtered = await services.shared[FilterCounts].totals(bucket for bucket, _ in buckets)
    batches.flush()
    totals = counters.totals()
    nodes = services.shared[ProblemMonitor].last()
    families = [
        _gauge("info", "Version of the server.", ["version"], [([__version__], 1)]),
        _problems(nodes),
        *protection_families(await protection_of(services, nodes)),
        *_requests(totals),
        *_filtered_requests(filtered),
        DAMAGED_READS.family(services),
        *_usage(services, buckets),
        *await _snapshots(services, [bucket for bucket, _ in buckets]),
        *await _measures("metadata", services.metadata),
        *storage,
        *disks,
    ]
    reserved = {HISTOGRAM + suffix for suffix in ("", "_bucket", "_count", "_sum", "_created")}
    families = await with_plugin_families(services, families, reserved)
    # In a thread: the first request imports ``prometheus_client``, and many buckets take long.
    return await asyncio.to_thread(_page, families, totals, accept)


async def _measures(name: str, engine: MetadataEngine | StorageBackend) -> Sequence[MetricFamily]:
    """The measures of an engine, or none while it does not answer."""
    try:
        measures = await engine.measures()
    except (MetadataBusy, MetadataUnavailable, StorageFault, OSError):
        return ()
    return [_gauge(f"{name}_{one.name}", one.help, (), [((), one.value)]) for one in measures]


async def _disks(storage: StorageBackend) -> Sequence[MetricFamily]:
    """The metrics of each disk. A backend with one disk has none."""
    try:
        disks = await storage.disks()
    except (StorageFault, OSError):
        return ()
    return [*disk_families(disks)] if disks else ()


async def _buckets(services: Services) -> Sequence[tuple[BucketRecord, Usage]]:
    """The first buckets by name, with their usage. If there are too many, the first of each account."""
    metadata = services.metadata
    try:
        page = await metadata.all_buckets(after="", limit=MAX_BUCKETS)
        buckets = [bucket for bucket in page.entries if isinstance(bucket, BucketRecord)]
        if page.truncated:
            buckets = even_part(await _of_each_account(services, buckets), attrgetter("owner"), MAX_BUCKETS)
        used = await metadata.usages(buckets)
        return [*zip(buckets, used, strict=True)]
    except (MetadataBusy, MetadataUnavailable):
        return ()


async def _of_each_account(services: Services, known: Sequence[BucketRecord]) -> list[BucketRecord]:
    """The ``known`` buckets and the first buckets of each configured account, sorted by name."""
    found = (services.accounts.credentials(user.access_key) for user in services.settings.auth.users)
    buckets = {bucket.name: bucket for bucket in known}
    for owner in {services.accounts.first.id, *(pair[0].id for pair in found if pair is not None)}:
        page = await services.metadata.list_buckets(owner, prefix="", after="", limit=MAX_BUCKETS)
        buckets |= {bucket.name: bucket for bucket in page.entries if isinstance(bucket, BucketRecord)}
    return [buckets[name] for name in sorted(buckets)]


def _page(families: Sequence[MetricFamily], totals: Totals, accept: str) -> tuple[bytes, str]:
    """The response and its Content-Type, in the format that the client prefers (``accept``)."""
    from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, HistogramMetricFamily, Metric
    from prometheus_client.exposition import choose_encoder

    metrics: list[Metric] = []
    for family in families:
        kind = CounterMetricFamily if family.kind == "counter" else GaugeMetricFamily
        metrics.append(metric := kind(family.name, family.help, labels=family.labels))
        for values, number in family.samples:
            metric.add_metric(values, number)
    text = "Seconds from receiving the request headers to the end of the response."
    metrics.append(seconds := HistogramMetricFamily(HISTOGRAM, text, labels=["operation", "status"]))
    for (operation, hundreds), numbers in sorted(totals.items()):
        buckets = zip([*map(str, BOUNDS), "+Inf"], accumulate(numbers[DURATIONS:]), strict=True)
        seconds.add_metric([operation, f"{hundreds}xx"], list(buckets), numbers[MICROSECONDS] / 1_000_000)
    encode, content_type = choose_encoder(accept)
    return encode(SimpleNamespace(collect=lambda: metrics)), content_type


def _gauge(name: str, text: str, labels: Sequence[str], samples: _Samples) -> MetricFamily:
    return MetricFamily(name=f"bleepstore_{name}", help=text, labels=labels, samples=samples)


def _counter(name: str, text: str, labels: Sequence[str], samples: _Samples) -> MetricFamily:
    return MetricFamily(name=f"bleepstore_{name}", help=text, kind="counter", labels=labels, samples=samples)


def _problems(nodes: Sequence[NodeStatus]) -> MetricFamily:
    counts = Counter[tuple[str, ...]](
        (one.kind, one.severity, node.node) for node in nodes for one in node.problems
    )
    # Without a sample, a store without problems would look like a server without this gauge.
    samples = sorted(counts.items()) or [(("", "", ""), 0)]
    text = "Problems shown by `bleepstore status`, across all nodes."
    return _gauge("problems", text, ["kind", "severity", "node"], samples)


def _usage(services: Services, buckets: Sequence[tuple[BucketRecord, Usage]]) -> Iterator[MetricFamily]:
    for field, text in BUCKET_GAUGES.items():
        if services.objects._lists_cloud and field not in UPLOAD_GAUGES:
            continue
        samples = [([bucket.name], getattr(used, field)) for bucket, used in buckets]
        yield _gauge(f"bucket_{field}", text, ["bucket"], [one for one in samples if one[1] is not None])


async def _snapshots(services: Services, buckets: Sequence[BucketRecord]) -> Sequence[MetricFamily]:
    """The metrics of snapshots. Only buckets with snapshots have samples."""
    try:
        totals = await snapshots_by_bucket(services.metadata, buckets)
    except (MetadataBusy, MetadataUnavailable):
        return ()
    names = [bucket.name for bucket in buckets if bucket.name in totals]
    return [
        _gauge(f"bucket_{field}", text, ["bucket"], [([one], getattr(totals[one], field)) for one in names])
        for field, text in SNAPSHOT_GAUGES.items()
    ]


def _requests(totals: Totals) -> Iterator[MetricFamily]:
    rows = [([operation, f"{hundreds}xx"], row) for (operation, hundreds), row in sorted(totals.items())]
    labels = ["operation", "status"]
    answered = [(key, sum(row[DURATIONS:])) for key, row in rows]
    yield _counter("requests", "Completed S3 requests.", labels, answered)
    for name, text, field in (
        ("received_bytes", "Bytes received in request bodies.", RECEIVED),
        ("sent_bytes", "Bytes sent in response bodies.", SENT),
    ):
        yield _counter(name, text, labels, [(key, row[field]) for key, row in rows])


def _filtered_requests(filtered: filter_counts.Counts) -> Iterator[MetricFamily]:
    """The metrics configurations of buckets."""
    answered = [
        ([*key, f"{hundreds}xx"], count)
        for key, row in filtered.items()
        for hundreds, count in enumerate(row[filter_counts.STATUSES :])
        if count or hundreds == 2
    ]
    text = "Completed requests that match a metrics configuration of their bucket."
    yield _counter("filter_requests", text, ["bucket", "filter", "status"], answered)
    for name, text, field in (
        ("filter_received_bytes", "Bytes received in the bodies of these requests.", filter_counts.RECEIVED),
        ("filter_sent_bytes", "Bytes sent in the bodies of their responses.", filter_counts.SENT),
    ):
        yield _counter(name, text, ["bucket", "filter"], [(key, row[field]) for key, row in filtered.items()])


# --- each disk, if the backend has several --------------------------------------------------------


def disk_families(disks: Sequence[DiskStatus]) -> Iterator[MetricFamily]:
    """Yield the metrics of the disks.

    A value that is unknown has no sample: a size of 0 would look like a full disk.
    """
    measured = [disk for disk in disks if disk.size]
    yield _disk_gauge("size_bytes", "Size of a disk's file system.", [(disk, disk.size) for disk in measured])
    yield _disk_gauge("free_bytes", "Free bytes on a disk.", [(disk, disk.free) for disk in measured])
    yield _disk_gauge(
        "present",
        "1 if a disk can be read, 0 if it is missing. Drained disks are omitted.",
        [(disk, int(not disk.fault)) for disk in disks if disk.state != "drained"],
    )
    yield _disk_gauge(
        "drain_progress_ratio",
        "Progress of draining a disk, from 0 to 1.",
        [(disk, disk.progress) for disk in disks if disk.state == "draining" and disk.progress is not None],
    )
    yield MetricFamily(
        name="bleepstore_disk_state",
        help="1 for a disk's current state, 0 for the other states.",
        labels=("path", "state"),
        samples=[
            ((printable(disk.path), state), int(disk.state == state))
            for disk in disks
            for state in get_args(DiskState)
        ],
    )


def _disk_gauge(name: str, text: str, values: Sequence[tuple[DiskStatus, float]]) -> MetricFamily:
    samples = [((printable(disk.path),), value) for disk, value in values]
    return MetricFamily(name=f"bleepstore_disk_{name}", help=text, labels=("path",), samples=samples)
