"""The background task that writes storage class analyses: each day after midnight UTC.

The date of a file shows whether it was written today. So nothing is stored about it, and a restart repeats no
export.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence

from bleepstore.exchange import Services
from bleepstore.features.analytics import ANALYTICS, FAILING
from bleepstore.features.analytics.export import Analysis, read_analyses, write_exports
from bleepstore.metadata import BucketRecord
from bleepstore.metadata.lifecycle_rules import DAY
from bleepstore.monitoring.failing_work import lacks_nodes
from bleepstore.terminal import counted
from bleepstore.turns import in_turns
from bleepstore.upkeep.reports.daily_schedule import DailySchedule, Failure


async def run(services: Services) -> None:
    await services.shared.setdefault(AnalyticsSchedule, AnalyticsSchedule(services)).run()


class AnalyticsSchedule(DailySchedule[Analysis]):
    document = ANALYTICS
    noun = "storage class analysis"
    title = "Storage class analyses"
    problem_kind = FAILING
    retry_interval = 3600_000
    retry_text = "every hour"

    async def due(self, bucket: BucketRecord) -> Sequence[Analysis]:
        analyses = await read_analyses(self.services, bucket)
        return [one async for one in in_turns(analyses) if not await self._is_of_today(one)]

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
                yield export.id, None

    async def _is_of_today(self, analysis: Analysis) -> bool:
        stored = (await self.services.metadata.object(analysis.destination, analysis.key))[1]
        return stored is not None and stored.modified // DAY >= self.services.clock() // DAY
