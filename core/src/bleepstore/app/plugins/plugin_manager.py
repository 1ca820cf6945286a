"""The plugin manager, which also knows which plugins are built in, disabled or missing."""

from __future__ import annotations

from collections.abc import Sequence
from functools import wraps
from typing import Any

import pluggy

from bleepstore import hookspecs
from bleepstore.optional.bundled_parts import RemovedParts
from bleepstore.optional.own_packages import is_built_in
from bleepstore.plugin import PROJECT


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
        self.distributions: dict[str, str] = {}
        """The distribution of each plugin that discovery has found."""

    def title(self, plugin: str) -> str:
        """How messages name a plugin."""
        distribution = self.distributions.get(plugin)
        if distribution is None:
            return f"plugin {plugin}"
        return f"plugin {plugin.removeprefix(f'{distribution}:')} of {distribution}"

    def parse_hookimpl_opts(self, plugin: object, name: str) -> pluggy.HookimplOpts | None:
        """Inspecting an attribute is slow, and built-in plugins name each method after its hook."""
        if not name.startswith(f"{PROJECT}_") and is_built_in(type(plugin).__module__):
            return None
        return super().parse_hookimpl_opts(plugin, name)


def implementations(manager: pluggy.PluginManager, hook: str) -> Sequence[pluggy.HookImpl]:
    """The implementations of a hook in order of registration, except ``tryfirst`` and ``trylast``."""
    registered = getattr(manager.hook, hook).get_hookimpls()
    return sorted(registered, key=lambda hookimpl: (not hookimpl.tryfirst, hookimpl.trylast))


def hide(implementation: pluggy.HookImpl, name: str) -> None:
    """Omit the spec with this name from the results of a hook. Other managers are not affected."""
    function: Any = implementation.function

    @wraps(function)
    def others() -> list[Any]:
        return [spec for spec in function() if spec.name != name]

    implementation.function = others  # type: ignore[misc]
