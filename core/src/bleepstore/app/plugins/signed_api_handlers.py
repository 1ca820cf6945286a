"""The APIs that plugins add with the hook ``bleepstore_signed_apis``."""

from __future__ import annotations

from collections.abc import Iterable
from functools import cache, partial

from bleepstore.app.plugins.hooks import StartFailed
from bleepstore.app.routing import SERVER_PATHS
from bleepstore.exchange import Handler, Services
from bleepstore.plugin import ApiSpec


def signed_api_handlers(specs: Iterable[ApiSpec], services: Services) -> dict[str, Handler]:
    """Handlers by the prefix of their paths. Raises StartFailed."""
    handlers: dict[str, Handler] = {}
    for spec in specs:
        prefix = spec.prefix
        if not prefix.startswith(SERVER_PATHS):
            raise StartFailed(f"the API at {prefix} is not under {SERVER_PATHS[0]}")
        handlers[prefix] = _built_at_first_request(spec, services)
    return handlers


def _built_at_first_request(spec: ApiSpec, services: Services) -> Handler:
    build = cache(partial(spec.build, services))
    return lambda x: build()(x)
