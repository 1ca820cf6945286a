"""A plugin of the test server: ``GET /?initial-state`` gives it the state of a new server.

A plugin that keeps data of clients in ``Services.shared`` or in files gives its object there the method
``async def reset_for_tests(self)``. It is called after the store was cleared, while no background task runs.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import Iterable
from dataclasses import dataclass, field

from bleepstore.app.background import BackgroundRunner
from bleepstore.app.provisioning.configured_entries import provision
from bleepstore.auth.users.stored_users import StoredUsers
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, ExchangeWrapper, Handler, Reply, Services
from bleepstore.http.connections.cycle import SAFE_METHODS
from bleepstore.monitoring.failing_work import FailingWork
from bleepstore.plugin import API_VERSION, Context, hookimpl
from bleepstore.s3.other_servers.foreign_requests import may_be_foreign
from bleepstore.upkeep.cleanup import remove_garbage
from bleepstore.upkeep.event_delivery import NewSinks
from bleepstore_admin.processes import Processes

from bleepstore_testing.rehearsal.faults.active_faults import ActiveFaults
from bleepstore_testing.rehearsal.request_log import RequestLog
from bleepstore_testing.server.server import _INITIAL_STATE
from bleepstore_testing.server_process.event_recording import record_declared

WRITE_TIMEOUT = 1.0
"""Seconds for which a reset waits for running writes."""
POLL_INTERVAL = 0.002
"""Seconds between two checks for running writes."""
TASK_DELAY = 0.1
"""Seconds after a reset until the background tasks start. A shorter test does not pay for their start."""


class InitialStatePlugin:
    """Answers ListBuckets with the parameter ``initial-state``."""

    name = "initial-state"
    requires_api = API_VERSION

    @hookimpl
    def bleepstore_exchange_wrappers(self, context: Context) -> Iterable[ExchangeWrapper]:
        """Return the wrapper that answers this request, if this is a server for tests."""
        return (_Resets().answer,) if context.settings.server.for_tests else ()

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        """Accept encryption without a root key, even if other settings rule out ``server.for_tests``."""
        if services.objects.keyring is not None:
            services.objects.keyring.requirement.applies = False


@dataclass(slots=True)
class _Resets:
    lock: asyncio.Lock = field(default_factory=asyncio.Lock)
    position: int = 0
    """The position of the log of requests at the last reset."""

    async def answer(self, x: Exchange, handler: Handler) -> Reply:
        if _INITIAL_STATE not in x.query or x.operation.name != "ListBuckets":
            return await handler(x)
        x.query = {name: value for name, value in x.query.items() if name != _INITIAL_STATE}
        if may_be_foreign(x):
            return await handler(x)
        services = x.services
        if x.identity.access_key != services.settings.auth.access_key:
            raise S3Error("AccessDenied", "Only the root credentials can reset the server.")
        if services.settings.metadata.engine != "sqlite":
            raise S3Error("NotImplemented", "Only a server with the sqlite metadata engine can be reset.")
        async with self.lock:
            await self._end_requests(services)
            background = services.shared[BackgroundRunner]
            await background.stop()
            try:
                await _clear_store(services)
                await _clear_memory(services)
                await provision(services)
                await record_declared(services)
            finally:
                background.start(after=TASK_DELAY)
        return Reply(status=204)

    async def _end_requests(self, services: Services) -> None:
        """Release held requests, and let running writes end. Otherwise they would follow the reset."""
        faults = ActiveFaults.of(services)
        log = RequestLog.of(services)
        for id in list(faults):
            faults.remove(id)
        writes = {x for x in log.running_after(self.position) if x.method not in SAFE_METHODS}
        clock = asyncio.get_running_loop().time
        deadline = clock() + WRITE_TIMEOUT
        while writes and clock() < deadline:
            await asyncio.sleep(POLL_INTERVAL)
            writes.intersection_update(log.running_after(self.position))
        self.position = log.position
        log.clear()


async def _clear_store(services: Services) -> None:
    from bleepstore.sqlite.apply.machine import APPLY

    from bleepstore_testing.server_process.store_clearing import ClearStore, clear_store

    APPLY[ClearStore] = clear_store
    command = ClearStore(**services.stamp(), sinks=json.dumps(services.shared[NewSinks].names))
    if await services.metadata.apply(command):
        await remove_garbage(services)


async def _clear_memory(services: Services) -> None:
    """Reset the state that the server keeps in memory.

    Caches need nothing: they depend on ``iam_seq``, or on ids that are not used again.
    """
    for state in tuple(services.shared.values()):
        if reset := getattr(state, "reset_for_tests", None):
            await reset()
    assert isinstance(services.users, StoredUsers)
    services.users.forget_uses()
    services.shared.pop(FailingWork, None)
    services.reports.clear()
    for problem in services.problems.recorded():
        services.problems.resolve(problem.kind, problem.subject)
    if processes := services.shared.get(Processes):
        processes.set_log_level(0)


plugin = InitialStatePlugin()
