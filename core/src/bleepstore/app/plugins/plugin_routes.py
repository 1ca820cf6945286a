"""The Starlette application for requests that are not S3, with the routes and wrappers of plugins."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import cache, partial
from typing import Any, cast

from bleepstore.admin.endpoints import Endpoints, send_json
from bleepstore.app.plugins.hooks import Hooks, StartFailed
from bleepstore.app.routing import SERVER_PATHS
from bleepstore.exchange import AsgiApplication, Services
from bleepstore.http.bodies.request_body import Receive
from bleepstore.http.reply_writer import Message, Send
from bleepstore.monitoring.replaced_code import UPGRADED, is_replaced
from bleepstore.plugin import ApiSpec, Context


def plugin_routes(
    hooks: Hooks, context: Context, services: Services, apis: Sequence[tuple[str, ApiSpec]]
) -> AsgiApplication:
    """The application, which is built at its first request, because Starlette takes almost 3 MB.

    Health checks and admin calls do not need it. If a plugin of a third party contributes to it, it gets all
    requests, and it is built now, so that mistakes stop the start.
    """
    build = cache(partial(_starlette, hooks, context, services, apis))
    if hooks.has_third_party("routes", "asgi_wrappers"):
        return _explaining_upgrade(build())
    if hooks.has_foreign_paths():
        build()  # a signed API must not hide a route
    endpoints = services.shared.get(Endpoints)

    async def application(scope: Message, receive: Receive, send: Send) -> None:
        endpoint = endpoints.find(scope) if endpoints else None
        await (endpoint or build())(scope, receive, send)

    return _explaining_upgrade(application)


def _explaining_upgrade(application: AsgiApplication) -> AsgiApplication:
    """Ask for a restart if a request fails after an upgrade. Its late imports get another release's code."""

    async def explaining(scope: Message, receive: Receive, send: Send) -> None:
        if scope["type"] != "http":
            await application(scope, receive, send)
            return
        has_begun = is_explained = False

        async def explain() -> None:
            nonlocal is_explained
            is_explained = True
            await send_json(send, 503, {"code": "ServiceUnavailable", "message": UPGRADED})

        async def send_unless_failed(message: Message) -> None:
            nonlocal has_begun
            if not has_begun and message.get("status") == 500 and is_replaced():
                await explain()
            has_begun = True
            if not is_explained:
                await send(message)

        try:
            await application(scope, receive, send_unless_failed)
        except Exception:
            if is_explained:  # Starlette raises the exception after it has replied
                return
            if has_begun or not is_replaced():
                raise
            await explain()

    return explaining


def _starlette(
    hooks: Hooks, context: Context, services: Services, apis: Sequence[tuple[str, ApiSpec]]
) -> AsgiApplication:
    from starlette.applications import Starlette
    from starlette.routing import BaseRoute

    routes = hooks.by_plugin("routes", BaseRoute, context=context, services=services)
    for _, route in routes:
        if not getattr(route, "path", "").startswith(SERVER_PATHS):
            raise StartFailed(
                f"the route {route} is not under {SERVER_PATHS[0]}, so no request could reach it"
            )
    application: Any = Starlette(routes=hooks.checked_routes(routes, apis))
    for wrapper in reversed(hooks.all("asgi_wrappers", callable, context=context)):
        application = cast(Callable[[Any], Any], wrapper)(application)
    return cast(AsgiApplication, application)
