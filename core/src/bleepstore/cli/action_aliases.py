"""Further names of the actions that create, list and remove.

An alias is replaced before the arguments are parsed. So commands see only the real name, and completion and
manual page have each action once.
"""

from __future__ import annotations

from collections.abc import Collection

PAIRS = (("add", "create"), ("list", "ls"), ("remove", "rm"))
VERBS = tuple(verb for pair in PAIRS for verb in pair)
OTHER_NAMES = {
    "batch": {"remove": "batch delete"},
    "cluster": {"list": "cluster status"},
    "config": {"add": "config init", "list": "config show"},
    "disks": {"remove": "disks forget"},
    "events": {"list": "events status"},
    "plugin": {"add": "plugin new", "list": "plugins"},
    "plugins": {"list": "plugins"},
    "replication": {"list": "replication status"},
}
"""The commands that do a verb's work under another name, by built-in command and first verb of a pair."""


def aliases_of(command: str, actions: Collection[str], *, is_built_in: bool) -> dict[str, str]:
    """The verbs that are not ``actions`` of ``command``, with their meanings: ``{"ls": "user list"}``."""
    other_names = OTHER_NAMES.get(command, {}) if is_built_in else {}
    aliases: dict[str, str] = {}
    for pair in PAIRS:
        sibling = next((f"{command} {verb}" for verb in pair if verb in actions), "")
        if meaning := other_names.get(pair[0], sibling):
            aliases |= {verb: meaning for verb in pair if verb not in actions}
    return aliases


def aliases_section(command: str, aliases: dict[str, str]) -> str:
    """The section of a command's help, with one line for each meaning."""
    verbs: dict[str, list[str]] = {}
    for verb, meaning in aliases.items():
        if meaning != command:
            verbs.setdefault(meaning, []).append(verb)
    lines = [f"  {', '.join(names):<13}bleepstore {meaning}" for meaning, names in verbs.items()]
    return "\n".join(("", "aliases:", *lines, "")) if lines else ""
