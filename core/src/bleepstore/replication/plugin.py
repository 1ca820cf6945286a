"""The built-in plugin with the settings and the background task of bucket replication."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

from bleepstore.admin.replication_checker import CheckRequest, ReplicationChecker
from bleepstore.exchange import Services
from bleepstore.monitoring.failing_work import FailingWork
from bleepstore.plugin import API_VERSION, BackgroundTask, ProblemCheck, SectionSpec, hookimpl
from bleepstore.problems import Problem
from bleepstore.replication import TARGET_FAILING
from bleepstore.replication.target_settings import SECTION, ReplicationSettings

if TYPE_CHECKING:
    from bleepstore.admin.calls import Call, Json


class _Checker(ReplicationChecker):
    async def page(self, call: Call, request: CheckRequest) -> Json:
        from bleepstore.replication.check_calls import check_page  # most servers never need a client

        return await check_page(call, request)


async def _problems(services: Services) -> Sequence[Problem]:
    reads = services.metadata.replication
    if reads is None or not services.metadata.runs_store_tasks:
        return ()
    total, _ = await reads.active_targets()
    if not total:
        await FailingWork.of(services).keep_only(TARGET_FAILING, ())
        return ()
    from bleepstore.replication.target_problems import replication_problems

    return await replication_problems(services, reads)


class ReplicationPlugin:
    name = "replication"
    requires_api = API_VERSION

    @hookimpl
    def bleepstore_sections(self) -> Iterable[SectionSpec]:
        return (SectionSpec(name=SECTION, section=ReplicationSettings),)

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        services.shared[ReplicationChecker] = _Checker()

    @hookimpl
    def bleepstore_background_tasks(self) -> Iterable[BackgroundTask]:
        from bleepstore.replication.sender_task import run_senders

        return (BackgroundTask(name="replication", run=run_senders),)

    @hookimpl
    def bleepstore_problems(self) -> Iterable[ProblemCheck]:
        return (ProblemCheck(name="replication", run=_problems),)


plugin = ReplicationPlugin()
