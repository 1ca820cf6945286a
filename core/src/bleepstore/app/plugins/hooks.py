"""Calls the hooks of all plugins for one server. An error names the plugin that caused it."""

from __future__ import annotations

import logging
from collections.abc import Sequence
from functools import cache, partial
from typing import TYPE_CHECKING, Any

import pluggy

from bleepstore.admin.call_registry import CallRegistry
from bleepstore.app.plugins.hook_results import StartFailed as StartFailed
from bleepstore.app.plugins.hook_results import WrongContribution, blamed_on, call, contributions
from bleepstore.app.plugins.plugin_manager import Manager, implementations
from bleepstore.auth.users.iam_api import IamApi
from bleepstore.events import EventSink
from bleepstore.exchange import Operation, Services
from bleepstore.monitoring.metric_registry import MetricRegistry
from bleepstore.monitoring.replaced_code import refuse_if_replaced
from bleepstore.optional.parts import FEATURES
from bleepstore.plugin import PROJECT, ApiSpec, Context, ListingSpec, ProblemCheck
from bleepstore.s3.registry import Registry, ThirdParties
from bleepstore.s3.router import OperationTable
from bleepstore.storage import ReadOnly

if TYPE_CHECKING:
    from pathlib import Path

    from starlette.routing import BaseRoute

    from bleepstore.admin_calls import CallSpec
    from bleepstore.app.trial import Trial
    from bleepstore.settings import Settings

log = logging.getLogger("bleepstore")


class Hooks:
    """Hooks are named without their prefix. All methods except :meth:`stop` raise :class:`StartFailed`."""

    def __init__(self, manager: Manager) -> None:
        self._manager = manager
        self.disabled_features = frozenset(manager.disabled_features | manager.missing_features)
        self._added_operations: set[str] = set()
        self._listings = cache(lambda: self.by_plugin("listings", ListingSpec, lenient=True))
        self.trial: Trial | None = None

    def begin_trial(self, settings: Settings, database: Path) -> Settings:
        """Call only the hooks that a trial allows from now on. Returns its settings. Raises ConfigError."""
        from bleepstore.app.trial import Trial

        self.trial = Trial(settings, database)
        return self.trial.settings

    def all(self, hook: str, kind: Any, *, lenient: bool = False, **arguments: Any) -> tuple[Any, ...]:
        """The objects of :meth:`by_plugin`."""
        return tuple(one for _, one in self.by_plugin(hook, kind, lenient=lenient, **arguments))

    def by_plugin(
        self, hook: str, kind: Any, *, lenient: bool = False, **arguments: Any
    ) -> Sequence[tuple[str, Any]]:
        """All objects of a kind that plugins return from a hook, each with the name of its plugin.

        ``lenient``: skip a plugin whose hook fails, and log a warning.
        """
        objects: list[tuple[str, Any]] = []
        for implementation in self._implementations(hook):
            name = implementation.plugin_name
            try:
                with blamed_on(name):
                    objects += [(name, one) for one in contributions(implementation, kind, **arguments)]
            except StartFailed as error:
                if not lenient:
                    raise
                log.warning("%s", error)
        return objects

    def has_third_party(self, *hooks: str) -> bool:
        """Whether a plugin that is not a part of the core implements one of the hooks."""
        names = {one.plugin_name for hook in hooks for one in self._implementations(hook)}
        return not names <= self._manager.core

    def has_foreign_admin_calls(self) -> bool:
        """Whether a plugin that is not a part of BleepStore adds admin calls."""
        return bool(self._third_parties("admin_calls"))

    def of_third_parties(self, objects: Sequence[tuple[str, Any]]) -> list[Any]:
        """The objects in a result of :meth:`by_plugin` that are not BleepStore's own."""
        return [one for plugin, one in objects if plugin not in self._manager.built_ins]

    def operation_table(self, context: Context) -> OperationTable:
        """The rows of all plugins."""
        rows = self.by_plugin("operations", Operation, context=context)
        if not (self._third_parties("operations") or self._third_parties("listings")):
            return OperationTable(row for _, row in rows)
        from bleepstore.app.plugins import server_names

        table = server_names.operation_table(self._manager, rows)
        server_names.check_listings(self._manager, self._listings(), rows)
        self._added_operations.update(row.name for row in self.of_third_parties(rows))
        return table

    def checked_routes(
        self, routes: Sequence[tuple[str, BaseRoute]], apis: Sequence[tuple[str, ApiSpec]]
    ) -> Sequence[BaseRoute]:
        """The routes, after a check that no route or signed API hides another plugin's."""
        if not self.has_foreign_paths():
            return [route for _, route in routes]
        from bleepstore.app.plugins import server_names

        return server_names.routes(self._manager, routes, apis)

    def has_foreign_paths(self) -> bool:
        """Whether a plugin that is not a part of BleepStore adds routes or signed APIs."""
        return bool(self._third_parties("routes") or self._third_parties("signed_apis"))

    def sinks(self, context: Context) -> Sequence[EventSink]:
        """The event sinks of all plugins. Two with one name would share a cursor, and both miss events."""
        sinks = self.by_plugin("event_sinks", EventSink, context=context)
        self.check_named("event sink", sinks)
        return [sink for _, sink in sinks]

    def check_named(self, kind: str, objects: Sequence[tuple[str, Any]], of_core: Sequence[str] = ()) -> None:
        """Check that no third party has a ``name`` that is taken, in a result of :meth:`by_plugin`."""
        if self.of_third_parties(objects):
            from bleepstore.app.plugins import server_names

            server_names.check_named(self._manager, kind, objects, of_core)

    def _third_parties(self, hook: str) -> set[str]:
        return {one.plugin_name for one in self._implementations(hook)} - self._manager.built_ins

    def inactive_checks(self) -> Sequence[ProblemCheck]:
        """A check for each feature that is disabled or not installed.

        They must precede the checks of plugins, because they end failures that a later check would report.
        """
        checks = [] if self.trial is None else [ProblemCheck(name="trial", run=self.trial.end_failures)]
        for part in (part for part in FEATURES if part.name in self.disabled_features):
            from bleepstore.app.plugins.inactive_features import feature_problems  # most servers have none

            run = partial(feature_problems, part, is_installed=part.name in self._manager.disabled_features)
            checks.append(ProblemCheck(name=part.name, run=run))
        return checks

    def start(self, services: Services) -> None:
        if self.trial is not None and services.metadata.is_writer:
            self.trial.announce()
        for implementation in self._implementations("start"):
            with blamed_on(implementation.plugin_name):
                try:
                    call(implementation, services=services)
                except WrongContribution as error:
                    is_built_in = implementation.plugin_name in self._manager.built_ins
                    if is_built_in and isinstance(error.__cause__, ReadOnly):  # it has its own remedy
                        raise StartFailed(str(error.__cause__)) from error
                    raise

    def stop(self, services: Services) -> None:
        for implementation in reversed(self._implementations("stop")):
            try:
                with blamed_on(implementation.plugin_name):
                    call(implementation, services=services)
            except StartFailed:
                log.exception("a plugin failed to stop")

    def registries(self, context: Context) -> tuple[Registry, CallRegistry, MetricRegistry]:
        """The results of the hooks that run at their first use."""

        def built_in_operations() -> Sequence[Operation]:
            hooks = (
                one for one in self._implementations("operations") if one.plugin_name in self._manager.core
            )
            return [row for hook in hooks for row in contributions(hook, Operation, context=context)]

        listings = cache(lambda: [spec for _, spec in self._listings()])
        have_wrappers = bool(self._third_parties("exchange_wrappers"))
        third_parties = ThirdParties(self._added_operations, have_wrappers)
        return (
            Registry(cache(built_in_operations), listings, third_parties),
            CallRegistry(cache(lambda: self._admin_calls(context))),
            MetricRegistry(
                cache(lambda: self._built_in_first(self.by_plugin("metrics", callable, context=context)))
            ),
        )

    def feature(self, name: str) -> Any:
        """The ``Feature`` with this name. It must not be among :attr:`disabled_features`."""
        return self._manager.get_plugin(name)

    def iam_api(self) -> IamApi | None:
        """The API of the plugin ``iam``, if that is enabled."""
        # The plugin cannot register it in its start hook, because commands need it and do not call that.
        if "iam" not in self._manager.built_ins:
            return None
        plugin = self._manager.get_plugin("iam")
        return getattr(plugin, "api", None)  # the stand-in for a disabled plugin has none

    def _admin_calls(self, context: Context) -> Sequence[CallSpec]:
        refuse_if_replaced()  # the calls of another release must not change the store
        from bleepstore.admin_calls import CallSpec

        calls = self.by_plugin("admin_calls", CallSpec, context=context)
        if not self.has_foreign_admin_calls():
            return [spec for _, spec in calls]
        from bleepstore.app.plugins import server_names

        return server_names.admin_calls(self._manager, calls)

    def _built_in_first(self, objects: Sequence[tuple[str, Any]]) -> Sequence[tuple[str, Any]]:
        return sorted(objects, key=lambda one: one[0] not in self._manager.built_ins)

    def _implementations(self, hook: str) -> Sequence[pluggy.HookImpl]:
        every = implementations(self._manager, f"{PROJECT}_{hook}")
        if (trial := self.trial) is None:
            return every
        own = self._manager.built_ins
        return [
            one for one in every if trial.calls(hook, one.plugin_name, is_built_in=one.plugin_name in own)
        ]
