"""The plugin manager, which also knows the built-in names that plugins for earlier versions have replaced."""

from __future__ import annotations

from collections.abc import Sequence
from functools import wraps
from typing import Any, NamedTuple

import pluggy

from bleepstore import hookspecs
from bleepstore.app.plugins.built_in_names import Version, action_kind, added_in, is_built_in
from bleepstore.optional.bundled_parts import RemovedParts
from bleepstore.plugin import API_VERSION, PROJECT


class Replacement(NamedTuple):
    """A name of a plugin that BleepStore took later."""

    plugin: str
    kind: str
    name: str

    def __str__(self) -> str:
        major, minor = added_in(self.kind, self.name)
        kind = self.kind.replace(action_kind(""), "command ")  # as in "command backups get"
        return (
            f"plugin {self.plugin} replaces the built-in {kind} {self.name}, because it was written "
            f"before version {major}.{minor} of the plugin API"
        )


class Manager(pluggy.PluginManager):
    """The active plugins of one process."""

    def __init__(self) -> None:
        super().__init__(PROJECT)
        self.add_hookspecs(hookspecs)
        self.built_ins: set[str] = set()
        """The names of BleepStore's own plugins."""
        self.core: set[str] = set()
        """The names of those in the distributions of the core, the features and transfer."""
        self.disabled_features: set[str] = set()
        """The names of those that only stand in for a disabled feature."""
        self.missing_features: set[str] = set()
        """The names of the features that are not installed."""
        self.removed_parts = RemovedParts()
        self.replacements: list[Replacement] = []
        """All except those of operations, which each server finds when it starts."""
        self.notices: list[str] = []
        """One line for each name of a plugin or a command that two plugins have."""

    def parse_hookimpl_opts(self, plugin: object, name: str) -> pluggy.HookimplOpts | None:
        """Inspecting an attribute is slow, and built-in plugins name each method after its hook."""
        if not name.startswith(f"{PROJECT}_") and is_built_in(type(plugin).__module__):
            return None
        return super().parse_hookimpl_opts(plugin, name)

    def written_for(self, plugin: str) -> Version:
        """The ``requires_api`` of a plugin."""
        version: Version = getattr(self.get_plugin(plugin), "requires_api", API_VERSION)
        return version

    def predates(self, plugin: str, kind: str, name: str) -> bool:
        """Whether a plugin of a third party was written before BleepStore took a name."""
        return plugin not in self.built_ins and self.written_for(plugin) < added_in(kind, name)


def implementations(manager: pluggy.PluginManager, hook: str) -> Sequence[pluggy.HookImpl]:
    """The implementations of a hook in order of registration, except ``tryfirst`` and ``trylast``."""
    registered = getattr(manager.hook, hook).get_hookimpls()
    return sorted(registered, key=lambda hookimpl: (not hookimpl.tryfirst, hookimpl.trylast))


def hide(implementation: pluggy.HookImpl, name: str) -> None:
    """Omit the spec with this name from the results of a hook. Other managers are not affected."""
    function: Any = implementation.function

    @wraps(function)
    def others() -> list[Any]:
        return [spec for spec in function() if spec.name != name or getattr(spec, "parent", "")]

    implementation.function = others  # type: ignore[misc]
