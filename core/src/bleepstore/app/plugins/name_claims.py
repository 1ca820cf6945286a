"""The names that plugins have in the configuration and the command line. Discovery checks them."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import is_dataclass
from typing import Any, NamedTuple

import pluggy

from bleepstore.app.plugins.hook_results import WrongContribution, contributions
from bleepstore.app.plugins.name_owners import CORE, Name, Owners
from bleepstore.app.plugins.plugin_manager import Manager, hide, implementations
from bleepstore.config.parsing.setting_values import field_types, what_cannot_be_set
from bleepstore.notifications import TargetSpec
from bleepstore.plugin import PROJECT, CommandSpec, KeyProviderSpec, MetadataSpec, SectionSpec, StorageSpec
from bleepstore.settings import EncryptionSettings, MetadataSettings, Settings, StorageSettings, settable

PLUGIN_NAME = "entry point"
SECTION = "configuration section"


class _Kind(NamedTuple):
    """The specs of one hook."""

    name: str
    spec_type: type
    core_section: type | None = None
    """Their sections are inside this one, next to its settings."""
    prefix: str = ""
    """The path of ``core_section``."""


_KINDS = {
    "storage_backends": _Kind("storage backend", StorageSpec, StorageSettings, "storage."),
    "metadata_engines": _Kind("metadata engine", MetadataSpec, MetadataSettings, "metadata."),
    "key_providers": _Kind("key provider", KeyProviderSpec, EncryptionSettings, "encryption."),
    "sections": _Kind(SECTION, SectionSpec, Settings),
    "commands": _Kind("command", CommandSpec),
    "notification_targets": _Kind("target type", TargetSpec),
}


class _Offer(NamedTuple):
    """A spec, and the hook that returned it."""

    hook: pluggy.HookImpl
    kind: _Kind
    spec: Any


class Claims:
    """Checks the specs of each plugin. Add the built-in plugins first."""

    def __init__(self, manager: Manager, active: Mapping[str, str]) -> None:
        """``active`` has the names of the entry points of enabled plugins, by their names in the manager."""
        self._manager = manager
        self._active = active
        self._built_in: list[_Offer] = []
        self._owners: Owners | None = None
        """It is created for the first third-party plugin. Most servers have none."""

    def add(self, plugin: str) -> None:
        """Give a plugin its names. Raises WrongContribution, and then changes nothing."""
        offers = list(self._offers(plugin))
        for offer in offers:
            _check_spec(offer.kind, offer.spec)
        if plugin in self._manager.built_ins:
            self._built_in += offers
            return

        self._owners = self._owners or self._built_in_owners()
        names = [Name(PLUGIN_NAME, self._active[plugin])]
        names += [name for offer in offers for name in _names(offer)]
        self._owners.claim(self._manager.title(plugin), names)
        claimed = {(offer.kind, offer.spec.name) for offer in offers}
        for offer in self._built_in:
            if self._gives_way(offer) and (offer.kind, offer.spec.name) in claimed:
                hide(offer.hook, offer.spec.name)

    def _offers(self, plugin: str) -> Iterator[_Offer]:
        for hook, kind in _KINDS.items():
            for implementation in implementations(self._manager, f"{PROJECT}_{hook}"):
                if implementation.plugin_name == plugin:
                    for spec in contributions(implementation, kind.spec_type):
                        yield _Offer(implementation, kind, spec)

    def _built_in_owners(self) -> Owners:
        owners = Owners()
        for plugin in self._manager.built_ins & self._active.keys():
            owners.add(self._manager.title(plugin), [Name(PLUGIN_NAME, plugin)])
        for offer in self._built_in:
            if not self._gives_way(offer):
                owners.add(self._manager.title(offer.hook.plugin_name), _names(offer))
        for kind in _KINDS.values():
            if kind.core_section is not None:
                owners.add(CORE, (Name(kind.name, key.name) for key in settable(kind.core_section)))
        owners.add(CORE, _variables(Settings, ""))
        owners.add(CORE, [Name(SECTION, "backup")])  # the core reads it, even without the plugin ``backup``
        return owners

    def _gives_way(self, offer: _Offer) -> bool:
        """A disabled feature keeps only its commands, because they can call another server."""
        is_disabled = offer.hook.plugin_name in self._manager.disabled_features
        return is_disabled and not isinstance(offer.spec, CommandSpec)


def _names(offer: _Offer) -> Iterator[Name]:
    _, kind, spec = offer
    if isinstance(spec, CommandSpec):
        yield from _commands([spec], spec.parent)
        return
    yield Name(kind.name, spec.name)
    if isinstance(spec, StorageSpec) and spec.url is not None:
        yield Name("URL scheme", spec.url.scheme)
    if kind.core_section is not None and spec.section is not None:
        yield from _variables(spec.section, f"{kind.prefix}{spec.name}.")


def _commands(specs: Iterable[CommandSpec], parent: str) -> Iterator[Name]:
    for spec in specs:
        words = f"{parent} {spec.name}".lstrip()
        yield Name("command", words)
        yield from _commands(spec.actions, words)


def _variables(section: type, prefix: str) -> Iterator[Name]:
    """Two settings can have the same variable, as ``backup.key_file`` and ``backup_key.file`` would."""
    types = field_types(section)
    for key in settable(section):
        path = prefix + key.name
        key_type: Any = types[key.name]
        if isinstance(key_type, type) and is_dataclass(key_type):
            yield from _variables(key_type, f"{path}.")
        else:
            yield Name("environment variable", f"{PROJECT}_{path}".replace(".", "_").upper())


def _check_spec(kind: _Kind, spec: Any) -> None:
    if isinstance(spec, CommandSpec):
        _check_commands([spec])
    elif spec.section is not None:
        _check_section(kind, spec)


def _check_commands(specs: Sequence[CommandSpec]) -> None:
    for spec in specs:
        if not (spec.module or spec.actions):
            raise WrongContribution(f"the command {spec.name} must have a module or actions")
        _check_commands(spec.actions)


def _check_section(kind: _Kind, spec: Any) -> None:
    """Check that a file and environment variables can set all settings of a section."""
    if not re.fullmatch(r"[a-z][a-z0-9_]*", spec.name):
        wrong: str | None = "a section name must begin with a letter and contain only a-z, 0-9 and _"
    else:
        wrong = what_cannot_be_set(spec.section)
    if wrong:
        raise WrongContribution(f"the {kind.name} {spec.name}: {wrong}")
