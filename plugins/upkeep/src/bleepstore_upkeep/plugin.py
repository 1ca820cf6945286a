"""The built-in plugin ``upkeep``: the scrub, the scans of a served folder, and the rescans of gateways."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from typing import TYPE_CHECKING, NamedTuple, cast

from bleepstore.admin.readiness import Scans
from bleepstore.exchange import ExchangeWrapper, Services
from bleepstore.plugin import API_VERSION, BackgroundTask, CommandSpec, Context, ProblemCheck, hookimpl
from bleepstore.settings import Settings, UpkeepSettings
from bleepstore.storage import ENDINGS, Layout

if TYPE_CHECKING:
    from bleepstore_upkeep.rescanning.restore_rescan import RestoreRescan
    from bleepstore_upkeep.rescanning.scanner import Scanner

SCRUB_DELAY = 60
"""Maximum seconds after a start before the background scrub continues."""


class _Gateway(NamedTuple):
    """The key in ``Services.shared`` for a gateway's rescan, which other stores do not import."""

    rescan: RestoreRescan


class _ServedBucket(NamedTuple):
    """The key in ``Services.shared`` for the task of a served bucket."""

    pruner: BackgroundTask


class UpkeepPlugin:
    name = "upkeep"
    requires_api = API_VERSION

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        if services.objects is not None and services.objects.is_watched:
            from bleepstore_upkeep.rescanning.scanner import Scanner

            services.shared[Scans] = Scanner(services)
        elif services.objects is not None and services.objects._lists_cloud:
            from bleepstore_upkeep.rescanning.row_pruner import prune_rows

            services.shared[_ServedBucket] = _ServedBucket(BackgroundTask(name="prune", run=prune_rows))
        elif services.objects is not None and services.storage.capabilities.layout is Layout.NATIVE:
            from bleepstore_upkeep.rescanning.restore_rescan import RestoreRescan

            services.shared[_Gateway] = _Gateway(RestoreRescan())

    @hookimpl
    def bleepstore_exchange_wrappers(self, context: Context) -> Iterable[ExchangeWrapper]:
        if gateway := context.shared.get(_Gateway):
            return (gateway.rescan.wrap,)
        scanner = _scanner(context)
        return () if scanner is None else (scanner.guard.wrap,)

    @hookimpl
    def bleepstore_background_tasks(self, context: Context) -> Iterable[BackgroundTask]:
        tasks = []
        if _is_scrubbed(context.settings):
            tasks.append(_scrub_task(context.settings.upkeep))
        if scanner := _scanner(context):
            tasks.append(BackgroundTask(name="scan", run=scanner.run))
        if gateway := context.shared.get(_Gateway):
            tasks.append(BackgroundTask(name="rescan", run=gateway.rescan.run))
        if served := context.shared.get(_ServedBucket):
            tasks.append(served.pruner)
        return tasks

    @hookimpl
    def bleepstore_problems(self, context: Context) -> Iterable[ProblemCheck]:
        if gateway := context.shared.get(_Gateway):
            return (ProblemCheck(name="rescan", run=gateway.rescan.problems),)
        scanner = _scanner(context)
        return () if scanner is None else (ProblemCheck(name="scan", run=scanner.problems),)

    @hookimpl
    def bleepstore_commands(self) -> Iterable[CommandSpec]:
        text = "read and check all stored data, even while the server is running"
        return (
            CommandSpec(
                name="scrub",
                help=text,
                module="bleepstore_upkeep.scrubbing.scrub_command",
                store=True,
                group="Backup and repair",
                examples=("bleepstore scrub ./data",),
            ),
        )


def _scanner(context: Context) -> Scanner | None:
    """The scanner, if the store serves a folder. Other stores import nothing for scans."""
    return cast("Scanner | None", Scans.of(context.shared))


def _is_scrubbed(settings: Settings) -> bool:
    """Whether the background scrub runs. By default only on local storage: others may charge for reads."""
    days = settings.upkeep.scrub_days
    is_configured = "upkeep.scrub_days" in settings.sources or days != UpkeepSettings().scrub_days
    return days > 0 and (is_configured or settings.storage.backend == "local")


def _scrub_task(upkeep: UpkeepSettings) -> BackgroundTask:
    """The scrub's task. It imports and reads nothing at the start, and in a new store waits one slice."""
    has_waited = False

    async def run(services: Services) -> None:
        nonlocal has_waited
        if services.storage.capabilities.shared:
            return
        if not has_waited:
            services.report("scrub", "waiting for its next slice")
            turn = upkeep.scrub_days * 24 * 3600 / len(ENDINGS)
            await asyncio.sleep(turn if services.metadata.fresh else min(upkeep.interval, SCRUB_DELAY))
            has_waited = True
        from bleepstore_upkeep.scrubbing.background_scrub import scrub_periodically

        await scrub_periodically(services, upkeep.scrub_days)

    return BackgroundTask(name="scrub", run=run, per="node")


plugin = UpkeepPlugin()
