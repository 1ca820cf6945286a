"""The built-in plugin with the health checks and the entry of the admin API."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from bleepstore.admin.endpoints import Endpoints
from bleepstore.exchange import Services
from bleepstore.optional.bundled_parts import RemovedParts
from bleepstore.plugin import API_VERSION, hookimpl

if TYPE_CHECKING:
    from starlette.routing import BaseRoute


class EndpointsPlugin:
    name = "endpoints"
    requires_api = API_VERSION

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        services.shared[Endpoints] = Endpoints(services)

    @hookimpl
    def bleepstore_routes(self, services: Services) -> Iterable[BaseRoute]:
        from bleepstore.admin.routes import routes, routes_of_removed

        yield from routes(services.shared[Endpoints])
        yield from routes_of_removed(services.shared.get(RemovedParts) or ())


plugin = EndpointsPlugin()
