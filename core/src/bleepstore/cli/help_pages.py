"""What ``--help`` prints in addition to argparse's text: commands in groups, and examples."""

from __future__ import annotations

import shutil
import textwrap
from collections.abc import Sequence

from bleepstore.plugin import CommandSpec

GROUPS = ("Server", "Objects", "Buckets", "Users and encryption", "Backup and repair", "Tools")
"""The groups of commands, in the order of the help. Other groups follow."""
WITHOUT_GROUP = "Plugin commands"
MAX_ACTIONS = 4
"""The help of a command with actions has examples of this many."""
ENDING = """
To get started: bleepstore serve ./data
`bleepstore help COMMAND` shows a command's options and examples.
To list, upload and download files, use `aws s3` or the console."""
_OF_THE_PROGRAM = (
    CommandSpec(name="help", help="show a command's options and examples", group="Tools"),
    CommandSpec(name="version", help="show the version", group="Tools"),
)
_WITHOUT_RAFT = CommandSpec(name="cluster", help="run several nodes (needs the raft extra)", group="Server")


def overview(description: str, specs: Sequence[CommandSpec]) -> str:
    """The help of ``bleepstore`` itself."""
    by_name: dict[str, CommandSpec] = {}
    for spec in (*specs, *_OF_THE_PROGRAM, _WITHOUT_RAFT):
        by_name.setdefault(spec.name, spec)
    groups: dict[str, list[str]] = {title: [] for title in GROUPS}
    column = min(max(map(len, by_name)), 20) + 4
    for spec in by_name.values():
        line = textwrap.fill(
            f"  {spec.name} ".ljust(column) + spec.help,
            max(shutil.get_terminal_size().columns - 2, column + 20),
            subsequent_indent=" " * column,
        )
        groups.setdefault(spec.group or WITHOUT_GROUP, []).append(line)
    sections = (f"\n{title}:\n" + "\n".join(lines) for title, lines in groups.items() if lines)
    return "\n".join((f"usage: bleepstore COMMAND ...\n\n{description}", *sections, ENDING, ""))


def examples_section(examples: Sequence[str]) -> str:
    """The last section of a command's help. Each comment is above its command."""
    lines = []
    for example in examples:
        command, _, comment = example.partition("  # ")
        lines += [f"  # {comment}"] if comment else []
        lines += [f"  {command}"]
    return "\n".join(("", "examples:", *lines, "")) if lines else ""


def examples_for(command: str, examples: Sequence[str], *, has_actions: bool) -> Sequence[str]:
    """The examples that run ``command``, such as ``bleepstore user add``."""
    matching = [example for example in examples if f"{command} " in f"{example} "]
    if not has_actions:
        return matching
    first_of_action: dict[str, str] = {}
    for example in matching:
        action = example.partition(command)[2].strip().partition(" ")[0]
        first_of_action.setdefault(action, example)
    return list(first_of_action.values())[:MAX_ACTIONS]
