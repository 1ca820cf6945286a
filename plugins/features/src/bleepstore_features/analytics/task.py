"""The background task that writes storage class analyses: each day after midnight UTC.

The date of a file shows whether it was written today. So nothing is stored about it, and a restart repeats no
export.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence

from bleepstore._time_units import DAY
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord
from bleepstore.monitoring.failing_work import lacks_nodes
from bleepstore.terminal import counted
from bleepstore.turns import in_turns

from bleepstore_features.analytics import ANALYTICS, FAILING
from bleepstore_features.analytics.export import Analysis, read_analyses, write_exports
from bleepstore_features.shared.daily_schedule import DailySchedule, Failure


async def run(services: Services) -> None:
    await AnalyticsSchedule.of(services).run()


async def write_now(services: Services, bucket: BucketRecord, milliseconds: int) -> dict[str, int]:
    if ANALYTICS not in bucket.documents:
        return {}
    return await AnalyticsSchedule.of(services).write_after_ageing(bucket, milliseconds)


class AnalyticsSchedule(DailySchedule[Analysis]):
    document = ANALYTICS
    noun = "storage class analysis"
    title = "Storage class analyses"
    problem_kind = FAILING
    retry_interval = 3600_000
    retry_text = "every hour"

    def __init__(self, services: Services) -> None:
        super().__init__(services)
        self._aged: dict[tuple[int, str], int] = {}
        """The time of the last export of buckets that were aged since, by ids of bucket and configuration."""

    async def due(self, bucket: BucketRecord) -> Sequence[Analysis]:
        analyses, today = await read_analyses(self.services, bucket), self.services.clock() // DAY
        return [
            one async for one in in_turns(analyses) if (await self._exported(bucket, one) or 0) // DAY < today
        ]

    async def age(self, bucket: BucketRecord, milliseconds: int) -> None:
        """Move the times of the last exports back, after a bucket was aged.

        The date of a file in another bucket has not moved. A missing file counts as written now.
        """
        for analysis in await read_analyses(self.services, bucket):
            exported = await self._exported(bucket, analysis)
            has_moved = analysis.destination == bucket.name and (bucket.id, analysis.id) not in self._aged
            if exported is None or not has_moved:
                self._aged[bucket.id, analysis.id] = (exported or self.services.clock()) - milliseconds

    async def write(
        self, bucket: BucketRecord, due: Sequence[Analysis]
    ) -> AsyncIterator[tuple[str, Failure | None]]:
        services = self.services
        async with self.turn:
            services.report("analytics", f"reading {bucket.name}")
            exports = await write_exports(services, bucket, due)
        for export in exports:
            name = f"{export.id} of {bucket.name}"
            if export.problem:
                services.report("analytics", f"{name} failed: {export.problem}")
                yield export.id, Failure(export.problem, lacks_nodes(services))
            else:
                services.report("analytics", f"{name}: {counted(export.objects, 'object')}")
                self._aged.pop((bucket.id, export.id), None)
                yield export.id, None

    async def _exported(self, bucket: BucketRecord, analysis: Analysis) -> int | None:
        if (bucket.id, analysis.id) in self._aged:
            return self._aged[bucket.id, analysis.id]
        stored = (await self.services.metadata.object(analysis.destination, analysis.key))[1]
        return None if stored is None else stored.modified
