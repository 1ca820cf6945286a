"""Calls the hooks of all plugins for one server. An error names the plugin that caused it."""

from __future__ import annotations

import contextlib
import logging
from collections.abc import Iterator, Sequence
from functools import cache, partial
from typing import TYPE_CHECKING, Any

import pluggy

from bleepstore.admin.call_registry import CallRegistry
from bleepstore.app.plugins.discovery import remedy
from bleepstore.app.plugins.earlier_plugins import (
    choose_operations,
    order_routes,
)
from bleepstore.app.plugins.hook_results import WrongContribution, call, contributions
from bleepstore.app.plugins.plugin_manager import Manager, Replacement, implementations
from bleepstore.auth.users.iam_api import IamApi
from bleepstore.events import EventSink
from bleepstore.exchange import Operation, Services
from bleepstore.monitoring.metric_registry import MetricRegistry
from bleepstore.monitoring.replaced_code import refuse_if_replaced
from bleepstore.optional.parts import FEATURES
from bleepstore.plugin import PROJECT, Context, ListingSpec, ProblemCheck
from bleepstore.s3.registry import Registry, ThirdParties
from bleepstore.s3.router import OperationTable
from bleepstore.storage import ReadOnly
from bleepstore.terminal import CommandFailed

if TYPE_CHECKING:
    from pathlib import Path

    from starlette.routing import BaseRoute

    from bleepstore.app.plugins.admin_call_names import ChosenCalls
    from bleepstore.app.trial import Trial
    from bleepstore.settings import Settings

log = logging.getLogger("bleepstore")


class StartFailed(CommandFailed):
    """The server cannot start, or the store cannot be opened."""


class Hooks:
    """Hooks are named without their prefix. All methods except :meth:`stop` raise :class:`StartFailed`."""

    def __init__(self, manager: Manager) -> None:
        self._manager = manager
        self.disabled_features = frozenset(manager.disabled_features | manager.missing_features)
        self.call_notices: Sequence[str] = ()
        """Lines about the admin calls that plugins share. They are set at the first use of the calls."""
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
                with _named(name):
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

    def operation_table(self, context: Context) -> tuple[OperationTable, Sequence[Replacement]]:
        """The rows of all plugins, and the built-in ones that they replace. Also raises RouteConflict."""
        rows = self.by_plugin("operations", Operation, context=context)
        self._added_operations.update(row.name for row in self.of_third_parties(rows))
        chosen, replacements = choose_operations(self._manager, rows)
        if not (self._added_operations or self._third_parties("listings")):
            return OperationTable(chosen), replacements
        from bleepstore.app.plugins.earlier_requests import TableWithPlugins

        kept = set(map(id, chosen))  # a row of a plugin can be equal to the one that it replaces
        rows = [(plugin, row) for plugin, row in rows if id(row) in kept]
        return TableWithPlugins(self._manager, rows, self._listings), replacements

    def routes(self, context: Context, services: Services) -> Sequence[BaseRoute]:
        """The routes of all plugins. The first one that matches a request answers it."""
        from starlette.routing import BaseRoute

        routes = self.by_plugin("routes", BaseRoute, context=context, services=services)
        return order_routes(self._manager, routes)

    def sinks(self, context: Context) -> Sequence[EventSink]:
        """The event sinks of all plugins."""
        sinks = self.by_plugin("event_sinks", EventSink, context=context)
        names = [sink.name for _, sink in sinks]
        if shared := next((name for name in names if names.count(name) > 1), None):
            # They would share a cursor, and each would miss the events that the other received.
            raise StartFailed(f"two event sinks are named {shared!r}")
        return [sink for _, sink in sinks]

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
            with _named(implementation.plugin_name):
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
                with _named(implementation.plugin_name):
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
        chosen = cache(lambda: self._admin_calls(context))
        may_share = self.has_foreign_admin_calls()
        have_wrappers = bool(self._third_parties("exchange_wrappers"))
        third_parties = ThirdParties(self._added_operations, have_wrappers)
        return (
            Registry(cache(built_in_operations), listings, third_parties),
            CallRegistry(
                lambda: chosen().calls,
                lambda: chosen().shared_actions if may_share else frozenset(),
                may_share,
            ),
            MetricRegistry(
                cache(lambda: self._built_in_first(self.by_plugin("metrics", callable, context=context))),
                {name: self._manager.written_for(name) for name in self._third_parties("metrics")},
            ),
        )

    def iam_api(self) -> IamApi | None:
        """The API of the plugin ``iam``, if that is enabled."""
        # The plugin cannot register it in its start hook, because commands need it and do not call that.
        if "iam" not in self._manager.built_ins:
            return None
        plugin = self._manager.get_plugin("iam")
        return getattr(plugin, "api", None)  # the stand-in for a disabled plugin has none

    def _admin_calls(self, context: Context) -> ChosenCalls:
        refuse_if_replaced()  # the calls of another release must not change the store
        from bleepstore.admin_calls import CallSpec
        from bleepstore.app.plugins.admin_call_names import WrongCall, choose_calls

        try:
            chosen = choose_calls(self._manager, self.by_plugin("admin_calls", CallSpec, context=context))
        except WrongCall as error:
            with _named(error.plugin):
                raise
        self.call_notices = chosen.notices
        return chosen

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


@contextlib.contextmanager
def _named(plugin: str) -> Iterator[None]:
    """Turn errors in a hook into :class:`StartFailed` with the name of the plugin."""
    try:
        yield
    except WrongContribution as error:
        raise StartFailed(f"plugin {plugin}: {error}; {remedy(plugin)}") from error
