"""The APIs that plugins add with the hook ``bleepstore_signed_apis``."""

from __future__ import annotations

from functools import cache, partial

from bleepstore.app.plugins.hooks import Hooks, StartFailed
from bleepstore.app.routing import SERVER_PATHS
from bleepstore.exchange import Handler, Services
from bleepstore.plugin import ApiSpec, Context


def signed_api_handlers(hooks: Hooks, context: Context, services: Services) -> dict[str, Handler]:
    """Handlers by the prefix of their paths. Raises StartFailed."""
    handlers: dict[str, Handler] = {}
    for spec in hooks.all("signed_apis", ApiSpec, context=context):
        prefix = spec.prefix
        if not prefix.startswith(SERVER_PATHS):
            raise StartFailed(f"the API at {prefix} is not under {SERVER_PATHS[0]}")
        if any(other.startswith(prefix) or prefix.startswith(other) for other in handlers):
            raise StartFailed(f"two plugins provide an API at {prefix}: disable one in plugins.disabled")
        handlers[prefix] = _built_at_first_request(spec, services)
    return handlers


def _built_at_first_request(spec: ApiSpec, services: Services) -> Handler:
    build = cache(partial(spec.build, services))
    return lambda x: build()(x)
