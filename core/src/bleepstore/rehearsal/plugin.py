"""The plugin for stores for tests."""

from __future__ import annotations

from collections.abc import Iterable

from bleepstore.app.feature import Feature, lazy
from bleepstore.exchange import ExchangeWrapper, Operation, Services
from bleepstore.http.rehearsal_hooks import RehearsalHooks
from bleepstore.plugin import BackgroundTask, Context, ProblemCheck, hookimpl
from bleepstore.problems import Problem
from bleepstore.settings import Settings
from bleepstore.upkeep.due_work import add_due_work

_COLD = "bleepstore.rehearsal.cold"


class RehearsalPlugin(Feature):
    name = "rehearsal"

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        hooks = RehearsalHooks()
        if services.settings.server.for_tests:
            from bleepstore.rehearsal.logged_entry import LoggedEntry  # other servers do not need these
            from bleepstore.rehearsal.request_log import RequestLog

            services.shared[Services] = services
            services.shared[RequestLog] = RequestLog()
            inject = lazy("bleepstore.rehearsal.faults.injection.inject")
            hooks = hooks._replace(entry=LoggedEntry, intercept=inject)
            if services.settings.server.lenient:
                from bleepstore.rehearsal.leniency import Leniency
                from bleepstore.rehearsal.lenient_signatures import accept_invented_signatures

                # With for_tests, the start has already refused a store without the mark.
                services.shared[Leniency] = leniency = Leniency()
                accept_invented_signatures(services)
                if keyring := services.objects.keyring:
                    keyring.is_lenient = lambda: leniency.is_on
                hooks = hooks._replace(leniency=leniency)
        if _archives(services.settings):
            hooks = hooks._replace(
                check_replaced_read=lazy(f"{_COLD}.archived_reads.guard_replaced"),
                optional_attributes=lazy(f"{_COLD}.archived_reads.restore_statuses"),
            )
            add_due_work(services, "restores", lazy(f"{_COLD}.due_restores.settle_aged"))
        services.shared[RehearsalHooks] = hooks

    @hookimpl
    def bleepstore_operations(self, context: Context) -> Iterable[Operation]:  # type: ignore[override]
        """This override needs the settings, unlike the base class."""
        if not _archives(context.settings):
            return ()
        from bleepstore.rehearsal.cold.restore_object import ROW

        return (ROW,)

    @hookimpl
    def bleepstore_exchange_wrappers(self, context: Context) -> Iterable[ExchangeWrapper]:
        wrappers = [lazy(f"{_COLD}.archived_reads.guard_archive")] if _archives(context.settings) else []
        if context.settings.server.for_tests:
            wrappers.append(lazy("bleepstore.rehearsal.faults.authorized_effects.apply_effects"))
        return wrappers

    @hookimpl
    def bleepstore_background_tasks(self, context: Context) -> Iterable[BackgroundTask]:
        task = BackgroundTask(name="restores", run=lazy(f"{_COLD}.due_restores.run"))
        return (task,) if _archives(context.settings) else ()

    @hookimpl
    def bleepstore_problems(self, context: Context) -> Iterable[ProblemCheck]:
        return () if context.settings.server.for_tests else (ProblemCheck(name=self.name, run=_check_mark),)


def _archives(settings: Settings) -> bool:
    return settings.storage.cold_classes == "archive"


async def _check_mark(services: Services) -> Iterable[Problem]:
    reads = services.metadata.rehearsal_reads
    if reads is None or not await reads.is_for_tests():
        return ()
    from bleepstore.rehearsal.problems import STORE_FOR_TESTS

    return (STORE_FOR_TESTS,)


plugin = RehearsalPlugin()
