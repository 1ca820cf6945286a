"""The plugin for stores for tests."""

from __future__ import annotations

from collections.abc import Iterable

from bleepstore.exchange import Services
from bleepstore.features import Feature, lazy
from bleepstore.plugin import Context, ProblemCheck, hookimpl
from bleepstore.problems import Problem
from bleepstore.s3.endpoints import Interceptors, RequestWatcher


class RehearsalPlugin(Feature):
    name = "rehearsal"

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        if services.settings.server.for_tests:
            from bleepstore.features.rehearsal.request_log import RequestLog  # other servers do not need it

            services.shared[Services] = services
            services.shared[RequestWatcher] = RequestLog()
            inject = lazy("bleepstore.features.rehearsal.faults.injection.inject")
            services.shared.setdefault(Interceptors, Interceptors()).append(inject)

    @hookimpl
    def bleepstore_problems(self, context: Context) -> Iterable[ProblemCheck]:
        return () if context.settings.server.for_tests else (ProblemCheck(name=self.name, run=_check_mark),)


async def _check_mark(services: Services) -> Iterable[Problem]:
    reads = services.metadata.rehearsal_reads
    if reads is None or not await reads.is_for_tests():
        return ()
    from bleepstore.features.rehearsal.problems import STORE_FOR_TESTS

    return (STORE_FOR_TESTS,)


plugin = RehearsalPlugin()
