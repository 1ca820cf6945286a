"""The metrics of replication rules.

Counting reads the whole queue of a bucket, which can take seconds for a million versions. So a slow
count is kept for a multiple of its duration, and a request for metrics waits for the next one only briefly.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Iterable, Sequence
from time import monotonic

from bleepstore.exchange import Services
from bleepstore.metadata import MetadataBusy, MetadataUnavailable
from bleepstore.metadata.replication import WORKING
from bleepstore.metrics import MetricFamily
from bleepstore.turns import in_turns, shielded

from bleepstore_features.replication import Cleanup
from bleepstore_features.replication.status import DISABLED, RuleStatus, rule_statuses

MAX_RULES = 1000
"""Maximum number of rules with metrics. Those of the first buckets by name are included."""
KEEP_FACTOR = 50
"""A count is reused for this multiple of its duration, so a process counts at most 2% of the time."""
MAX_KEEP = 300.0
"""Seconds after which a count is never reused. Each worker has its own, and may be asked rarely."""
MAX_WAIT = 2.0
"""Seconds for which a request waits for a new count before it gets the previous one."""
GAUGES: dict[str, tuple[str, Callable[[RuleStatus], float | None]]] = {
    "pending_versions": ("Versions waiting to be replicated.", lambda status: status.pending),
    "failed_versions": (
        "Versions that failed, or are waiting for a target that refuses requests.",
        lambda status: status.failed,
    ),
    "lag_seconds": ("Age of the oldest pending or failed version.", lambda status: status.lag / 1000),
    "target_up": ("0 if the target is down or refuses requests.", lambda status: status.state == WORKING),
    "walking": ("1 while existing versions are being queued.", lambda status: status.is_walking),
    "last_error_timestamp_seconds": (
        "Time of the last error from the target or from a failed version.",
        lambda status: None if status.error is None else status.error.at / 1000,
    ),
}


class ReplicationCounts:
    """The statuses of the enabled rules of all buckets, for the requests for metrics of one process."""

    def __init__(self, services: Services, clock: Callable[[], float] = monotonic) -> None:
        self._services = services
        self._clock = clock
        self._statuses: Sequence[RuleStatus] = ()
        self._counted_at = self._expires = -MAX_KEEP
        self._counting: asyncio.Task[None] | None = None

    async def statuses(self) -> Sequence[RuleStatus]:
        """The status of each rule, from a recent count.

        Without such a count the result is empty, so that old values cannot hide or cause an alert.
        """
        if self._clock() >= self._expires:
            if self._counting is None or self._counting.done():
                self._counting = asyncio.create_task(self._count(), name="count replication queues")
            with contextlib.suppress(TimeoutError, MetadataBusy, MetadataUnavailable):
                await asyncio.wait_for(shielded(self._counting), MAX_WAIT)
        return self._statuses if self._clock() < self._counted_at + MAX_KEEP else ()

    def close(self) -> None:
        if self._counting is not None:
            self._counting.cancel()

    async def _count(self) -> None:
        begun = self._clock()
        metadata = self._services.metadata
        targets = () if metadata.replication is None else await metadata.replication.targets()
        statuses: list[RuleStatus] = []
        async for bucket, name in in_turns({target.bucket: target.bucket_name for target in targets}.items()):
            of_bucket = await rule_statuses(metadata, bucket, name, self._services.clock())
            statuses += (status for status in of_bucket if status.state != DISABLED)
            if len(statuses) >= MAX_RULES:
                break
        self._statuses = statuses[:MAX_RULES]
        self._counted_at = self._clock()
        self._expires = self._counted_at + min(KEEP_FACTOR * (self._counted_at - begun), MAX_KEEP / 2)


async def families(services: Services) -> Iterable[MetricFamily]:
    if ReplicationCounts not in services.shared:
        services.shared[ReplicationCounts] = counts = ReplicationCounts(services)
        services.shared.setdefault(Cleanup, Cleanup()).callback(counts.close)
    statuses = await services.shared[ReplicationCounts].statuses()
    return [
        MetricFamily(
            name=f"bleepstore_replication_{name}",
            help=text,
            labels=("bucket", "rule", "target"),
            samples=[
                ((status.bucket, status.rule.id, status.rule.target), value)
                for status in statuses
                if (value := read(status)) is not None
            ],
        )
        for name, (text, read) in GAUGES.items()
    ]
