"""The plugin ``admin``: the admin calls, the trace and their commands."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from importlib import import_module
from typing import TYPE_CHECKING

from bleepstore.admin.call_registry import FirstCalls
from bleepstore.exchange import ReplyObserver, Services
from bleepstore.interprocess.shared_memory import SharedMemory
from bleepstore.plugin import API_VERSION, CommandSpec, Context, hookimpl
from bleepstore.s3.endpoints import ServerStart

from bleepstore_admin.commands.command_table import COMMANDS
from bleepstore_admin.processes import Processes

if TYPE_CHECKING:
    from bleepstore.admin_calls import CallSpec
    from starlette.routing import BaseRoute

CALL_MODULES = (
    "status server configuration usage upload search folder allowed_change own_folder recent_request "
    "history move alert"
)
"""Each name is a module ``NAME_calls`` of the package ``calls``."""


def _status_calls() -> Sequence[CallSpec]:
    from bleepstore_admin.calls.status_calls import CALLS

    return CALLS


class AdminPlugin:
    name = "admin"
    requires_api = API_VERSION
    commands = COMMANDS

    @hookimpl
    def bleepstore_commands(self) -> Iterable[CommandSpec]:
        return self.commands

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        """Register this process in the memory that all workers share."""
        processes = Processes(SharedMemory.of(services), services.clock(), services.reports)
        services.shared[Processes] = processes
        services.shared[ServerStart] = ServerStart(processes.started)
        services.shared[FirstCalls] = FirstCalls(_status_calls)

    @hookimpl
    def bleepstore_stop(self, services: Services) -> None:
        """Free the place of this process in that memory."""
        processes = services.shared.get(Processes)
        if processes is not None:
            processes.close()

    @hookimpl
    def bleepstore_reply_observers(self, context: Context) -> Iterable[ReplyObserver]:
        """Records requests for ``bleepstore admin requests``."""
        from bleepstore_admin.tracing.request_recorder import Recorder

        return (Recorder(context.shared[Processes]),)

    @hookimpl
    def bleepstore_admin_calls(self) -> Iterable[CallSpec]:
        """The calls about the server itself."""
        for name in CALL_MODULES.split():
            yield from import_module(f"bleepstore_admin.calls.{name}_calls").CALLS

    @hookimpl
    def bleepstore_routes(self) -> Iterable[BaseRoute]:
        from bleepstore_admin.schema_route import ROUTE

        return (ROUTE,)


plugin = AdminPlugin()
