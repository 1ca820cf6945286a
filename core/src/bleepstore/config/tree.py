"""The tree of all settings: dataclasses of the core and of plugins, by path."""

from __future__ import annotations

import typing
from collections.abc import Collection, Mapping
from dataclasses import is_dataclass, replace
from typing import Any

from bleepstore.config.bucket_entries import read_buckets
from bleepstore.config.notification_targets import TARGETS, read_targets
from bleepstore.config.parsing.file import KeyPath, dotted
from bleepstore.config.parsing.mistakes import STRICT, Mistakes
from bleepstore.config.parsing.setting_values import Place, RawValue, convert, create_section, field_types
from bleepstore.notifications import TargetSpec
from bleepstore.optional.bundled_parts import section_hint
from bleepstore.optional.parts import PARTS
from bleepstore.settings import ConfigError, Settings, has_default, settable

EXTENSIBLE: Collection[KeyPath] = ((), ("storage",), ("metadata",), ("encryption",))
"""Sections to which plugins add sections."""
USER_SETTINGS: Collection[KeyPath] = (("users",), ("groups",), ("policies",))
DECLARATIONS: Collection[KeyPath] = (("buckets",), *USER_SETTINGS)
"""The settings with entries that a start applies to the store."""


class SettingsTree:
    """Knows all valid keys, and creates the settings from the configured values."""

    def __init__(
        self,
        sections: Mapping[str, type],
        *,
        targets: Mapping[str, TargetSpec] | None = None,
        complete: bool = True,
        mistakes: Mistakes = STRICT,
    ) -> None:
        """Combine the built-in settings with ``sections``, the dataclasses of plugins by dotted path.

        ``targets``: kinds of notification targets. Without ``complete``, unknown sections and targets that
        could belong to a plugin are ignored.
        """
        self._targets = targets or {}
        self.mistakes = mistakes
        self.leaves: dict[KeyPath, Any] = {}
        """Type by path."""
        self._shapes: dict[KeyPath, type] = {}
        self._plugins = {tuple(name.split(".")): shape for name, shape in sections.items()}
        self.unread: Collection[KeyPath] = ()
        """Settings that keep their defaults, whatever their sources have."""
        optional = (tuple(name.split(".")) for part in PARTS.values() for name in part.sections)
        self.absent = frozenset(optional) - self._plugins.keys()
        """The sections of plugins that are not installed. They are ignored."""
        self.ignored: list[Place] = []
        """The ignored sections that the file has."""
        self._complete = complete
        self._walk(Settings, ())
        for at, shape in self._plugins.items():
            self._walk(shape, at)

    @property
    def plugin_sections(self) -> Collection[KeyPath]:
        """The paths of the sections of plugins."""
        return self._plugins.keys()

    def _walk(self, shape: type, at: KeyPath) -> None:
        self._shapes[at] = shape
        hints = field_types(shape)
        for item in settable(shape):
            if is_dataclass(hints[item.name]):
                self._walk(typing.cast(type, hints[item.name]), (*at, item.name))
            else:
                self.leaves[(*at, item.name)] = hints[item.name]

    def take(self, tree: Any, place: Place, raw: dict[KeyPath, RawValue]) -> None:
        """Read a section of a file. Raises ConfigError."""
        if tree is None or self.mistakes.has_failed(place.at):
            return  # all its keys are commented out, or its variable is missing
        switch = (*place.at, "enabled")
        if isinstance(tree, bool | str) and self.leaves.get(switch) is bool:
            raw[switch] = RawValue(tree, place)  # ``console: off``
            return
        if not isinstance(tree, dict):
            if isinstance(tree, str | list) and "://" in str(tree):  # the URL of a webhook is a secret
                keys = ", ".join(self._keys_in(place.at))
                raise place.error(f"expected a section with keys, found a URL; valid keys are {keys}")
            raise place.wrong("a section with keys", tree)
        for name, value in tree.items():
            inside = place.inside(str(name))
            if inside.at in self.unread:
                continue
            if inside.at in self.leaves:
                raw[inside.at] = RawValue(value, inside)
            elif inside.at in self._shapes:
                with self.mistakes.recording(inside.at):
                    self.take(value, inside, raw)
            elif inside.at in self.absent:
                self.ignored += [inside] if value else []
            elif self._complete or place.at not in EXTENSIBLE:
                hint, meant = self._hint(inside.at)
                inside.report(f"unknown key{hint}")
                absent = (at for key, at in self._keys_in(place.at).items() if key not in tree)
                self.mistakes.doubt(meant or absent)

    def _keys_in(self, section: KeyPath) -> dict[str, KeyPath]:
        return {path[-1]: path for path in (*self.leaves, *self._shapes) if path and path[:-1] == section}

    def _hint(self, at: KeyPath) -> tuple[str, list[KeyPath]]:
        """A hint: its plugin, the same key further down or elsewhere, a similar one, or all keys.

        The second result has the setting that was probably meant, if there is one.
        """
        if hint := section_hint(dotted(at)):
            return hint, [at]
        siblings = self._keys_in(at[:-1])
        from difflib import get_close_matches  # imported here, because it is needed only after a mistake

        same = [path for path in (*self.leaves, *self._shapes) if path[-1:] == at[-1:]]
        below = [path for path in same if at[1:] and path[: len(at) - 1] == at[:-1]]
        similar = [siblings[name] for name in get_close_matches(at[-1], siblings, n=1, cutoff=0.55)]
        near = [path for path in same if path[0] == at[0] or not at[1:]]
        if found := below or similar or near:
            return f", did you mean {dotted(found[0])}?", found[:1]
        if same:  # a word such as ``url`` may mean something else there
            return f", did you mean {dotted(same[0])}? Valid keys here are {', '.join(siblings)}", []
        return f"; valid keys are {', '.join(siblings)}", []

    def build(self, raw: Mapping[KeyPath, RawValue]) -> Settings:
        """Create the settings. Raises ConfigError.

        The section of a plugin is left out if a required key is missing. The caller checks with
        :meth:`missing` whether the selected engine needs it.
        """
        sections = {}
        for at, shape in self._plugins.items():
            if self.missing(at, raw) is None:
                with self.mistakes.recording(at):
                    sections[".".join(at)] = self._build(shape, at, raw)
        return Settings(**self._values(Settings, (), raw), sections=sections)

    def missing(self, at: KeyPath, raw: Mapping[KeyPath, RawValue]) -> KeyPath | None:
        """A required key that is not set in the section of a plugin, or ``None``."""
        for item in settable(self._shapes[at]):
            path = (*at, item.name)
            if path in self._plugins:
                continue
            if path in self._shapes:  # a nested section is built from its keys, whatever its default is
                if inner := self.missing(path, raw):
                    return inner
            elif not has_default(item) and path not in raw:
                return path
        return None

    def _build(self, shape: type, at: KeyPath, raw: Mapping[KeyPath, RawValue]) -> Any:
        values = self._values(shape, at, raw)
        given = {name: self._given(raw[(*at, name)]) for name in values if (*at, name) in raw}
        first = next((one.place for path, one in raw.items() if path[: len(at)] == at), None)
        if first is None:
            try:
                return shape(**values)
            except ValueError as error:  # from a plugin's __post_init__
                raise ConfigError(f"{dotted(at)}: {error}") from error
        section = create_section(shape, values, Place(at, first.source, mistakes=self.mistakes), given)
        return self._build(shape, at, raw) if section is None else section

    def _values(self, shape: type, at: KeyPath, raw: Mapping[KeyPath, RawValue]) -> dict[str, Any]:
        values = {}
        for item in settable(shape):
            path = (*at, item.name)
            if path in self._plugins or self.mistakes.has_failed(path):
                continue
            if path in self._shapes:
                with self.mistakes.recording(path):
                    values[item.name] = self._build(self._shapes[path], path, raw)
            elif path in raw:
                with self.mistakes.recording(path):
                    values[item.name] = self._convert(path, self._given(raw[path]))
        return values

    def _given(self, raw: RawValue) -> RawValue:
        """The value with a place that reports to :attr:`mistakes`, whatever its source is."""
        if raw.place.mistakes is self.mistakes:
            return raw
        return RawValue(raw.value, replace(raw.place, mistakes=self.mistakes))

    def _convert(self, path: KeyPath, raw: RawValue) -> Any:
        if path == TARGETS:
            return read_targets(raw.value, raw.place, self._targets, complete=self._complete)
        if path == ("buckets",):
            return read_buckets(raw.value, raw.place)
        if path in USER_SETTINGS:
            from bleepstore.config.user_entries import read_setting  # most servers have none

            return read_setting(raw.value, raw.place)
        return convert(raw.value, self.leaves[path], raw.place)
