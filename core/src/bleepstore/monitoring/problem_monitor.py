"""Runs the checks of a node, asks the other nodes, and logs when a problem begins and ends.

The process with the writer role does this in rounds, and shares each result with the other processes
(:mod:`~bleepstore.monitoring.shared_status`). See ``specs/server/problems.md``.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Iterable, Iterator, Mapping, Sequence
from copy import copy
from dataclasses import replace
from pathlib import Path
from time import monotonic

from bleepstore.exchange import Services
from bleepstore.interprocess import system
from bleepstore.interprocess.shared_memory import SharedMemory
from bleepstore.interprocess.status_files import BACKUP_RUNS, SCRUBBED
from bleepstore.metadata import MetadataBusy, MetadataEngine, MetadataUnavailable
from bleepstore.monitoring.replaced_code import find_replaced_code, is_replaced
from bleepstore.monitoring.shared_status import ASKED, FAILED, SharedStatus, shortened
from bleepstore.plugin import ProblemCheck
from bleepstore.problems import BACKED_UP, BackupRun, NodeStatus, Problem
from bleepstore.storage import DiskStatus, NotMounted, StorageBackend, StorageFault, StoreMismatch
from bleepstore.turns import cancel_all, is_set_within

INTERVAL = 10.0
"""Seconds between two rounds."""
POLL_INTERVAL = 1.0
"""Seconds in which the writer notices that another process has asked for a round."""
CHECK_WAIT = 5.0
"""Seconds for which a round waits for a check. After that it uses the last result of the check."""
CHECK_TIMEOUT = 40.0
"""Seconds after which a check is cancelled and is a problem itself."""
ROUND_TIMEOUT = 25.0
"""Seconds for which a request waits for a new round."""
MAX_AGE = 60.0
"""Seconds after which the last round is too old to be trusted."""
STORAGE = "storage-unavailable"
METADATA = "metadata-unavailable"
LAST_ALERT = "last alert"
"""The area of the shared memory with the time of the last alert, and the reason if it did not arrive."""
NO_ROUND = Problem(
    kind="checks-stopped",
    severity="critical",
    text="The process that checks this server does not answer, so this list may be incomplete.",
    remedy="Check the server log, then restart the server.",
)

log = logging.getLogger("bleepstore.problems")


class AlertUrls(tuple[str, ...]):
    """The names of the alert settings that have a URL. It is in ``Services.shared`` if there are any."""


class ProblemMonitor:
    """The list of problems as one process sees it. It is in ``Services.shared``."""

    def __init__(
        self,
        services: Services,
        checks: Iterable[ProblemCheck],
        of_third_parties: Sequence[ProblemCheck] = (),
    ) -> None:
        self._services = services
        self._of_third_parties = of_third_parties
        self._checks = (
            ProblemCheck(name="storage", run=self._check_storage),
            ProblemCheck(name="installed code", run=find_replaced_code),
            *checks,
        )
        self._shared = SharedStatus(SharedMemory.of(services))
        self._started = self._storage_checked = monotonic()
        self._wake = asyncio.Event()
        self._running: dict[int, asyncio.Task[None]] = {}
        self._results: dict[int, Sequence[Problem]] = {}
        """The running checks and their last results, by position."""
        self._since: dict[str, int] = {}
        """When each problem of this node was first reported, by id."""
        self._logged: dict[tuple[str, str], Problem] = {}
        """The problems of the last round, by node and id."""

    async def close(self) -> None:
        await cancel_all(self._running.values())

    # --- in every process -------------------------------------------------------------------------------

    def last(self) -> Sequence[NodeStatus]:
        """The nodes of the last round, this one first."""
        last = self._shared.read()
        nodes = (NodeStatus(node=self._services.metadata.node),) if last is None else last.nodes
        age = monotonic() - (self._started if last is None else last.begun)
        return nodes if age < MAX_AGE else self._outdated(nodes, age)

    async def current(self) -> Sequence[NodeStatus]:
        """The nodes of a round that begins after this call."""
        asked = self._shared.set_time(ASKED)
        self._wake.set()
        while (last := self._shared.read()) is None or last.begun < asked:
            if monotonic() > asked + ROUND_TIMEOUT:
                return self._outdated(self.last(), ROUND_TIMEOUT)
            await asyncio.sleep(0.02)
        return last.nodes

    def _outdated(self, nodes: Sequence[NodeStatus], seconds: float) -> Sequence[NodeStatus]:
        own, *others = nodes
        if all(problem.kind != NO_ROUND.kind for problem in own.problems):
            since = self._services.clock() - int(1000 * seconds)
            own = replace(own, problems=(*own.problems, replace(NO_ROUND, since=since)))
        return (own, *others)

    def worse_than_others(self) -> Sequence[str]:
        """The kinds of problems that fail requests here, if another node has only some of these problems."""
        own, *others = self.last()
        failing = _failing(own)
        is_worse = any(other.answers and _failing(other).keys() < failing.keys() for other in others)
        return sorted(set(failing.values())) if is_worse else ()

    def suspect_storage(self) -> None:
        """Have the next round check the storage."""
        self._shared.set_time(FAILED)

    # --- in the process with the writer role ------------------------------------------------------------

    async def run(self, services: Services) -> None:
        """The background task."""
        last = self._shared.read()  # of the process that had the role before
        if last is not None:
            self._logged = {(node.node, one.id): one for node in last.nodes for one in node.problems}
            self._since = {problem.id: problem.since for problem in last.nodes[0].problems}
        # A single server first answers its first requests. The readiness of a node depends on the list.
        begun = 0.0
        due = monotonic() + (0 if services.metadata.replicated else POLL_INTERVAL)
        while True:
            self._wake.clear()
            if monotonic() >= due or self._shared.time(ASKED) > begun:
                begun = monotonic()
                await self._round(begun)
                due = monotonic() + INTERVAL
            await is_set_within(self._wake, POLL_INTERVAL)

    async def _round(self, begun: float) -> None:
        cluster = self._services.problems.other_nodes
        if cluster is None:
            own, others = await self.own_status(), list[NodeStatus]()
        else:
            own, answers = await asyncio.gather(self.own_status(), cluster.statuses())
            own, *others = map(self._with_times, cluster.with_shares([own, *answers]))
        if any(node.backups or node.backup_schedule for node in (own, *others)):
            from bleepstore.monitoring.backup_history import with_backup_problems

            own, *others = with_backup_problems((own, *others))
            own, *others = (self._with_times(node) if node.answers else node for node in (own, *others))
        self._log_changes((own, *others))
        self._shared.write(begun, (own, *others))
        count = sum(len(node.problems) for node in (own, *others))
        self._services.report("problems", f"{count or 'none'} in the last round")

    async def own_status(self) -> NodeStatus:
        """Run the checks of this node now."""
        for position in range(len(self._checks)):
            if position not in self._running:
                self._running[position] = asyncio.create_task(self._check(position), name="problem-check")
        await asyncio.wait(list(self._running.values()), timeout=CHECK_WAIT)
        services = self._services
        checked = self._checked_problems()
        problems = {problem.id: problem for problem in (*services.problems.recorded(), *checked)}
        if not any(problem.fails_requests for problem in problems.values()):
            problems |= {problem.id: problem for problem in await self._check_metadata()}
        metadata, storage, disks = await asyncio.gather(
            _measures(services.metadata), _measures(services.storage), _disks(services.storage)
        )
        free, size = min(filter(None, map(_space, (metadata, storage))), default=(None, None))
        storage_free, storage_size = _space(storage) or (None, None)
        self._since = {
            id: one.since or self._since.get(id) or services.clock() for id, one in problems.items()
        }
        runs = _backup_runs(services)
        in_folder = _time(storage.get("backed_up_timestamp_seconds") or _file_time(services, BACKED_UP))
        scrubbed = _time(storage.get("scrubbed_timestamp_seconds") or _file_time(services, SCRUBBED))
        at_urls = (run.began for run in runs if run.number and run.outcome == "complete")
        dated = [replace(problem, since=self._since[problem.id]) for problem in problems.values()]
        alerts = tuple(services.shared.get(AlertUrls) or ())
        sent, failure = SharedMemory.of(services).area(LAST_ALERT).read((0, "")) if alerts else (0, "")
        return NodeStatus(
            node=services.metadata.node,
            problems=shortened(self._with_commands(dated, runs)),
            disk_bytes=size,
            disk_free_bytes=free,
            last_backup=max(filter(None, (in_folder, *at_urls)), default=None),
            last_scrub=scrubbed,
            checksum_progress=metadata.get("checksum_progress_ratio"),
            storage_bytes=storage_size,
            storage_free_bytes=storage_free,
            disks=disks,
            alerts=alerts,
            last_alert=sent,
            alert_failure=failure,
            machine=system.this_machine() if services.metadata.replicated else "",
            backups=runs,
            backup_schedule=copy(services.problems.backup_schedule),
        )

    def _checked_problems(self) -> Iterator[Problem]:
        """The results of the checks. If a third party has the id of a built-in problem, both are listed."""
        taken: set[str] = set()
        built_in: list[Problem] = []
        for position, result in self._results.items():
            if self._checks[position] in self._of_third_parties:
                taken.update(problem.id for problem in result)
                yield from result
            else:
                built_in += result
        for problem in built_in:
            if problem.id in taken:
                yield replace(problem, subject=f"{problem.subject} (built-in)".lstrip())
            else:
                yield problem

    def _with_commands(self, problems: list[Problem], runs: Sequence[BackupRun] = ()) -> list[Problem]:
        """The problems with commands that run as printed on this node. A healthy server imports nothing."""
        if not problems:
            return problems
        try:
            from bleepstore.monitoring.printed_commands import PrintedCommands
            from bleepstore.monitoring.recovery_advice import for_backend

            commands = PrintedCommands.of(self._services.settings, runs)
        except Exception:
            if not is_replaced():
                raise
            return problems  # the round must go on, because it reports the upgrade

        def adapted(text: str) -> str:
            return for_backend(text, self._services.settings, self._services.storage.capabilities.layout)

        # The text can quote an error of the metadata engine, with its advice.
        return [
            replace(problem, text=adapted(problem.text), remedy=commands.complete(adapted(problem.remedy)))
            for problem in problems
        ]

    async def _check(self, position: int) -> None:
        check = self._checks[position]
        try:
            async with asyncio.timeout(CHECK_TIMEOUT):
                problems = tuple(await check.run(self._services))
            if wrong := [one for one in problems if not isinstance(one, Problem)]:
                raise TypeError(f"it returned {wrong[0]!r}, which is not a Problem")
            self._results[position] = problems
        except (MetadataBusy, MetadataUnavailable) as outage:  # that is a problem of its own
            log.debug("check %s keeps its last result: %s", check.name, outage)
        except Exception as error:
            log.debug("check %s failed", check.name, exc_info=True)
            reason = "it timed out" if isinstance(error, TimeoutError) else f"{type(error).__name__}: {error}"
            failed = Problem(
                kind="check-failed",
                subject=check.name,
                severity="warning",
                text=f"The check {check.name} is failing, so this list may be incomplete: {reason}",
                remedy="Run `bleepstore admin log-level debug` and read the traceback in the log.",
            )
            known = (one for one in self._results.get(position, ()) if one.kind != failed.kind)
            self._results[position] = (*known, failed)
        finally:
            del self._running[position]

    async def _check_metadata(self) -> Sequence[Problem]:
        try:
            await self._services.metadata.check()
        except (MetadataBusy, MetadataUnavailable) as fault:
            text = f"Requests are failing: {fault}."
            remedy = "Check the server log for the cause."
            return (
                Problem(kind=METADATA, severity="critical", text=text, remedy=remedy, fails_requests=True),
            )
        return ()

    async def _check_storage(self, services: Services) -> Sequence[Problem]:
        """Clouds charge for requests. So an idle gateway asks its upstream only if there is a reason."""
        reason = max(self._shared.time(ASKED), self._shared.time(FAILED))
        if (
            services.storage.capabilities.shared
            and not self._results.get(0)
            and reason < self._storage_checked
        ):
            return ()
        self._storage_checked = monotonic()
        try:
            await services.storage.check()
        except StorageFault as fault:
            text = f"Objects cannot be read or written: {fault}"
            remedy = "Check the disk or the storage service, and the settings in `storage`."
            if isinstance(fault, NotMounted):
                text, remedy = f"{text}.", "Mount the folder again."
            has_lost_marker = isinstance(fault, StoreMismatch) and services.storage.capabilities.shared
            if has_lost_marker and not services.objects.is_watched:
                text = f"Objects cannot be written: {fault}."
                remedy = (
                    "Unless another gateway has replaced this one, stop the server and run "
                    "`bleepstore import --claim DIR`."
                )
            return (
                Problem(kind=STORAGE, severity="critical", text=text, remedy=remedy, fails_requests=True),
            )
        return ()

    def _with_times(self, node: NodeStatus) -> NodeStatus:
        """Add the start times of problems. If the node does not answer, its remedies run on this node."""
        now = self._services.clock()
        problems = [
            replace(one, since=one.since or self._logged.get((node.node, one.id), one).since or now)
            for one in node.problems
        ]
        return replace(node, problems=problems if node.answers else self._with_commands(problems))

    def _log_changes(self, nodes: Sequence[NodeStatus]) -> None:
        before = self._logged
        now = {(node.node, problem.id): problem for node in nodes for problem in node.problems}
        silent = {node.node for node in nodes if not node.answers}
        # The problems of a node do not end because it stops answering.
        self._logged = {key: problem for key, problem in before.items() if key[0] in silent} | now
        for (node, id), problem in now.items():
            if (node, id) not in before or before[node, id].severity != problem.severity:
                level = logging.ERROR if problem.severity == "critical" else logging.WARNING
                log.log(level, "problem %s%s began: %s %s", id, _on(node), problem.text, problem.remedy)
        for node, id in sorted(before.keys() - self._logged.keys()):
            log.warning("problem %s%s ended", id, _on(node))


async def _measures(engine: MetadataEngine | StorageBackend) -> dict[str, float]:
    with contextlib.suppress(Exception):  # the checks report why an engine fails
        async with asyncio.timeout(CHECK_WAIT):
            return {measure.name: measure.value for measure in await engine.measures()}
    return {}


async def _disks(storage: StorageBackend) -> Sequence[DiskStatus]:
    with contextlib.suppress(Exception):  # the checks report why the storage fails
        async with asyncio.timeout(CHECK_WAIT):
            return tuple(await storage.disks())
    return ()


def _space(measures: Mapping[str, float]) -> tuple[int, int] | None:
    """Free bytes and size."""
    if "disk_free_bytes" not in measures:
        return None
    return int(measures["disk_free_bytes"]), int(measures.get("disk_bytes", 0))


def _backup_runs(services: Services) -> Sequence[BackupRun]:
    """The recorded runs, without those of an earlier store in the same directory."""
    if services.directory is None or not any(services.directory.glob(BACKUP_RUNS)):
        return ()
    from bleepstore.monitoring.backup_runs import read_runs

    runs = tuple(read_runs(services.directory).values())
    with contextlib.suppress(Exception):  # the checks report why an engine fails
        return tuple(run for run in runs if run.store in ("", services.metadata.store_id))
    return runs


def _file_time(services: Services, file: Path) -> float | None:
    # If the backend does not keep the time of the last backup or scrub, a file next to the database has it.
    try:
        return None if services.directory is None else (services.directory / file).stat().st_mtime
    except OSError:
        return None


def _time(seconds: float | None) -> int | None:
    return None if seconds is None else int(1000 * seconds)


def _failing(node: NodeStatus) -> dict[str, str]:
    return {problem.id: problem.kind for problem in node.problems if problem.fails_requests}


def _on(node: str) -> str:
    return f" on node {node}" if node else ""
