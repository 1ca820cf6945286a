"""The names that plugins have in a running server. Only a server with third-party plugins imports this."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, TypeAlias, TypeVar

from bleepstore.access import Scope
from bleepstore.app.plugins.hook_results import WrongContribution, blamed_on
from bleepstore.app.plugins.name_owners import CORE, PATH, Name, Owners
from bleepstore.app.plugins.plugin_manager import Manager
from bleepstore.exchange import Operation
from bleepstore.plugin import ApiSpec, ListingSpec
from bleepstore.s3.router import OperationTable

if TYPE_CHECKING:
    from starlette.routing import BaseRoute

    from bleepstore.admin_calls import CallSpec

T = TypeVar("T")
Offers: TypeAlias = Sequence[tuple[str, T]]
"""The results of a hook, each with the name of its plugin."""

ADMIN_CALL = "admin call"
QUERY_NAME = "query name"
OTHER_ACTIONS = ("ChangeAnyJob", "CreateSnapshot", "DeleteSnapshot", "ReadSnapshot", "TraceRequests")
"""The actions ``bleepstore:NAME`` that no built-in admin call has as its name.

A permission for a plugin's call with such a name would also open the built-in feature.
"""
_TARGETS = {Scope.SERVICE: "/", Scope.BUCKET: "/BUCKET", Scope.OBJECT: "/BUCKET/KEY"}


def check_names(
    manager: Manager,
    offers: Offers[T],
    names_of: Callable[[T], Iterable[Name]],
    of_core: Iterable[Name] = (),
) -> None:
    """Raise StartFailed if a third-party plugin has a name that is taken."""
    owners = Owners()
    for plugin, offer in offers:
        if plugin in manager.built_ins:
            owners.add(manager.title(plugin), names_of(offer))
    owners.add(CORE, of_core)
    for plugin, offer in offers:
        if plugin not in manager.built_ins:
            with blamed_on(plugin):
                owners.claim(manager.title(plugin), names_of(offer))


def check_named(manager: Manager, kind: str, offers: Offers[Any], of_core: Iterable[str] = ()) -> None:
    """:func:`check_names` for objects that have only their ``name``, such as event sinks."""
    core_names = [Name(kind, name) for name in of_core]
    check_names(manager, offers, lambda offer: [Name(kind, offer.name)], core_names)


def _choose(
    manager: Manager,
    offers: Offers[T],
    names_of: Callable[[T], Iterable[Name]],
    is_placeholder: Callable[[str, T], bool],
    of_core: Iterable[Name] = (),
) -> list[T]:
    """:func:`check_names`, and omit each built-in placeholder that a third-party plugin replaces."""
    of_third_parties = Owners()
    for plugin, offer in offers:
        if plugin not in manager.built_ins:
            of_third_parties.add(plugin, names_of(offer))

    chosen = []
    for plugin, offer in offers:
        gives_way = plugin in manager.built_ins and is_placeholder(plugin, offer)
        if not (gives_way and any(map(of_third_parties.has, names_of(offer)))):
            chosen.append((plugin, offer))
    check_names(manager, chosen, names_of, of_core)
    return [offer for _, offer in chosen]


# --- operations and listings ------------------------------------------------------------------------


def operation_table(manager: Manager, rows: Offers[Operation]) -> OperationTable:
    """A plugin replaces the rows that return 501, and those of disabled features. Raises StartFailed."""

    def is_placeholder(plugin: str, row: Operation) -> bool:
        return row.handler is None or plugin in manager.disabled_features

    chosen = _choose(manager, rows, _operation_names, is_placeholder)
    return OperationTable(chosen, replaced=[row for _, row in rows if row not in chosen])


def _operation_names(row: Operation) -> Iterator[Name]:
    for name in (row.name, *row.aliases):
        yield Name("operation", name)
    request = f"{row.method} {_TARGETS[row.scope]}"
    if row.query:
        request += "?" + "&".join(sorted(row.query))
    if row.headers:
        request += " with " + " and ".join(sorted(row.headers))
    yield Name("request", request)


def check_listings(manager: Manager, listings: Offers[ListingSpec], rows: Offers[Operation]) -> None:
    """The requests for a listing with the name of a sub-resource would not list. Raises StartFailed."""
    owners: dict[str, str] = {}
    for plugin, row in rows:
        if row.query and "=" not in row.query[0]:
            owners.setdefault(row.query[0], plugin)
    names = [(plugin, name) for name, plugin in owners.items()]
    names += [(plugin, listing.name) for plugin, listing in listings]
    check_names(manager, names, lambda name: [Name(QUERY_NAME, name)])


# --- admin calls, routes and signed APIs ------------------------------------------------------------


def admin_calls(manager: Manager, calls: Offers[CallSpec]) -> list[CallSpec]:
    """A plugin replaces the calls of disabled features. Raises StartFailed."""
    for plugin, call in calls:
        with blamed_on(plugin):
            _check_call(call)
    of_core = [Name(ADMIN_CALL, name) for name in OTHER_ACTIONS]
    return _choose(
        manager, calls, _call_names, lambda plugin, _: plugin in manager.disabled_features, of_core
    )


def _check_call(call: CallSpec) -> None:
    if not call.path.startswith("/") or "" in call.path[1:].split("/"):
        raise WrongContribution(f"the path of the admin call {call.name} must have the form /a/{{b}}")
    if call.permission and not (call.permission.on is Scope.BUCKET and "{bucket}" in call.path):
        rule = "has a permission, which must be for the {bucket} in its path"
        raise WrongContribution(f"the admin call {call.name} {rule}")


def _call_names(call: CallSpec) -> Iterable[Name]:
    """The name of a call is also its action in policies."""
    return Name(ADMIN_CALL, call.name), Name(PATH, _pattern(call.path), call.method)


def routes(manager: Manager, routes: Offers[BaseRoute], apis: Offers[ApiSpec]) -> list[BaseRoute]:
    """The routes, with the built-in ones that return 501 at the end. Raises StartFailed."""
    from bleepstore.admin.routes import PlaceholderRoute

    served = [(plugin, route) for plugin, route in routes if not isinstance(route, PlaceholderRoute)]
    placeholders = [route for _, route in routes if isinstance(route, PlaceholderRoute)]
    paths = [(plugin, name) for plugin, route in served for name in _route_names(route)]
    paths += [(plugin, Name(PATH, f"{api.prefix}**")) for plugin, api in apis]
    check_names(manager, paths, lambda name: [name])
    return [*(route for _, route in served), *placeholders]


def _route_names(route: BaseRoute) -> Iterator[Name]:
    from starlette.routing import Mount, WebSocketRoute

    path = _pattern(getattr(route, "path", ""))
    if isinstance(route, Mount):
        yield Name(PATH, f"{path}/**")
    elif isinstance(route, WebSocketRoute):
        yield Name(PATH, path, "WebSocket")
    else:
        for method in sorted(getattr(route, "methods", None) or [""]):
            yield Name(PATH, path, method)


def _pattern(path: str) -> str:
    """A path with parameters in braces, in the form of :data:`PATH`."""
    path = re.sub(r"\{\w+:path\}.*", "**", path)
    return "/".join("*" if "{" in segment else segment for segment in path.split("/"))
