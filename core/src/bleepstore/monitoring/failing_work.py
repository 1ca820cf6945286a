"""Background work that fails, and becomes a problem if it keeps failing.

The work reports its failures and its successes here. The failures of the store's tasks move with these tasks:
the problems among them are stored in a document among those of IAM, and the next process with that role
begins with them. So a restart or a takeover neither hides a problem nor leaves it on the previous node::

    problems/failing    [{"problem": {"kind": ..., "since": ...}, "holds": null}]
"""

from __future__ import annotations

import asyncio
import contextlib
import json
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import asdict, replace
from math import inf
from time import monotonic

from bleepstore.exchange import Services
from bleepstore.metadata import MetadataBusy, MetadataFull, MetadataOutage, MetadataUnavailable
from bleepstore.metadata.commands import PutIamDocuments
from bleepstore.problems import MORE, Problem
from bleepstore.storage import Unavailable

GRACE_PERIOD = 40.0
"""Seconds for which work must fail before it is a problem."""
MIN_HOLD, MAX_HOLD = 15.0, 120.0
"""Bounds of the seconds for which a restarted task must run to count as recovered."""
MIN_CRASHES = 3
"""A task is a problem only after this many failures in a row."""
UNCONFIRMED = 600.0
"""Seconds after which a problem of the previous process ends, if its work has reported nothing."""
SAVE_INTERVAL = 1.0
MAX_ACCOUNTS = 10
"""Maximum number of accounts with their own problem of one kind."""
MAX_EXAMPLES = 3
"""Maximum number of cases in a problem."""
MAX_TEXT = 400
"""Maximum characters of a case."""
DOCUMENT = "problems/failing"


class _Failure:
    def __init__(self, problem: Problem, *, is_of_store: bool) -> None:
        self.problem = problem
        self.is_of_store = is_of_store
        self.shown_at = inf
        self.ends_at = inf
        self.holds: float | None = None
        """A task counts as recovered this many seconds after its last failure."""
        self.crashes = 0


class FailingWork:
    """The failing work of one process. Get it with :meth:`of`."""

    def __init__(self, services: Services) -> None:
        self._services = services
        self._failures: dict[tuple[str, str], _Failure] = {}
        self._stored: frozenset[str] | None = None
        """The ids in the document. ``None``: it was not read since this process got the role."""
        self._has_failures = asyncio.Event()

    @classmethod
    def of(cls, services: Services) -> FailingWork:
        work: FailingWork | None = services.shared.get(cls)
        if work is None:
            work = services.shared[cls] = cls(services)
        return work

    def failed(self, problem: Problem, *, at_once: bool = False, is_of_store: bool = True) -> None:
        """Report a failure that lasts until :meth:`recovered`. ``at_once``: a retry would not help."""
        failure = self._update(problem, is_of_store=is_of_store)
        remaining = 0 if at_once else GRACE_PERIOD - self._seconds_since(failure)
        failure.shown_at, failure.ends_at = min(failure.shown_at, monotonic() + remaining), inf

    def crashed(self, problem: Problem, *, ran: float, delay: float, is_of_store: bool) -> None:
        """Report that a task has raised an error after ``ran`` seconds, and starts again after ``delay``.

        A task reports no success. It has recovered when it has run for clearly longer than the last time.
        """
        failure = self._update(problem, is_of_store=is_of_store)
        failure.holds = delay + min(max(MIN_HOLD, 2 * ran), MAX_HOLD)
        failure.ends_at, failure.crashes = monotonic() + failure.holds, failure.crashes + 1
        if failure.crashes >= MIN_CRASHES and self._seconds_since(failure) >= GRACE_PERIOD:
            failure.shown_at = 0.0

    def recovered(self, kind: str, subject: str) -> None:
        self._failures.pop((kind, subject), None)

    async def keep_only(self, kind: str, subjects: Collection[str]) -> None:
        """End all other failures of a kind."""
        await self._inherit()
        for name in [name for name in self._failures if name[0] == kind and name[1] not in subjects]:
            del self._failures[name]

    async def set_all(
        self, kind: str, problems: Sequence[Problem], *, at_once: bool = False, is_of_store: bool = True
    ) -> None:
        """Report all present failures of a kind."""
        await self.keep_only(kind, {problem.subject for problem in problems})
        for problem in problems:
            self.failed(problem, at_once=at_once, is_of_store=is_of_store)

    async def problems(self) -> Sequence[Problem]:
        """The failures that have lasted long enough."""
        await self._inherit()
        return [failure.problem for failure in self._shown()]

    async def keep_stored(self) -> None:
        """A task of the store: write the document whenever a problem begins or ends."""
        try:
            while True:
                await self._inherit()
                with contextlib.suppress(MetadataBusy, MetadataFull, MetadataUnavailable):
                    await self._save()
                if not self._failures and not self._stored:
                    self._has_failures.clear()
                    await self._has_failures.wait()
                await asyncio.sleep(SAVE_INTERVAL)
        finally:
            self._hand_over()

    def _update(self, problem: Problem, *, is_of_store: bool) -> _Failure:
        name = problem.kind, problem.subject
        failure = self._failures.get(name)
        if failure is None or failure.ends_at < monotonic():
            since = problem.since or self._services.clock()
            failure = self._failures[name] = _Failure(problem, is_of_store=is_of_store)
        else:
            since = failure.problem.since
        failure.problem = replace(problem, since=since)
        self._has_failures.set()
        return failure

    def _seconds_since(self, failure: _Failure) -> float:
        return (self._services.clock() - failure.problem.since) / 1000

    def _shown(self) -> list[_Failure]:
        now = monotonic()
        self._failures = {name: failure for name, failure in self._failures.items() if failure.ends_at > now}
        runs_store_tasks = self._services.metadata.runs_store_tasks
        return [
            failure
            for failure in self._failures.values()
            if failure.shown_at <= now and (runs_store_tasks or not failure.is_of_store)
        ]

    def _hand_over(self) -> None:
        self._failures = {name: one for name, one in self._failures.items() if not one.is_of_store}
        self._stored = None

    async def _inherit(self) -> None:
        metadata = self._services.metadata
        if self._stored is not None or not metadata.runs_store_tasks:
            return
        document = await metadata.iam_document(DOCUMENT)
        if self._stored is not None:  # a concurrent call was faster, and a failure may have ended since
            return
        ids = set()
        for entry in () if document is None else json.loads(document.body):
            known = {name: value for name, value in entry["problem"].items() if name in Problem.__slots__}
            failure = _Failure(problem := Problem(**known), is_of_store=True)
            failure.holds = entry["holds"]
            failure.shown_at = 0.0
            failure.ends_at = monotonic() + (failure.holds or UNCONFIRMED)
            self._failures[problem.kind, problem.subject] = failure
            ids.add(problem.id)
        self._stored = frozenset(ids)

    async def _save(self) -> None:
        services = self._services
        shown = [failure for failure in self._shown() if failure.is_of_store]
        ids = frozenset(failure.problem.id for failure in shown)
        if self._stored is None or ids == self._stored or not services.metadata.runs_store_tasks:
            return
        if services.metadata.iam_seq is not None:
            entries = [{"problem": asdict(failure.problem), "holds": failure.holds} for failure in shown]
            documents = {DOCUMENT: json.dumps(entries).encode() if entries else None}
            await services.metadata.apply(
                PutIamDocuments(**services.stamp(), documents=documents, unchanged={})
            )
        self._stored = ids


def report_crash(
    services: Services, task: str, error: Exception, *, ran: float, delay: float, per: str
) -> None:
    """Report a crashed task with :meth:`FailingWork.crashed`. ``per`` is from its ``BackgroundTask``."""
    if is_outage(services, error):
        return
    cause: BaseException = error
    while isinstance(cause, BaseExceptionGroup):
        cause = cause.exceptions[0]
    problem = Problem(
        kind="task-failing",
        subject=task,
        severity="warning",
        # Only the type, because the message of a plugin's error can contain a secret.
        text=f"The background task {task} keeps failing with {type(cause).__name__}. Its work is not being "
        "done.",
        remedy="Fix the error shown in the server log. The task is restarted automatically.",
    )
    # A single server stores nothing, because the document could raise its feature level.
    is_of_store = per == "store" and services.metadata.replicated
    FailingWork.of(services).crashed(problem, ran=ran, delay=delay, is_of_store=is_of_store)


def is_outage(services: Services, error: BaseException) -> bool:
    """Whether the only cause of an error is that other nodes do not answer. The cluster reports that."""
    if isinstance(error, BaseExceptionGroup):
        return all(is_outage(services, one) for one in error.exceptions)
    if isinstance(error, Unavailable):
        return lacks_nodes(services)
    return isinstance(error, (MetadataBusy, MetadataOutage))


def lacks_nodes(services: Services) -> bool:
    return services.metadata.is_cut_off or not all(services.metadata.nodes.values())


def account_name(services: Services, owner: str) -> str:
    """The name of the account with this canonical id, for operators."""
    account = services.accounts.by_id(owner)
    return (owner or "unknown") if account is None else account.display_name


def one_line(text: str) -> str:
    """A text that a client or a target has chosen, made fit for the text of a problem."""
    printable = "".join(c if c.isprintable() else " " for c in text[:MAX_TEXT])
    return " ".join(printable.split()).rstrip(".")


def examples(cases: Sequence[str]) -> str:
    """The first cases, and the number of the others."""
    others = len(cases) - MAX_EXAMPLES
    return "; ".join(map(one_line, cases[:MAX_EXAMPLES])) + (f"; and {others:,} more" if others > 0 else "")


def by_account(
    services: Services, cases: Iterable[tuple[str, str]], problem: Callable[[str, str], Problem]
) -> list[Problem]:
    """One problem for each account, so that no account can fill the list.

    ``cases``: the canonical id of an account, and a text. ``problem`` gets a subject and the joined texts.
    """
    texts: dict[str, list[str]] = {}
    for owner, text in cases:
        texts.setdefault(account_name(services, owner), []).append(text)
    return [problem(subject, examples(own)) for subject, own in _bounded(texts).items()]


def _bounded(texts: Mapping[str, list[str]]) -> dict[str, list[str]]:
    names = sorted(texts)
    bounded = {name: sorted(texts[name]) for name in names[:MAX_ACCOUNTS]}
    for name in names[MAX_ACCOUNTS:]:
        bounded.setdefault(MORE, []).extend(sorted(texts[name]))
    return bounded
