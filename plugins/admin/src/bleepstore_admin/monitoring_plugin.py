"""The plugin ``monitoring``: the request log, metrics and alerts."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING

from bleepstore.exchange import ReplyObserver, Services
from bleepstore.interprocess.shared_memory import SharedMemory
from bleepstore.plugin import API_VERSION, BackgroundTask, Context, ProblemCheck, SectionSpec, hookimpl
from bleepstore.problems import Problem

from bleepstore_admin.alerts.alert_settings import SECTION, AlertSettings, configured_alerts
from bleepstore_admin.metrics.counters import FAILING_SOURCES, RequestCounters
from bleepstore_admin.request_log.reply_batches import Entry, ReplyBatches

if TYPE_CHECKING:
    from starlette.routing import BaseRoute


async def _failing_sources(services: Services) -> Iterable[Problem]:
    return [
        Problem(
            kind="metrics-failing",
            subject=plugin,
            severity="warning",
            text=f"Metrics from the plugin {plugin} are omitted: {reason}.",
            remedy="Run `bleepstore admin log-level debug`, request the metrics, and read the log.",
        )
        for plugin, reason in SharedMemory.of(services).area(FAILING_SOURCES).read({}).items()
    ]


class _AlertTasks(list[BackgroundTask]):
    """The tasks of alerts, in ``Services.shared``. They need the services, so the start hook makes them."""


class MonitoringPlugin:
    name = "monitoring"
    requires_api = API_VERSION

    @hookimpl
    def bleepstore_sections(self) -> Iterable[SectionSpec]:
        return (SectionSpec(name=SECTION, section=AlertSettings),)

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        settings = services.settings
        receivers = list[Callable[[Sequence[Entry]], None]]()
        count_probes = None
        if settings.metrics.enabled:
            from bleepstore_admin.metrics.filter_counts import FilterCounts  # commands do not need it

            services.shared[RequestCounters] = counters = RequestCounters(SharedMemory.of(services))
            services.shared[FilterCounts] = FilterCounts(services)
            receivers.append(counters)
            count_probes = counters.count_probes
        which = settings.server.access_log
        if which != "off":
            from bleepstore_admin.request_log.access_log import AccessLog

            formatters = [handler.formatter for handler in logging.getLogger().handlers]
            as_json = any(getattr(formatter, "makes_json", False) for formatter in formatters)
            receivers.append(AccessLog(errors_only=which == "errors", as_json=as_json))
        if receivers:
            services.shared[ReplyBatches] = ReplyBatches(*receivers, count_probes=count_probes)
        alerts = configured_alerts(settings)
        if alerts is not None:
            from bleepstore_admin.alerts.sender import start_alerts

            services.shared[_AlertTasks] = _AlertTasks(start_alerts(services, alerts))

    @hookimpl
    def bleepstore_reply_observers(self, context: Context) -> Iterable[ReplyObserver]:
        from bleepstore_admin.metrics.filter_counts import FilterCounts

        return filter(None, (context.shared.get(ReplyBatches), context.shared.get(FilterCounts)))

    @hookimpl
    def bleepstore_background_tasks(self, context: Context) -> Iterable[BackgroundTask]:
        if context.settings.metrics.enabled:
            from bleepstore_admin.metrics.request_history import keep_history

            yield BackgroundTask(name="request-history", run=keep_history, per="node")
        yield from context.shared.get(_AlertTasks) or ()

    @hookimpl
    def bleepstore_routes(self, services: Services) -> Iterable[BaseRoute]:
        if RequestCounters not in services.shared:
            return ()
        from bleepstore_admin.metrics.metrics_routes import routes

        return routes(services)

    @hookimpl
    def bleepstore_problems(self) -> Iterable[ProblemCheck]:
        return (ProblemCheck(name="metrics", run=_failing_sources),)

    @hookimpl
    def bleepstore_stop(self, services: Services) -> None:
        counters = services.shared.get(RequestCounters)
        if counters is not None:
            from bleepstore_admin.metrics.filter_counts import FilterCounts

            counters.close()
            services.shared[FilterCounts].close()


plugin = MonitoringPlugin()
