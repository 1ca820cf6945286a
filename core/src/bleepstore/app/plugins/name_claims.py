"""Decides which plugin gets the name of a command, a section, an engine or a kind of target."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any

import pluggy

from bleepstore.app.plugins.built_in_names import action_kind
from bleepstore.app.plugins.hook_results import WrongContribution, contributions
from bleepstore.app.plugins.plugin_manager import Manager, Replacement, hide, implementations
from bleepstore.config.parsing.setting_values import what_cannot_be_set
from bleepstore.notifications import TargetSpec
from bleepstore.plugin import PROJECT, CommandSpec, KeyProviderSpec, MetadataSpec, SectionSpec, StorageSpec
from bleepstore.settings import EncryptionSettings, MetadataSettings, Settings, StorageSettings, settable

CLAIMS = {
    "storage_backends": ("storage backend", StorageSpec, StorageSettings),
    "metadata_engines": ("metadata engine", MetadataSpec, MetadataSettings),
    "key_providers": ("key provider", KeyProviderSpec, EncryptionSettings),
    "sections": ("configuration section", SectionSpec, Settings),
    "commands": ("command", CommandSpec, None),
    "notification_targets": ("kind of notification target", TargetSpec, None),
}
"""Hooks that return named specs: their kind, their class, and the section whose keys are taken."""

_Name = tuple[str, str]
"""Kind and name."""


class Claims:
    """The owner of each name. Add the built-in plugins first."""

    def __init__(self, manager: Manager, titles: Mapping[str, str]) -> None:
        """Begin with the names of the core. ``titles`` says how messages name each plugin."""
        self._manager = manager
        self._titles = titles
        self._owners: dict[_Name, pluggy.HookImpl | None] = {
            (kind, key.name): None for kind, _, core in CLAIMS.values() if core for key in settable(core)
        }
        """``None`` is the core."""

    def add(self, plugin: str) -> None:
        """Give a plugin its names. Raises WrongContribution, and then changes nothing."""
        manager = self._manager
        owners = dict(self._owners)
        hidden: list[tuple[pluggy.HookImpl, str]] = []
        replacements = []
        notices = []
        for implementation, kind, spec in self._specs(plugin):
            if kind == "command" and not (spec.module or spec.actions):
                raise WrongContribution(f"the command {spec.name} must have a module or actions")
            if getattr(spec, "parent", ""):
                # Otherwise the first action with a name is used, and built-in plugins come first.
                if self._replaces_action(plugin, spec, owners):
                    replacements.append(Replacement(plugin, action_kind(spec.parent), spec.name))
                continue
            if (kind, spec.name) in owners:
                owner = owners[kind, spec.name]
                built_in = owner is None or owner.plugin_name in manager.built_ins
                if owner is not None and owner.plugin_name in manager.disabled_features and kind != "command":
                    hidden.append((owner, spec.name))  # a disabled feature keeps only its commands
                elif built_in and manager.predates(plugin, kind, spec.name):
                    replacements.append(Replacement(plugin, kind, spec.name))
                    hidden += [] if owner is None else [(owner, spec.name)]
                else:
                    title = "the core" if owner is None else self._titles[owner.plugin_name]
                    clash = f"the name of the {kind} {spec.name} is already used by {title}"
                    if kind != "command":
                        raise WrongContribution(clash)
                    notices.append(f"{self._titles[plugin]}: {clash}; its command is not available")
                    hidden.append((implementation, spec.name))
                    continue
            owners[kind, spec.name] = implementation
            _check_section(kind, spec)
        self._owners = owners
        manager.replacements += replacements
        manager.notices += notices
        for implementation, name in hidden:
            hide(implementation, name)

    def _replaces_action(
        self, plugin: str, action: CommandSpec, owners: Mapping[_Name, pluggy.HookImpl | None]
    ) -> bool:
        """Whether a built-in command got an action with this name after the plugin was written."""
        owner = owners.get(("command", action.parent))
        if owner is None or owner.plugin_name not in self._manager.built_ins:
            return False
        return self._manager.predates(plugin, action_kind(action.parent), action.name)

    def _specs(self, plugin: str) -> Iterator[tuple[pluggy.HookImpl, str, Any]]:
        for hook, (kind, spec_type, _) in CLAIMS.items():
            for implementation in implementations(self._manager, f"{PROJECT}_{hook}"):
                if implementation.plugin_name == plugin:
                    yield from (
                        (implementation, kind, one) for one in contributions(implementation, spec_type)
                    )


def _check_section(kind: str, spec: Any) -> None:
    """Check that a file and environment variables can set all settings of a section."""
    if getattr(spec, "section", None) is None:
        return
    if not re.fullmatch(r"[a-z][a-z0-9_]*", spec.name):
        wrong: str | None = "a section name must begin with a letter and contain only a-z, 0-9 and _"
    else:
        wrong = what_cannot_be_set(spec.section)
    if wrong:
        raise WrongContribution(f"the {kind} {spec.name}: {wrong}")
