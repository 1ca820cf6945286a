"""The Starlette routes of the health checks and the admin API.

Probes, init containers and ``mc`` request paths of MinIO, which work if no bucket is named ``minio``.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from starlette.requests import Request
from starlette.responses import JSONResponse, Response
from starlette.routing import Route

from bleepstore.admin.endpoints import ADMIN_PATH, Endpoints
from bleepstore.optional.bundled_parts import BundledPart

NO_ADMIN_API = (
    "BleepStore does not implement MinIO's admin API. Manage users and access keys with AWS's IAM API at "
    "this address (aws iam), and the server with its configuration and the bleepstore command."
)


class PlaceholderRoute(Route):
    """Answers 501 unless a plugin serves the path."""


def routes(endpoints: Endpoints) -> list[Route]:
    # Not a Mount: it would hide the routes of other plugins below the same path.
    return [
        *(
            Route(path, check, methods=["GET"], name="live" if path.endswith("live") else "ready")
            for path, check in endpoints.health_checks.items()
        ),
        PlaceholderRoute("/minio/admin/{path:path}", _no_admin_api, methods=["GET", "PUT", "POST", "DELETE"]),
        _admin_route(endpoints),
    ]


def _admin_route(endpoints: Endpoints) -> Route:
    route = Route(ADMIN_PATH + "{path:path}", endpoints.admin_api)
    # Starlette's pattern does not match a line break, but a name in the path can contain "%0A".
    route.path_regex = re.compile(route.path_regex.pattern, re.DOTALL)
    return route


def routes_of_removed(parts: Iterable[BundledPart]) -> Iterator[Route]:
    """Routes that answer 501 at the paths of plugins that are not installed."""
    for part in parts:
        message = f"This path needs the plugin {part.name}, which is not installed on this server."
        refusal = JSONResponse({"code": "NotImplemented", "message": message}, status_code=501)
        for path in part.routes:
            yield PlaceholderRoute(path, refusal)


async def _no_admin_api(request: Request) -> Response:
    """An error in the format that ``mc admin`` expects."""
    return JSONResponse({"Code": "NotImplemented", "Message": NO_ADMIN_API}, status_code=501)
