"""Keeps a request with its plugin if one of its query names has become a built-in sub-resource."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from bleepstore.access import Scope
from bleepstore.app.plugins.plugin_manager import Manager
from bleepstore.exchange import Operation
from bleepstore.plugin import ListingSpec
from bleepstore.s3.router import OperationTable

_LISTINGS = ("ListObjectsV2", "ListObjectVersions")


class TableWithPlugins(OperationTable):
    """The table of a server in which third parties have operations or listings."""

    def __init__(
        self,
        manager: Manager,
        rows: Sequence[tuple[str, Operation]],
        listings: Callable[[], Sequence[tuple[str, ListingSpec]]],
    ) -> None:
        """Index the rows. Each row and listing comes with the name of its plugin. Raises RouteConflict."""
        super().__init__(row for _, row in rows)
        self._listings = listings
        self._owners = {row.name: plugin for plugin, row in rows if plugin not in manager.built_ins}
        self._has_built_in_get_part = "GetPart" not in self._owners
        built_in = [row for plugin, row in rows if plugin in manager.built_ins and row.query and row.handler]
        self._later_names: dict[str, set[str]] = {}
        """The sub-resources that BleepStore has implemented after each plugin was written."""
        for plugin, _ in manager.list_name_plugin():
            known = {row.query[0] for row in built_in if not manager.predates(plugin, "operation", row.name)}
            later = {row.query[0] for row in built_in} - known
            if later:
                self._later_names[plugin] = later

    def find(
        self, method: str, scope: Scope, query: Mapping[str, str], headers: Mapping[str, str]
    ) -> Operation | None:
        row = super().find(method, scope, query, headers)
        if row is not None and row.name in self._owners:
            return row
        for plugin, later in self._later_names.items():
            if later.isdisjoint(query):
                continue
            earlier_query = {name: value for name, value in query.items() if name not in later}
            earlier_row = super().find(method, scope, earlier_query, headers)
            if earlier_row is not None and self._is_for_plugin(plugin, earlier_row, query):
                return earlier_row
        return row

    def _is_for_plugin(self, plugin: str, row: Operation, query: Mapping[str, str]) -> bool:
        # Only the query counts, because a client can send a header of the plugin with all its requests.
        if row.name in _LISTINGS:
            return any(owner == plugin and query.get(spec.name) == "true" for owner, spec in self._listings())
        return bool(row.query) and self._owners.get(row.name) == plugin
