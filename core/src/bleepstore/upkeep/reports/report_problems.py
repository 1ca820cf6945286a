"""The problems of inventory reports, storage class analyses and access logs."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterable
from typing import Literal, NamedTuple

from bleepstore.auth.actions import POLICY
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord
from bleepstore.monitoring.failing_work import FailingWork, by_account
from bleepstore.problems import Problem
from bleepstore.turns import in_turns

FAILING_POLL_INTERVAL = 5.0
"""Seconds between two checks whether the cause of a failed report may be corrected."""
_REPORTS = {"inventory": "Inventory reports", "analytics": "Storage class analyses"}
_RETRIES = {"inventory": "every 10 minutes", "analytics": "every hour"}


class FailedReport(NamedTuple):
    at: int
    reason: str
    bucket: BucketRecord
    destination: str
    settings: int
    """The result of :func:`settings_of` before the attempt."""
    is_outage: bool
    """Other nodes did not answer. The cluster reports that."""

    async def has_new_settings(self, services: Services, document: str) -> bool:
        return self.settings != await settings_of(services, self.bucket.id, document, self.destination)


async def settings_of(services: Services, bucket: int, document: str, destination: str) -> int:
    """A number that changes with the configuration of a report, its destination, or the policy there."""
    metadata = services.metadata
    record = await metadata.bucket(destination)
    policy = record and await metadata.bucket_document(record.id, POLICY)
    return hash((await metadata.bucket_document(bucket, document), record, policy))


async def wait_for_change(
    services: Services, document: str, failures: Collection[FailedReport], seconds: float
) -> bool:
    """Sleep for ``seconds``. Returns ``True`` earlier if the settings of a failed report have changed."""
    seq = None
    while failures and seconds > FAILING_POLL_INTERVAL:
        await asyncio.sleep(FAILING_POLL_INTERVAL)
        seconds -= FAILING_POLL_INTERVAL
        if seq != (seq := services.metadata.iam_seq):
            async for failure in in_turns(failures):
                if await failure.has_new_settings(services, document):
                    return True
    await asyncio.sleep(seconds)
    return False


async def show_failed(
    services: Services,
    kind: Literal["inventory", "analytics"],
    failures: Iterable[tuple[tuple[int, str], FailedReport]],
) -> None:
    """``failures``: all of this kind, each after the ids of its bucket and its configuration."""

    def problem(account: str, cases: str) -> Problem:
        return Problem(
            kind=f"{kind}-failing",
            subject=account,
            severity="warning",
            text=f"{_REPORTS[kind]} are not written: {cases}.",
            remedy="Correct the cause, or delete the configuration. The server tries again after a change of "
            f"the configuration, the destination bucket or its policy, and {_RETRIES[kind]}.",
        )

    cases = (
        (failure.bucket.owner, f"{id} of {failure.bucket.name}: {failure.reason}")
        for (_, id), failure in failures
        if not failure.is_outage
    )
    problems = by_account(services, cases, problem)
    await FailingWork.of(services).set_all(f"{kind}-failing", problems, at_once=True)


async def show_refused_logs(services: Services, cases: Iterable[tuple[str, str]]) -> None:
    """``cases``: the owner of each log that waits on this node, and the reason."""

    def problem(account: str, cases: str) -> Problem:
        return Problem(
            kind="access-log-refused",
            subject=account,
            severity="warning",
            text=f"Target buckets refuse access logs, and the oldest lines will be dropped: {cases}.",
            remedy="Allow the writes in the policy or the public access block of the target bucket. To give "
            "up the lines, delete the files in access-log/refused/ next to the database.",
        )

    problems = by_account(services, cases, problem)
    await FailingWork.of(services).set_all("access-log-refused", problems, at_once=True, is_of_store=False)


def lines_dropped() -> Problem:
    """The text is always the same, so that further drops do not write the record again."""
    return Problem(
        kind="access-log-dropped",
        severity="critical",
        text="Lines of access logs were dropped, so the logs in the target buckets have gaps.",
        remedy='The server\'s log has the cause, in a line with "lines of access logs". Correct it, then run '
        "`bleepstore status --acknowledge access-log-dropped`.",
        is_loss=True,
    )
