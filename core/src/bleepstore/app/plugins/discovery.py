"""Finds plugins by the entry points of the group ``bleepstore``, and imports the enabled ones.

If a plugin cannot be used, the error is one line with the name of its distribution. The server does not start
then, because the plugin could be an authorizer that denies access. Other commands continue without it.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, field, replace
from functools import cache, lru_cache
from importlib.util import find_spec
from typing import Any

import pluggy
from importlib_metadata import EntryPoint, distributions, entry_points

from bleepstore import hookspecs
from bleepstore._values import HashableValue
from bleepstore.app.plugins.built_in_names import PACKAGES, added_in, is_built_in
from bleepstore.app.plugins.hook_results import WrongContribution, one_line
from bleepstore.app.plugins.name_claims import Claims
from bleepstore.app.plugins.plugin_manager import Manager
from bleepstore.config.parsing.setting_values import nearest
from bleepstore.optional import parts
from bleepstore.optional.bundled_parts import BUNDLED_PARTS
from bleepstore.optional.own_packages import BUNDLED, WITHOUT_DISTRIBUTION
from bleepstore.plugin import API_VERSION, OLDEST_API_VERSION, PROJECT, CommandSpec, hookimpl
from bleepstore.terminal import CommandFailed

CORE = parts.CORE_PACKAGE
FEATURES = parts.FEATURES_PACKAGE
OF_THE_CORE = (CORE, FEATURES, "bleepstore-transfer")
"""These distributions were one in release 0.4. Their plugins come first, and ``bleepstore-core:NAME`` means
any of them."""
BACKUP_MODULE = "bleepstore_backup.plugin"
OLD_NAMES = {
    "admin": ("admin", "endpoints"),
    "local": ("local", "backup"),
    "notify": ("notifications",),
    "upkeep": ("upkeep", "cleanup", "access_log", "analytics", "inventory", "lifecycle"),
}
"""Names in ``plugins.disabled`` of earlier releases, and the plugins that do their work now."""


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
    full_names = [f"{_distribution(point)}:{point.name}" for point in points]
    aliases = [
        _names_of(point, full_name, names) for point, full_name in zip(points, full_names, strict=True)
    ]
    present = {point.name for point in points if is_built_in(point.module)}
    missing = {
        name: {name, *_aliases(name, part.package)}
        for name, part in parts.PARTS.items()
        if name not in present
    }
    removed = [part for part in BUNDLED_PARTS if part.name not in present]
    for part in removed:
        missing[part.name] = {part.name, *_aliases(part.name, CORE)}
    unknown = sorted(set(disabled).difference(*aliases, *missing.values()))
    if unknown:
        hint = nearest(unknown[0], names) or f"; the plugins are {', '.join(names)}"
        raise DiscoveryError(f"{source}: no plugin is named {unknown[0]!r}{hint}")
    registry = _Registry(lenient)
    for point, full_name, own_names in zip(points, full_names, aliases, strict=True):
        shared = names.count(point.name) > 1 and not is_built_in(point.module)
        registry.add(point, full_name if shared else point.name, enabled=own_names.isdisjoint(disabled))
    registry.check_claims()
    registry.manager.removed_parts.extend(removed)
    features = {part.name for part in parts.FEATURES} - present
    registry.manager.missing_features |= features
    # Without a warning, the operator would rely on the backups that the configuration asks for.
    absent = features | ({"backup"} - present)
    unmet = frozenset(name for name in absent if missing[name].isdisjoint(disabled))
    return Plugins(registry.manager, tuple(registry.inventory.values()), unmet)


def _names_of(point: EntryPoint, full_name: str, installed: Sequence[str]) -> set[str]:
    """The names in ``plugins.disabled`` that disable a plugin."""
    has_old_names = is_core(point) or point.module == BACKUP_MODULE
    if not has_old_names:
        return {point.name, full_name}
    names = _aliases(point.name, _distribution(point))
    # A configuration from before the feature had its name means the plugin of the third party.
    is_taken = installed.count(point.name) > 1 and added_in("plugin", point.name) > (2, 4)
    return names if is_taken else {*names, point.name}


def _aliases(name: str, distribution: str) -> set[str]:
    """The further names of a plugin of BleepStore, whether it is installed or not."""
    old_names = [old for old, new in OLD_NAMES.items() if name in new]
    old_distribution = CORE if distribution in OF_THE_CORE else distribution
    full_names = [f"{old_distribution}:{one}" for one in (name, *old_names)]
    return {f"{distribution}:{name}", *old_names, *full_names}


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
        distribution = _distribution(point)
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
        elif name != point.name:
            self.manager.notices.append(
                f"plugin {point.name} of {distribution} has the same name as another plugin; in "
                f"plugins.disabled, {name} refers only to this one"
            )

    def check_claims(self) -> None:
        """Refuse plugins that return a wrong value, or a name that they cannot have."""
        titles = {
            name: f"plugin {plugin.name} of {plugin.distribution}"
            for name, plugin in self.inventory.items()
            if self.manager.has_plugin(name)
        }
        claims = Claims(self.manager, titles)
        for name in sorted(titles, key=lambda name: name not in self.manager.built_ins):
            try:
                claims.add(name)
            except WrongContribution as error:
                self._refuse(name, DiscoveryError(f"{titles[name]}: {error}"))

    def _refuse(self, name: str, error: DiscoveryError) -> None:
        """Leave a plugin out and record why. Unless ``lenient``, raise the error with its remedy."""
        if not self._lenient:
            raise DiscoveryError(f"{error}; {remedy(name)}") from error
        if self.manager.has_plugin(name):
            self.manager.unregister(name=name)
        self.inventory[name] = replace(self.inventory[name], active=False, registers=(), problem=str(error))


def remedy(plugin: str) -> str:
    """The end of a message: how to start the server without a plugin."""
    return f"to start the server without it, set plugins.disabled: [{plugin}]"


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
