"""Finds plugins by the entry points of the group ``bleepstore``, and imports the enabled ones.

If a plugin cannot be used, the error is one line with the name of its distribution. The server does not start
then, because the plugin could be an authorizer that denies access. Other commands continue without it.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache, lru_cache
from importlib.util import find_spec
from typing import Any

import pluggy
from importlib_metadata import EntryPoint, distributions, entry_points

from bleepstore import hookspecs
from bleepstore._values import HashableValue
from bleepstore.app.plugins.hook_results import WrongContribution, one_line, remedy
from bleepstore.app.plugins.name_claims import Claims
from bleepstore.app.plugins.plugin_manager import Manager
from bleepstore.config.parsing.setting_values import nearest
from bleepstore.optional import parts
from bleepstore.optional.bundled_parts import BUNDLED_PARTS
from bleepstore.optional.own_packages import BUNDLED, PACKAGES, WITHOUT_DISTRIBUTION, is_built_in
from bleepstore.plugin import API_VERSION, OLDEST_API_VERSION, PROJECT, CommandSpec, hookimpl
from bleepstore.terminal import CommandFailed

CORE = parts.CORE_PACKAGE
FEATURES = parts.FEATURES_PACKAGE
OF_THE_CORE = (CORE, FEATURES, "bleepstore-transfer")
"""The plugins of these distributions come first."""
ALSO_DISABLED = {
    "admin": ("endpoints",),
    "local": ("backup",),
    "upkeep": ("cleanup", "access_log", "analytics", "inventory", "lifecycle"),
}
"""Built-in plugins, and the built-in plugins that are disabled with them."""


class DiscoveryError(CommandFailed):
    """A plugin cannot be used."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class Installed(HashableValue):
    """One installed plugin."""

    name: str
    distribution: str
    module: str
    active: bool
    registers: tuple[str, ...] = ()
    """The hooks that it implements, without their prefix. Empty if it is not active."""
    problem: str = ""
    """Why it cannot be used."""
    point: EntryPoint = field(compare=False, repr=False)

    @property
    def version(self) -> str:
        """The version of its distribution. It is read at the first use."""
        distribution: Any = self.point.dist
        return "" if distribution is None else _name_and_version(distribution)[1]


@dataclass(slots=True, eq=False, repr=False)
class Plugins(HashableValue):
    """All installed plugins, and the plugin manager with the active ones."""

    manager: Manager
    inventory: tuple[Installed, ...]
    unmet_features: frozenset[str] = frozenset()
    """The features that are not installed, and ``backup``, except those that ``plugins.disabled`` names."""

    @property
    def problems(self) -> Sequence[str]:
        """One line for each plugin that cannot be used."""
        return [plugin.problem for plugin in self.inventory if plugin.problem]


def installed_plugins() -> Sequence[EntryPoint]:
    """The entry points of all plugins. See https://docs.python.org/3/library/importlib.metadata.html."""
    try:
        points: Iterable[EntryPoint] = entry_points(group=PROJECT)
    except Exception:  # the library reads all distributions, and its errors depend on its version
        points = _plugins_beside_damaged_metadata()
    return tuple(point for point in points if not _is_removed(point))


def _is_removed(point: EntryPoint) -> bool:
    """Whether the package of a bundled plugin was deleted. None of them decides about access."""
    package = point.module.partition(".")[0]
    return package in WITHOUT_DISTRIBUTION and find_spec(package) is None


def _plugins_beside_damaged_metadata() -> Sequence[EntryPoint]:
    """Parse only the distributions with plugins. A damaged one still raises: it could be an authorizer."""
    found: dict[str, Iterable[EntryPoint]] = {}
    for distribution in distributions():
        if f"[{PROJECT}]" in (distribution.read_text("entry_points.txt") or ""):
            name = re.sub(r"[-_.]+", "-", distribution.name).lower()
            found.setdefault(name, distribution.entry_points.select(group=PROJECT))
    return tuple(point for points in found.values() for point in points)


def discover(
    disabled: Collection[str] = (),
    found: Iterable[EntryPoint] | None = None,
    *,
    source: str = "plugins.disabled",
    lenient: bool = False,
) -> Plugins:
    """Import all enabled plugins.

    ``found`` replaces the entry points of the environment. ``source`` is the place of ``disabled`` for
    messages. Raises :class:`DiscoveryError` for the first plugin that cannot be used. With ``lenient`` the
    inventory has the reason instead, and the other plugins are imported.
    """
    points = sorted(installed_plugins() if found is None else found, key=_order)
    names = [point.name for point in points]
    present = {point.name for point in points if is_built_in(point.module)}
    removed = [part for part in BUNDLED_PARTS if part.name not in present]
    missing = {name: part.package for name, part in parts.PARTS.items() if name not in present}
    missing |= {part.name: CORE for part in removed}
    _check_disabled(disabled, points, missing, source)

    built_in = {point.name: _distribution(point) for point in points if is_built_in(point.module)} | missing
    named = {name for name, distribution in built_in.items() if _is_named(name, distribution, disabled)}
    disabled_built_ins = named.union(*(ALSO_DISABLED.get(name, ()) for name in named))
    registry = _Registry(lenient)
    for point in points:
        if is_built_in(point.module):
            registry.add(point, point.name, enabled=point.name not in disabled_built_ins)
        else:
            name = _full_name(point) if names.count(point.name) > 1 else point.name
            registry.add(point, name, enabled=not _is_named(point.name, _distribution(point), disabled))
    registry.check_claims()
    registry.manager.removed_parts.extend(removed)
    features = {part.name for part in parts.FEATURES} - present
    registry.manager.missing_features |= features
    # Without a warning, the operator would rely on the backups that the configuration asks for.
    absent = features | ({"backup"} - present)
    unmet = frozenset(absent - disabled_built_ins)
    return Plugins(registry.manager, tuple(registry.inventory.values()), unmet)


def _check_disabled(
    disabled: Collection[str], points: Sequence[EntryPoint], missing: Mapping[str, str], source: str
) -> None:
    """Check that each name means one plugin. ``missing``: the distributions of absent built-in plugins."""
    known = {*missing, *(f"{distribution}:{name}" for name, distribution in missing.items())}
    known |= {_full_name(point) for point in points}
    for name in sorted(set(disabled) - known.difference(point.name for point in points)):
        matches = [_full_name(point) for point in points if point.name == name]
        if len(matches) > 1:
            raise DiscoveryError(
                f"{source}: several plugins are named {name!r}: write {' or '.join(matches)}"
            )
        if not matches:
            names = [point.name for point in points]
            # With the distribution, all plugins of that distribution would look similar.
            hint = nearest(name.rpartition(":")[2], names) or f"; the plugins are {', '.join(names)}"
            raise DiscoveryError(f"{source}: no plugin is named {name!r}{hint}")


def _is_named(name: str, distribution: str, disabled: Collection[str]) -> bool:
    return name in disabled or f"{distribution}:{name}" in disabled


def _full_name(point: EntryPoint) -> str:
    return f"{_distribution(point)}:{point.name}"


def is_core(point: EntryPoint) -> bool:
    """Whether a plugin is in one of :data:`OF_THE_CORE`. The extra plugins of the test server are not."""
    return _distribution(point) in OF_THE_CORE


def is_feature(point: EntryPoint) -> bool:
    """Whether a plugin is a :class:`~bleepstore.app.feature.Feature`."""
    return _distribution(point) == FEATURES or (_distribution(point), point.name) == (CORE, "rehearsal")


def permanent_commands(point: EntryPoint) -> Sequence[CommandSpec]:
    """The commands that exist even if their plugin is disabled, because they can call another server."""
    is_bundled = point.module.partition(".")[0] in BUNDLED
    if not (is_bundled or is_feature(point)):
        return ()
    return getattr(load_feature(point), "commands", ())


def load_feature(point: EntryPoint) -> Any:
    """The plugin of a feature, or ``None`` if its import fails. Discovery reports that if it is enabled."""
    try:
        return point.load()
    except Exception:  # such as a distribution of another release
        return None


def _order(point: EntryPoint) -> tuple[bool, str, bool, str]:
    return not is_core(point), point.name, not is_built_in(point.module), point.module


class _OnlyCommands:
    """Stands in for a disabled plugin, so that its permanent commands keep their names."""

    def __init__(self, commands: Sequence[CommandSpec]) -> None:
        self._commands = commands

    @hookimpl
    def bleepstore_commands(self) -> Iterable[CommandSpec]:
        return self._commands


class _Registry:
    """Adds plugins to a plugin manager."""

    def __init__(self, lenient: bool) -> None:
        self.manager = Manager()
        self.inventory: dict[str, Installed] = {}
        """The plugins by their name in the manager. It is ``DISTRIBUTION:NAME`` if two have the same name."""
        self._lenient = lenient

    def add(self, point: EntryPoint, name: str, *, enabled: bool) -> None:
        """Import a plugin and register its hooks under ``name``, if it is enabled.

        A disabled feature is replaced by a plugin with which its configurations can be read and deleted.
        If it cannot be imported, it counts as not installed.
        """
        self.manager.distributions[name] = distribution = _distribution(point)
        self.inventory[name] = plugin = Installed(
            name=point.name, distribution=distribution, module=point.module, active=enabled, point=point
        )
        try:
            if enabled:
                self.inventory[name] = replace(plugin, registers=_register(self.manager, point, name))
            elif not is_feature(point):
                commands = permanent_commands(point)
                if not commands:
                    return
                self.manager.register(_OnlyCommands(commands), name)
            elif feature := load_feature(point):
                self.manager.register(feature.when_disabled(), name)
                self.manager.disabled_features.add(name)
            else:
                self.manager.missing_features.add(name)
                return
        except DiscoveryError as error:
            self._refuse(name, error)
            return
        if is_core(point):
            self.manager.core.add(name)
        if is_built_in(point.module):
            self.manager.built_ins.add(name)

    def check_claims(self) -> None:
        """Refuse plugins that return a wrong value, or a name that is taken."""
        manager = self.manager
        active = {name: plugin.name for name, plugin in self.inventory.items() if plugin.active}
        claims = Claims(manager, active)
        registered = [name for name in self.inventory if manager.has_plugin(name)]
        for name in sorted(registered, key=lambda name: name not in manager.built_ins):
            try:
                claims.add(name)
            except WrongContribution as error:
                self._refuse(name, DiscoveryError(f"{manager.title(name)}: {error}"))

    def _refuse(self, name: str, error: DiscoveryError) -> None:
        """Leave a plugin out and record why. Unless ``lenient``, raise the error with its remedy."""
        if not self._lenient:
            raise DiscoveryError(f"{error}; {remedy(name)}") from error
        if self.manager.has_plugin(name):
            self.manager.unregister(name=name)
        self.inventory[name] = replace(self.inventory[name], active=False, registers=(), problem=str(error))


def _register(manager: pluggy.PluginManager, point: EntryPoint, name: str) -> tuple[str, ...]:
    where = f"plugin {point.name} of {_distribution(point)}"
    try:
        plugin = point.load()
    except (Exception, SystemExit) as error:
        raise DiscoveryError(f"{where}: cannot be imported: {one_line(error)}") from error
    _check_api(where, plugin)
    _check_marked(where, plugin)
    if manager.is_registered(plugin):
        raise DiscoveryError(f"{where}: is already loaded as plugin {manager.get_name(plugin)}")
    try:
        manager.register(plugin, name)
        manager.check_pending()
    except pluggy.PluginValidationError as error:
        raise DiscoveryError(f"{where}: {_mistake(error)}") from error
    prefix = f"{PROJECT}_"
    callers = manager.get_hookcallers(plugin) or []
    for caller in callers:
        if any(one.plugin is plugin and (one.wrapper or one.hookwrapper) for one in caller.get_hookimpls()):
            raise DiscoveryError(f"{where}: {caller.name} must not be a hook wrapper")
    return tuple(sorted(caller.name.removeprefix(prefix) for caller in callers))


def _check_api(where: str, plugin: Any) -> None:
    wanted = getattr(plugin, "requires_api", None)
    if not (isinstance(wanted, tuple) and len(wanted) == 2 and all(isinstance(n, int) for n in wanted)):
        raise DiscoveryError(
            f"{where}: must declare the plugin API version that it requires: requires_api = (MAJOR, MINOR)"
        )
    declared = f"{wanted[0]}.{wanted[1]}"
    provided = f"{API_VERSION[0]}.{API_VERSION[1]}"
    if wanted > API_VERSION:
        raise DiscoveryError(
            f"{where}: needs version {declared} of the plugin API, but this release provides {provided}"
        )
    if wanted < OLDEST_API_VERSION:
        raise DiscoveryError(
            f"{where}: was written for version {declared} of the plugin API, which is no longer supported: "
            f"upgrade the plugin, or adapt it to version {provided} and set requires_api = {API_VERSION}"
        )


def _check_marked(where: str, plugin: Any) -> None:
    """Refuse a method with the name of a hook and without ``hookimpl``: it would never be called."""
    for name in dir(plugin):
        method = getattr(plugin, name, None) if name.startswith(f"{PROJECT}_") else None
        if callable(method) and not hasattr(method, f"{PROJECT}_impl"):
            raise DiscoveryError(f"{where}: {name} is not marked with hookimpl")


def _mistake(error: pluggy.PluginValidationError) -> str:
    """The message of pluggy, which has several lines, as one line."""
    text = " ".join(str(error).split())
    unknown_hook = re.search(r"unknown hook '(\w+)'", text)
    if unknown_hook is None:
        return text.partition(": ")[2] if text.startswith("Plugin ") else text
    hooks = [name for name in dir(hookspecs) if name.startswith(f"{PROJECT}_")]
    return f"there is no hook {unknown_hook[1]}{nearest(unknown_hook[1], hooks)}"


def _distribution(point: EntryPoint) -> str:
    """The name of the distribution of a plugin."""
    distribution: Any = point.dist
    if distribution is None:
        return point.module.partition(".")[0]
    return _own_distributions().get((point.name, point.module)) or _name_and_version(distribution)[0]


@cache
def _own_distributions() -> dict[tuple[str, str], str]:
    """The distributions of BleepStore, by the name and the module of each of their plugins.

    They are looked up by name, because the parser for the metadata of a distribution takes 0.6 MB.
    """
    packages = PACKAGES - WITHOUT_DISTRIBUTION - {PROJECT}
    return {
        (point.name, point.module): name
        for name in (CORE, *(package.replace("_", "-") for package in packages))
        for point in parts.plugins_of(name)
    }


@lru_cache
def _name_and_version(distribution: Any) -> tuple[str, str]:
    metadata = distribution.metadata  # each access reads and parses the file
    return metadata["Name"], metadata["Version"]
