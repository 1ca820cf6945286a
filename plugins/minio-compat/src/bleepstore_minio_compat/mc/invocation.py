"""The commands and options that are built. All others are refused by name."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from bleepstore_minio_compat.mc.messages import Failure


class Command(NamedTuple):
    """A command of ``mc``. Optional ``arguments`` have brackets. ``options`` with a value end with ``=``."""

    function: str
    arguments: str
    options: str = ""


_ALIAS_SET = Command("alias_command.set_alias", "ALIAS URL [ACCESSKEY] [SECRETKEY]", "api= path=")
COMMANDS = {
    "ready": Command("ready_command.wait_until_ready", "ALIAS", "cluster-read"),
    "alias set": _ALIAS_SET,
    "config host add": _ALIAS_SET,
    "mb": Command(
        "mb_command.make_buckets", "TARGET...", "ignore-existing with-lock with-versioning region="
    ),
    "ls": Command("ls_command.list_targets", "[TARGET...]", "recursive"),
    "anonymous set": Command("anonymous_command.set_anonymous", "PERMISSION TARGET"),
}
GLOBAL_OPTIONS = "config-dir= insecure json quiet no-color disable-pager debug help version"
"""There are no progress bars, colours or pagers, so the options that turn them off are always met."""
SHORT_OPTIONS = {
    "C": "config-dir",
    "q": "quiet",
    "dp": "disable-pager",
    "h": "help",
    "v": "version",
    "p": "ignore-existing",
    "l": "with-lock",
    "r": "recursive",
}
NOT_MINIO = (
    "This mc is part of the BleepStore image and is not MinIO's client. Run the real mc in its own "
    "container, or use 'bleepstore --help'; see docs/from-minio/compose.md#commands-in-the-container"
)
_WITH_VALUE = ("config-dir", "api", "path", "region")
_TRUE = ("1", "t", "true")
_FALSE = ("0", "f", "false")


class Invocation(NamedTuple):
    """A valid command line. ``options`` has long names, and the value of a switch is empty."""

    command: str
    arguments: Sequence[str]
    options: Mapping[str, str]


def usage() -> list[str]:
    """A line for each command, and one with the options of all commands."""

    def listed(options: str) -> str:
        return "".join(f" [--{name.replace('=', ' VALUE')}]" for name in options.split())

    lines = [f"mc {name}{listed(command.options)} {command.arguments}" for name, command in COMMANDS.items()]
    return [*lines, f"All commands:{listed(GLOBAL_OPTIONS)}"]


def parse(words: Sequence[str], environ: Mapping[str, str]) -> Invocation:
    """Parse the command line.

    Raises Failure. Its text has no arguments or values, because they can be secret keys.
    """
    arguments, options, spellings = _split(words, environ)
    if "help" in options or "version" in options:
        return Invocation("", (), options)
    name = next((name for name in COMMANDS if arguments[: name.count(" ") + 1] == name.split()), None)
    if name is None:
        is_group = any(known.startswith(f"{''.join(arguments[:1])} ") for known in COMMANDS)
        unknown = " ".join(["mc", *arguments[: 2 if is_group else 1]])
        raise Failure(f"`{unknown}` is not supported. Available commands: {', '.join(COMMANDS)}.", NOT_MINIO)
    command, arguments = COMMANDS[name], arguments[name.count(" ") + 1 :]
    built = f"{command.options} {GLOBAL_OPTIONS}".replace("=", "").split()
    if refused := [spelling for option, spelling in spellings.items() if option not in built]:
        raise Failure(f"The option {refused[0]} of `mc {name}` is not supported.", NOT_MINIO)
    expected = command.arguments.split()
    is_too_long = len(arguments) > len(expected) and "..." not in command.arguments
    if is_too_long or len(arguments) < len(expected) - command.arguments.count("["):
        raise Failure("Invalid command usage.", f"Expected `mc {name} {command.arguments}`.")
    return Invocation(name, arguments, options)


def _split(
    words: Sequence[str], environ: Mapping[str, str]
) -> tuple[list[str], dict[str, str], dict[str, str]]:
    """The arguments, the options, and how each option was written. An option has one dash or two."""
    arguments: list[str] = []
    spellings: dict[str, str] = {}
    options = {
        name: "" for name in ("json", "insecure") if environ.get(f"MC_{name.upper()}", "").lower() in _TRUE
    }
    if directory := environ.get("MC_CONFIG_DIR"):
        options["config-dir"] = directory
    remaining = iter(words)
    for word in remaining:
        if word == "--":
            arguments += remaining
        elif not word.startswith("-"):
            arguments.append(word)
        else:
            spelling, has_value, value = word.partition("=")
            name = SHORT_OPTIONS.get(spelling.lstrip("-"), spelling.lstrip("-"))
            spellings[name] = spelling
            if name in _WITH_VALUE:
                options[name] = value if has_value else next(remaining, "")
                if not options[name]:
                    raise Failure("Invalid command usage.", f"The option {spelling} needs a value.")
            elif value.lower() in _FALSE:
                options.pop(name, None)
            elif not has_value or value.lower() in _TRUE:
                options[name] = ""
            else:
                raise Failure(f"The option {spelling} with a value is not supported.", NOT_MINIO)
    return arguments, options, spellings
