"""The problems of access logs in ``bleepstore status``."""

from __future__ import annotations

from collections.abc import Iterable

from bleepstore.exchange import Services
from bleepstore.monitoring.failing_work import FailingWork, by_account
from bleepstore.problems import Problem

REFUSED = "access-log-refused"
LINES_DROPPED = Problem(
    kind="access-log-dropped",
    severity="critical",
    text="Access log lines were dropped, so the logs in the target buckets have gaps.",
    remedy='Search the server log for "access log lines" to find the cause. Fix it, then run `bleepstore '
    "status --acknowledge access-log-dropped`.",
    is_loss=True,
)
"""The text is always the same, so that further drops do not write the record again."""


async def show_refused_logs(services: Services, cases: Iterable[tuple[str, str]]) -> None:
    """Report the logs that wait on this node as problems. Each case is the log's owner and the reason."""
    problems = by_account(services, cases, _refused)
    await FailingWork.of(services).set_all(REFUSED, problems, at_once=True, is_of_store=False)


def _refused(account: str, cases: str) -> Problem:
    return Problem(
        kind=REFUSED,
        subject=account,
        severity="warning",
        text=f"Target buckets are refusing access logs, and the oldest lines will be dropped: {cases}.",
        remedy="Allow the writes in the target bucket's policy or public access block. To discard the lines, "
        "delete the files in access-log/refused/ next to the database.",
    )
