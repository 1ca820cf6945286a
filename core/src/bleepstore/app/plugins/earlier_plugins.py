"""Gives plugins for earlier versions of the API the operations, routes and events that they had then."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from bleepstore.app.plugins.plugin_manager import Manager, Replacement
from bleepstore.exchange import Operation

if TYPE_CHECKING:
    from starlette.routing import BaseRoute


def choose_operations(
    manager: Manager, rows: Sequence[tuple[str, Operation]]
) -> tuple[list[Operation], list[Replacement]]:
    """Omit each built-in row whose name or requests an earlier plugin has. ``rows``: with their plugins.

    Any plugin can have those of a disabled feature, and those without a handler.
    """
    foreign = [(plugin, row) for plugin, row in rows if plugin not in manager.built_ins]
    chosen = []
    replacements = []
    for owner, row in rows:
        rivals = foreign if owner in manager.built_ins else ()
        for plugin, other in rivals:
            if _collide(row, other) and owner in manager.disabled_features:
                break
            if row.handler is None:
                # If a handler has only its name, the table replaces the row and keeps its sub-resource.
                if _requests(row) == _requests(other) or (other.handler is None and _collide(row, other)):
                    break
            elif _collide(row, other) and manager.predates(plugin, "operation", row.name):
                replacements.append(Replacement(plugin, "operation", row.name))
                break
        else:
            chosen.append(row)
    return chosen, replacements


def _requests(row: Operation) -> object:
    return row.method, row.scope, set(row.query), set(row.headers)


def _collide(one: Operation, other: Operation) -> bool:
    names = {one.name, *one.aliases} & {other.name, *other.aliases}
    return bool(names) or _requests(one) == _requests(other)


def order_routes(manager: Manager, routes: Sequence[tuple[str, BaseRoute]]) -> list[BaseRoute]:
    """Move each built-in route behind the routes of earlier plugins. ``routes``: with their plugins."""

    def place(position: int) -> tuple[int, bool]:
        owner, route = routes[position]
        if owner not in manager.built_ins:
            return position, False
        path = getattr(route, "path", "")
        earlier = [at for at, (plugin, _) in enumerate(routes) if manager.predates(plugin, "route", path)]
        return max([position, *earlier]), True

    return [routes[position][1] for position in sorted(range(len(routes)), key=place)]
