"""Records where an entry came from, so that a forgotten file or variable is not taken for its removal."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Literal, NamedTuple, TypedDict

from bleepstore.config.environment import FILE, PREFIX
from bleepstore.config.parsing.setting_values import COMMAND_LINE
from bleepstore.config.tree import DECLARATIONS
from bleepstore.problems import Problem
from bleepstore.settings import Settings

MAX_NAMES = 10
"""Maximum number of entries in a message."""


class Source(TypedDict):
    """The source of a setting, as the store records it."""

    kind: Literal["file", "variable", "command line", "program"]
    name: str


def source_of(settings: Settings, setting: str) -> Source:
    """The source of ``buckets``, ``users``, ``groups`` or ``policies``, if it has entries."""
    given = settings.sources.get(setting, "").removesuffix(f", {COMMAND_LINE}")
    if not given:
        return Source(kind="program", name="")
    if given == COMMAND_LINE:
        return Source(kind="command line", name="")
    if given.removesuffix(FILE) == _variable(setting):
        return Source(kind="variable", name=given)
    return Source(kind="file", name=settings.server.configuration_file)


def is_present(settings: Settings, setting: str, recorded: Source) -> bool:
    """Whether this start has read the recorded source. Only then was a missing entry removed on purpose."""
    current = source_of(settings, setting)["kind"]
    match recorded["kind"]:
        case "variable":
            return current == "variable"
        case "file":
            path = settings.server.configuration_file
            if current == "variable":  # it replaces the setting of the file
                return bool(path) or not _has_entries(settings, setting)
            # An empty or another file can take the place of a forgotten mount.
            has_other_setting = any(source_of(settings, name)["kind"] == "file" for (name,) in DECLARATIONS)
            return current == "file" or (path == recorded["name"] and has_other_setting)
        case "program":
            return not settings.sources or current in ("file", "variable")
    return True


def _has_entries(settings: Settings, setting: str) -> bool:
    return any(not getattr(entry, "only_creates", False) for entry in getattr(settings, setting))


def _variable(setting: str) -> str:
    return PREFIX + setting.upper()


class Undeclared(NamedTuple):
    """An entry that still grants something, although the configuration does not have it."""

    setting: str
    kind: str
    name: str
    source: Source | None
    """The source that is absent. ``None``: it was removed before release 0.9, which records sources."""

    def problem(self) -> Problem:
        cause = "was removed from the configuration before release 0.9"
        if self.source is not None:
            cause = f"comes from {_described(self.source)}, which this server was started without"
        ending = {
            "bucket": "make it private, or delete it",
            "user": f"delete it with `bleepstore user remove {self.name}`",
        }.get(self.kind, "delete it with IAM")
        return Problem(
            kind="undeclared-entry",
            subject=f"{self.kind}/{self.name}",
            severity="critical",
            text=f"The {self.kind} {self.name} {cause}. What its entry granted is still in effect.",
            remedy=f"Add it to `{self.setting}` and restart, or {ending}.",
        )


def absent_sources(entries: Sequence[Undeclared]) -> Iterator[str]:
    """An error for each source that is absent."""
    names: dict[tuple[str, str, str], list[str]] = {}
    for entry in entries:
        if entry.source is not None:
            key = entry.setting, entry.source["kind"], _described(entry.source)
            names.setdefault(key, []).append(entry.name)
    for (setting, kind, source), all_names in names.items():
        listed = ", ".join(all_names[:MAX_NAMES])
        if len(all_names) > MAX_NAMES:
            listed += f" and {len(all_names) - MAX_NAMES} more"
        on_purpose = f"start once with an empty {_variable(setting)}"
        if kind != "variable":
            on_purpose = f"write `{setting}: []` in the configuration file, or {on_purpose}"
        yield (
            f"this store has {setting} from {source}, which this start lacks: {listed}. Provide it again; "
            f"to revoke what these entries granted, {on_purpose}"
        )


def _described(source: Source) -> str:
    if source["kind"] == "program":
        return "the settings of a program"
    return f"the {source['kind']} {source['name']}"
