"""All hooks that a plugin can implement. :mod:`bleepstore.plugin` has the specs that they return.

Hooks run when the server starts or stops, or once at their first use. No hook runs for each request. The
lists that plugins return are joined in the order of plugin names, with the built-in plugins first. A hook
with ``tryfirst`` comes before all others, one with ``trylast`` after all others. The server does not start if
a plugin has a misspelt hook.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

import pluggy

from bleepstore.plugin import PROJECT

if TYPE_CHECKING:
    from starlette.routing import BaseRoute

    from bleepstore.admin_calls import CallSpec
    from bleepstore.dialects import DialectSpec
    from bleepstore.events import EventSink
    from bleepstore.exchange import (
        AddressResolver,
        Authenticator,
        Authorizer,
        ExchangeWrapper,
        Operation,
        ReplyObserver,
        Services,
    )
    from bleepstore.imports import ImportSpec
    from bleepstore.metrics import MetricSource
    from bleepstore.notifications import TargetSpec
    from bleepstore.plugin import (
        ApiSpec,
        BackgroundTask,
        CommandSpec,
        ConsoleSpec,
        Context,
        KeyProviderSpec,
        ListingSpec,
        MetadataSpec,
        ProblemCheck,
        SectionSpec,
        StorageSpec,
        StorageWrapper,
    )

hookspec = pluggy.HookspecMarker(PROJECT)


@hookspec
def bleepstore_storage_backends() -> Iterable[StorageSpec]:
    """Return storage backends, which ``storage.backend`` selects by name."""
    return ()


@hookspec
def bleepstore_storage_wrappers(context: Context) -> Iterable[StorageWrapper]:
    """Return wrappers around the storage backend. The first is the outermost."""
    return ()


@hookspec
def bleepstore_metadata_engines() -> Iterable[MetadataSpec]:
    """Return metadata engines, which ``metadata.engine`` selects by name."""
    return ()


@hookspec
def bleepstore_key_providers() -> Iterable[KeyProviderSpec]:
    """Return key providers for SSE-KMS, which ``encryption.kms`` selects by name."""
    return ()


@hookspec
def bleepstore_sections() -> Iterable[SectionSpec]:
    """Return top-level configuration sections for this plugin's settings."""
    return ()


@hookspec
def bleepstore_commands() -> Iterable[CommandSpec]:
    """Return subcommands of ``bleepstore``."""
    return ()


@hookspec
def bleepstore_authenticators(context: Context) -> Iterable[Authenticator]:
    """Return authenticators. They are called in order until one recognizes the request."""
    return ()


@hookspec
def bleepstore_authorizers(context: Context) -> Iterable[Authorizer]:
    """Return authorizers. All of them vote on every access, and a single deny is enough."""
    return ()


@hookspec
def bleepstore_dialects() -> Iterable[DialectSpec]:
    """Return the rules of other S3 servers, which ``server.dialect`` can choose."""
    return ()


@hookspec
def bleepstore_operations(context: Context) -> Iterable[Operation]:
    """Return operations: rows of the table that routes requests to handlers."""
    return ()


@hookspec
def bleepstore_listings() -> Iterable[ListingSpec]:
    """Return extra elements for the objects in listings, which clients request with a query parameter."""
    return ()


@hookspec
def bleepstore_address_resolvers(context: Context) -> Iterable[AddressResolver]:
    """Return resolvers, which find bucket and key for a host and a path, before the built-in resolver."""
    return ()


@hookspec
def bleepstore_exchange_wrappers(context: Context) -> Iterable[ExchangeWrapper]:
    """Return wrappers around the handlers of all operations. The first is the outermost."""
    return ()


@hookspec
def bleepstore_reply_observers(context: Context) -> Iterable[ReplyObserver]:
    """Return functions that are called after every reply."""
    return ()


@hookspec
def bleepstore_routes(context: Context, services: Services) -> Iterable[BaseRoute]:
    """Return Starlette routes below ``/_bleepstore/``, for requests that are not S3."""
    return ()


@hookspec
def bleepstore_admin_calls(context: Context) -> Iterable[CallSpec]:
    """Return admin API calls, which the server authenticates and authorizes."""
    return ()


@hookspec
def bleepstore_signed_apis(context: Context) -> Iterable[ApiSpec]:
    """Return APIs with their own paths and formats, whose requests are signed like requests to S3."""
    return ()


@hookspec
def bleepstore_metrics(context: Context) -> Iterable[MetricSource]:
    """Return functions whose metric families are added to ``/_bleepstore/metrics``."""
    return ()


@hookspec
def bleepstore_asgi_wrappers(context: Context) -> Sequence[object]:
    """Return ASGI middleware ``(ASGIApp) -> ASGIApp`` for routes that are not S3. The first is outermost."""
    return ()


@hookspec
def bleepstore_background_tasks(context: Context) -> Iterable[BackgroundTask]:
    """Return tasks that run in the background, in one process of each node or of the whole cluster."""
    return ()


@hookspec
def bleepstore_problems(context: Context) -> Iterable[ProblemCheck]:
    """Return checks, which find the problems that ``bleepstore status`` shows."""
    return ()


@hookspec
def bleepstore_consoles() -> Iterable[ConsoleSpec]:
    """Return a console. Only the first one runs: a plugin with ``tryfirst`` replaces the built-in console."""
    return ()


@hookspec
def bleepstore_event_sinks(context: Context) -> Iterable[EventSink]:
    """Return event sinks, which receive bucket events."""
    return ()


@hookspec
def bleepstore_notification_targets() -> Iterable[TargetSpec]:
    """Return notification target types, which ``notifications.targets.NAME.type`` selects by name."""
    return ()


@hookspec
def bleepstore_import_sources() -> Iterable[ImportSpec]:
    """Return directory formats that ``bleepstore import`` reads, with versions and settings."""
    return ()


@hookspec
def bleepstore_start(services: Services) -> None:
    """Prepare the plugin before the first request. If this raises, the server does not start."""


@hookspec
def bleepstore_stop(services: Services) -> None:
    """Release the resources acquired in ``bleepstore_start``. Called once, even if startup failed."""
