"""``GET /_bleepstore/metrics``: who may read the metrics. The first request imports the code of the page."""

from __future__ import annotations

from bleepstore.auth.users.default_keys import is_local_origin
from bleepstore.exchange import Services
from bleepstore.http.forwarded import PROXY_HEADERS
from bleepstore.secret import Secret
from starlette.requests import Request
from starlette.responses import PlainTextResponse, Response
from starlette.routing import Route

REFUSAL = (
    "Requests for metrics from other machines or through a proxy need the header "
    "'Authorization: Bearer TOKEN' with the value of the setting metrics.token.\n"
)
PATHS = ("/_bleepstore/metrics", "/minio/v2/metrics/cluster", "/minio/v2/metrics/node")


def routes(services: Services) -> list[Route]:
    """The routes of one server, with MinIO's paths for the same response."""

    async def metrics(request: Request) -> Response:
        if not _may_read(request, services.settings.metrics.token):
            return PlainTextResponse(REFUSAL, status_code=403)
        from bleepstore_admin.metrics.prometheus import metrics_page

        page, kind = await metrics_page(services, request.headers.get("accept", ""))
        return Response(page, headers={"content-type": kind})

    return [Route(path, metrics) for path in PATHS]


def _may_read(request: Request, token: Secret | None) -> bool:
    """Allow clients with the token, and clients on this machine that use its name and no proxy."""
    kind, _, given = request.headers.get("authorization", "").partition(" ")
    if token is not None and kind.lower() == "bearer" and token.matches(given.strip()):
        return True
    if request.client is None or not PROXY_HEADERS.isdisjoint(request.headers):
        return False
    names = (request.client.host, request.headers.get("host", ""))
    return all(
        is_local_origin(f"http://{f'[{name}]' if name.count(':') > 1 and name[0] != '[' else name}")
        for name in names
    )
