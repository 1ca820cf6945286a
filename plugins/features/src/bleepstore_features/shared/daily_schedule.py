"""Writes the reports of all buckets after midnight UTC, and retries those that fail."""

from __future__ import annotations

import asyncio
import logging
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Sequence
from typing import Generic, NamedTuple, Protocol, Self, TypeVar

from bleepstore._time_units import DAY
from bleepstore.auth.policies.actions import POLICY
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, MetadataDamaged, Reason, Refused
from bleepstore.monitoring.failing_work import FailingWork, by_account
from bleepstore.problems import Problem
from bleepstore.shares import ACCOUNT, Slots
from bleepstore.turns import in_turns
from bleepstore.upkeep.due_work import DueWorkFailed, exclusive
from bleepstore.upkeep.store_listing import readable_buckets

POLL_INTERVAL = 60.0
"""Seconds between two checks whether a round is due."""
FAILING_POLL_INTERVAL = 5.0
"""Seconds between two checks whether the cause of a failed report may be corrected."""

log = logging.getLogger("bleepstore.upkeep")


class ReportConfiguration(Protocol):
    @property
    def id(self) -> str: ...

    @property
    def destination(self) -> str:
        """The name of the bucket that receives the report."""


C = TypeVar("C", bound=ReportConfiguration)


class Failure(NamedTuple):
    reason: str
    is_outage: bool
    """Other nodes did not answer. The cluster reports that."""


class _Retry(NamedTuple):
    at: int
    failure: Failure
    bucket: BucketRecord
    destination: str
    fingerprint: int
    """The fingerprint from before the attempt. If it changes, the retry is due at once."""


class DailySchedule(ABC, Generic[C]):
    """A subclass finds and writes the reports of one bucket. A failure is logged once for each reason."""

    document: str
    """The bucket document with the configurations."""
    noun: str
    """The name of a report in the log."""
    title: str
    """The name of all reports in ``bleepstore status``."""
    problem_kind: str
    retry_interval: int
    """Milliseconds."""
    retry_text: str

    def __init__(self, services: Services) -> None:
        self.services = services
        self.turn = Slots(1)
        """Hold it while a report is written, so that accounts take turns."""
        self._retries: dict[tuple[int, str], _Retry] = {}
        """The retries by the ids of bucket and configuration."""

    @classmethod
    def of(cls, services: Services) -> Self:
        if cls not in services.shared:
            services.shared[cls] = cls(services)
        return services.shared[cls]

    @abstractmethod
    async def due(self, bucket: BucketRecord) -> Sequence[C]:
        """The configurations whose current report is not written yet."""

    @abstractmethod
    def write(self, bucket: BucketRecord, due: Sequence[C]) -> AsyncIterator[tuple[str, Failure | None]]:
        """Write the reports, and yield the id and the result of each configuration."""

    @abstractmethod
    async def age(self, bucket: BucketRecord, milliseconds: int) -> None:
        """Move back the times of the last reports that the command AgeBucket could not move."""

    async def write_after_ageing(self, bucket: BucketRecord, milliseconds: int) -> dict[str, int]:
        """Write the reports that became due, also those that wait for a retry. Raises DueWorkFailed."""
        await self.age(bucket, milliseconds)
        due = await self.due(bucket)
        written = await self._attempt(bucket, due) if due else 0
        retries = ((one.id, self._retries.get((bucket.id, one.id))) for one in due)
        if written < len(due):
            raise DueWorkFailed("; ".join(f"{id}: {retry.failure.reason}" for id, retry in retries if retry))
        return {"write-report": written}

    def _problem(self, account: str, cases: str) -> Problem:
        return Problem(
            kind=self.problem_kind,
            subject=account,
            severity="warning",
            text=f"{self.title} are not being written: {cases}.",
            remedy=f"Fix the cause, or delete the configuration. The server retries {self.retry_text}, and "
            "whenever the configuration, the destination bucket or its policy changes.",
        )

    def trigger(self) -> object:
        """A value whose change begins a round."""
        return self.services.clock() // DAY

    async def run(self) -> None:
        while True:
            trigger = self.trigger()
            await self.round()
            while not await self._wait_for_retry() and self.trigger() == trigger:
                pass

    async def round(self) -> int:
        """Write the reports that are due, and return their number.

        Each account has a task of its own. An error ends only that task, and is raised at the end.
        """
        services = self.services
        await services.metadata.current()  # another node may have written a report before this one took over
        by_owner: dict[str, list[BucketRecord]] = {}
        async for bucket in readable_buckets(services):
            if self.document in bucket.documents:
                by_owner.setdefault(bucket.owner, []).append(bucket)
        due = set[tuple[int, str]]()
        written = 0
        accounts = (self._write_account(buckets, due) for buckets in by_owner.values())
        for result in await asyncio.gather(*accounts, return_exceptions=True):
            if isinstance(result, BaseException):
                raise result
            written += result
        self._retries = {ids: retry for ids, retry in self._retries.items() if ids in due}
        cases = (
            (retry.bucket.owner, f"{id} of {retry.bucket.name}: {retry.failure.reason}")
            for (_, id), retry in self._retries.items()
            if not retry.failure.is_outage
        )
        problems = by_account(services, cases, self._problem)
        await FailingWork.of(services).set_all(self.problem_kind, problems, at_once=True)
        return written

    async def _write_account(self, buckets: Sequence[BucketRecord], all_due: set[tuple[int, str]]) -> int:
        """Write the due reports of one account.

        Returns the number of written reports. Adds the ids of the due reports to ``all_due``.
        """
        ACCOUNT.set(buckets[0].owner)
        written = 0
        for bucket in buckets:
            try:
                async with exclusive(self.services, bucket.id):
                    due = await self.due(bucket)
                    ready = [one async for one in in_turns(due) if await self._may_try(bucket.id, one.id)]
                    written += await self._attempt(bucket, ready) if ready else 0
                all_due.update((bucket.id, one.id) for one in due)
            except MetadataDamaged:  # the engine has recorded the problem, and the reports stay due
                continue
            except Refused as refused:
                if refused.reason is not Reason.NO_SUCH_BUCKET:  # it was deleted during the round
                    raise
        return written

    async def _attempt(self, bucket: BucketRecord, due: Sequence[C]) -> int:
        destinations = {one.id: one.destination for one in due}
        written = 0
        fingerprints = {name: await self._fingerprint(bucket, name) for name in {*destinations.values()}}
        async for id, failure in self.write(bucket, due):
            previous = self._retries.pop((bucket.id, id), None)
            if failure is None:
                written += 1
                continue
            if previous is None or previous.failure.reason != failure.reason:
                text = "cannot write %s %s of %s, will retry: %s"
                log.warning(text, self.noun, id, bucket.name, failure.reason)
            now = self.services.clock()
            name = destinations[id]
            at = min(now + self.retry_interval, (now // DAY + 1) * DAY)
            self._retries[bucket.id, id] = _Retry(at, failure, bucket, name, fingerprints[name])
        return written

    async def _may_try(self, bucket: int, id: str) -> bool:
        retry = self._retries.get((bucket, id))
        return (
            retry is None
            or retry.at <= self.services.clock()
            or retry.fingerprint != await self._fingerprint(retry.bucket, retry.destination)
        )

    async def _fingerprint(self, bucket: BucketRecord, destination: str) -> int:
        """A number that changes with the configurations of a bucket, the destination, or its policy."""
        metadata = self.services.metadata
        record = await metadata.bucket(destination)
        policy = record and await metadata.bucket_document(record.id, POLICY)
        return hash((await metadata.bucket_document(bucket.id, self.document), record, policy))

    async def _wait_for_retry(self) -> bool:
        """Sleep for up to POLL_INTERVAL. Returns whether a failed report may be tried again."""
        remaining = POLL_INTERVAL
        seq = None
        while self._retries and remaining > FAILING_POLL_INTERVAL:
            await asyncio.sleep(FAILING_POLL_INTERVAL)
            remaining -= FAILING_POLL_INTERVAL
            if seq != (seq := self.services.metadata.iam_seq):
                async for ids in in_turns(self._retries):
                    if await self._may_try(*ids):
                        return True
        await asyncio.sleep(remaining)
        return any(retry.at <= self.services.clock() for retry in self._retries.values())
