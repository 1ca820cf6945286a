"""The background task for inventory reports: each day at midnight UTC, or weekly on Sundays.

The bucket document INVENTORY_REPORTS has the time of the last scheduled report of each configuration. So a
restart, or another node that takes over, repeats no report. Missed reports are written once. The first report
of a new configuration is due at the next midnight, so that tests and Terraform can delete new buckets.
"""

from __future__ import annotations

import json
import logging
from collections.abc import AsyncIterator, Sequence

from bleepstore._time_units import DAY, seconds_in_words
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, MetadataBusy, MetadataFull, MetadataUnavailable
from bleepstore.metadata.commands import PutBucketDocument
from bleepstore.metadata.rehearsal_commands import INVENTORY_REPORTS
from bleepstore.monitoring.failing_work import is_outage
from bleepstore.terminal import counted

from bleepstore_features.inventory import FAILING, INVENTORY
from bleepstore_features.inventory.configuration import Inventory, read_inventories
from bleepstore_features.inventory.report import ReportFailed, write_report
from bleepstore_features.shared.daily_schedule import DailySchedule, Failure

SUNDAY = 3 * DAY
"""The first Sunday after the beginning of 1970."""

log = logging.getLogger("bleepstore.upkeep")


async def run(services: Services) -> None:
    await InventorySchedule.of(services).run()


async def write_now(services: Services, bucket: BucketRecord, milliseconds: int) -> dict[str, int]:
    if INVENTORY not in bucket.documents:
        return {}
    return await InventorySchedule.of(services).write_after_ageing(bucket, milliseconds)


def period_start(now: int, *, weekly: bool) -> int:
    """The last midnight UTC, or with ``weekly`` that at the beginning of the last Sunday."""
    return (now - SUNDAY) // (7 * DAY) * 7 * DAY + SUNDAY if weekly else now // DAY * DAY


class InventorySchedule(DailySchedule[Inventory]):
    document = INVENTORY
    noun = "inventory report"
    title = "Inventory reports"
    problem_kind = FAILING
    retry_interval = 600_000
    retry_text = "every 10 minutes"

    def trigger(self) -> object:
        # Any change of a bucket also counts, as a new configuration must be recorded before midnight.
        seq = self.services.metadata.iam_seq
        return object() if seq is None else (super().trigger(), seq)

    async def due(self, bucket: BucketRecord) -> Sequence[Inventory]:
        now = self.services.clock()
        enabled = [one for one in await read_inventories(self.services, bucket) if one.enabled]
        stored = await self._reported(bucket)
        reported = {one.id: stored.get(one.id, now) for one in enabled}
        if reported != stored:
            await self._save(bucket, reported)
        return [one for one in enabled if reported[one.id] < period_start(now, weekly=one.weekly)]

    async def age(self, bucket: BucketRecord, milliseconds: int) -> None:
        """Record the configurations that are so new that no round has seen them."""
        stored, then = await self._reported(bucket), self.services.clock() - milliseconds
        enabled = (one.id for one in await read_inventories(self.services, bucket) if one.enabled)
        if (reported := dict.fromkeys(enabled, then) | stored) != stored:
            await self._save(bucket, reported)

    async def write(
        self, bucket: BucketRecord, due: Sequence[Inventory]
    ) -> AsyncIterator[tuple[str, Failure | None]]:
        services, reported = self.services, await self._reported(bucket)
        for inventory in due:
            name = f"{inventory.id} of {bucket.name}"
            started = services.clock()
            try:
                async with self.turn:
                    services.report("inventory", f"writing report {name}")
                    report = await write_report(services, bucket, inventory, is_scheduled=True)
            except (ReportFailed, MetadataBusy, MetadataFull, MetadataUnavailable) as error:
                services.report("inventory", f"report {name} failed: {error}")
                yield inventory.id, Failure(str(error), is_outage(services, error.__cause__ or error))
                continue
            text = f"{name}: {counted(report.rows, 'row')} in {seconds_in_words(report.seconds)}"
            services.report("inventory", text)
            log.info("wrote inventory report %s, to %s/%s", text, report.destination, report.manifest)
            reported[inventory.id] = started
            await self._save(bucket, reported)
            yield inventory.id, None

    async def _reported(self, bucket: BucketRecord) -> dict[str, int]:
        return dict(
            json.loads(await self.services.metadata.bucket_document(bucket.id, INVENTORY_REPORTS) or b"{}")
        )

    async def _save(self, bucket: BucketRecord, reported: dict[str, int]) -> None:
        services = self.services
        body = json.dumps(reported, sort_keys=True).encode()
        await services.metadata.apply(
            PutBucketDocument(**services.stamp(), bucket=bucket.id, name=INVENTORY_REPORTS, body=body)
        )
