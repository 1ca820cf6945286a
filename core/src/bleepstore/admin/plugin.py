"""The built-in plugin with the routes of this package."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from bleepstore.admin.processes import Processes
from bleepstore.exchange import ReplyObserver, Services
from bleepstore.monitoring.problem_monitor import ProblemMonitor
from bleepstore.plugin import API_VERSION, Context, hookimpl

if TYPE_CHECKING:
    from starlette.routing import BaseRoute


class AdminPlugin:
    """Health, schemas, and the admin API."""

    name = "admin"
    requires_api = API_VERSION

    def __init__(self) -> None:
        self._processes: dict[int, Processes] = {}
        """The shared state of each server in this process, by the ``id`` of its settings."""

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        """Register this process in the memory that all workers share."""
        processes = Processes(services.clock(), services.reports)
        self._processes[id(services.settings)] = services.shared[Processes] = processes

    @hookimpl
    def bleepstore_stop(self, services: Services) -> None:
        """Free the place of this process in that memory."""
        processes = self._processes.pop(id(services.settings), None)
        if processes is not None:
            processes.close()

    @hookimpl
    def bleepstore_reply_observers(self, context: Context) -> Iterable[ReplyObserver]:
        """Records requests for ``bleepstore admin requests``."""
        from bleepstore.admin.recent_request_calls import Recorder

        return (Recorder(self._processes[id(context.settings)]),)

    @hookimpl
    def bleepstore_routes(self, context: Context, services: Services) -> Iterable[BaseRoute]:
        """The routes of :mod:`bleepstore.admin.routes`, some of them also at MinIO's paths."""
        from bleepstore.admin.minio_routes import minio_routes
        from bleepstore.admin.routes import admin_api, routes

        own = routes(services, services.shared[ProblemMonitor])
        return (*own, *minio_routes(own), admin_api(services, self._processes[id(services.settings)]))


plugin = AdminPlugin()
