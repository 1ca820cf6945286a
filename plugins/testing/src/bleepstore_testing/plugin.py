"""The plugin ``rehearsal``: stores for tests, and the commands ``plugin`` and ``conformance``."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from bleepstore.app.feature import Feature, lazy
from bleepstore.exchange import ExchangeWrapper, Operation, Services
from bleepstore.http.rehearsal_hooks import RehearsalHooks
from bleepstore.plugin import BackgroundTask, CommandSpec, Context, ProblemCheck, hookimpl
from bleepstore.problems import Problem
from bleepstore.settings import Settings
from bleepstore.upkeep.due_work import add_due_work

if TYPE_CHECKING:
    from bleepstore.admin_calls import CallSpec

_COLD = "bleepstore_testing.rehearsal.cold"


class RehearsalPlugin(Feature):
    name = "rehearsal"
    commands = (
        CommandSpec(
            name="plugin",
            help="generate the source code for a new plugin",
            module="bleepstore_testing.templates.command",
            group="Tools",
            examples=("bleepstore plugin new backend tape  # writes the package bleepstore-backend-tape",),
        ),
        CommandSpec(
            name="conformance",
            help="run the S3 conformance kit against any server",
            module="bleepstore_testing.kits.conformance_command",
            group="Tools",
            examples=("bleepstore conformance --endpoint http://127.0.0.1:9000 -k list_buckets",),
        ),
    )

    @hookimpl
    def bleepstore_admin_calls(self) -> Iterable[CallSpec]:
        from bleepstore_testing.rehearsal.admin_calls import CALLS

        return CALLS

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        hooks = RehearsalHooks()
        if services.settings.server.for_tests:
            from bleepstore_testing.rehearsal.logged_entry import (
                LoggedEntry,  # other servers do not need these
            )
            from bleepstore_testing.rehearsal.request_log import RequestLog
            from bleepstore_testing.rehearsal.roles.active_roles import ActiveRoles, with_roles

            services.shared[Services] = services
            services.shared[RequestLog] = RequestLog()
            inject = lazy("bleepstore_testing.rehearsal.faults.injection.inject")
            services.shared[ActiveRoles] = ActiveRoles()
            hooks = hooks._replace(
                entry=LoggedEntry,
                intercept=lambda x, handler: with_roles(x, lambda x: inject(x, handler)),
                intercept_control=with_roles,
            )
            if services.settings.server.lenient:
                from bleepstore_testing.rehearsal.leniency import Leniency
                from bleepstore_testing.rehearsal.lenient_signatures import accept_invented_signatures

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
        # This override needs the settings, unlike the base class.
        if not _archives(context.settings):
            return ()
        from bleepstore_testing.rehearsal.cold.restore_object import ROW

        return (ROW,)

    @hookimpl
    def bleepstore_exchange_wrappers(self, context: Context) -> Iterable[ExchangeWrapper]:
        wrappers = [lazy(f"{_COLD}.archived_reads.guard_archive")] if _archives(context.settings) else []
        if context.settings.server.for_tests:
            wrappers.append(lazy("bleepstore_testing.rehearsal.faults.authorized_effects.apply_effects"))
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
    from bleepstore_testing.rehearsal.problems import STORE_FOR_TESTS

    return (STORE_FOR_TESTS,)


plugin = RehearsalPlugin()
