"""The ``bleepstore`` command: runs a command and turns its exceptions into exit codes.

Plugins add commands with the hook ``bleepstore_commands``. The module of a command is imported only if that
command runs. The commands in ``cli/plugin.py`` need no other plugins, so that they can find and disable a
broken plugin.
"""

from __future__ import annotations

import argparse
import errno
import os
import sys
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from importlib import import_module
from itertools import pairwise
from pathlib import Path
from typing import TYPE_CHECKING, Any, NoReturn

from bleepstore import __version__
from bleepstore.interprocess import system
from bleepstore.optional.parts import PARTS
from bleepstore.terminal import DONE, FAILED, INTERRUPTED, CommandFailed, print_error, print_result, printable

if TYPE_CHECKING:
    from bleepstore.plugin import CommandSpec


class Parser(argparse.ArgumentParser):
    """Adds examples to the help. Escapes errors, because they can repeat arguments such as object names."""

    commands: Sequence[CommandSpec] = ()
    """Only the program's top-level parser has commands."""
    known_examples: Sequence[str] = ()
    """The examples of the whole command. This parser may be only one of its actions."""
    is_on_store = False
    """Whether the first argument is an optional data directory."""
    spec: CommandSpec | None = None
    """It is ``None`` for the program's own parser, and for those that the module of a command adds."""

    def error(self, message: str) -> NoReturn:
        super().error(printable(message))

    @property
    def subcommands(self) -> dict[str, Parser]:
        actions = (action for action in self._actions if isinstance(action, argparse._SubParsersAction))
        return {name: parser for action in actions for name, parser in action.choices.items()}

    @property
    def command(self) -> str:
        """The words after ``bleepstore``."""
        return self.prog.partition(" ")[2]

    @property
    def is_built_in(self) -> bool:
        from bleepstore.optional.own_packages import is_built_in

        return self.spec is not None and is_built_in((*self.spec.actions, self.spec)[0].module)

    @property
    def default_action(self) -> str:
        return self.spec.default_action if self.spec and self.spec.name == self.command else ""

    @property
    def takes_argument(self) -> bool:
        """Whether the first word is free text. A plugin can put such an argument before its actions."""
        positionals = [action for action in self._actions if not action.option_strings]
        return any(not isinstance(action, argparse._SubParsersAction) for action in positionals[:1])

    @property
    def aliases(self) -> dict[str, str]:
        """The default action of a third party can take any word as its argument, so no word is free there."""
        from bleepstore.cli.action_aliases import aliases_of

        if self.takes_argument or (self.default_action and not self.is_built_in):
            return {}
        return aliases_of(self.command, self.subcommands, is_built_in=self.is_built_in)

    @property
    def examples(self) -> Sequence[str]:
        from bleepstore.cli.help_pages import examples_for

        return examples_for(self.prog, self.known_examples, has_actions=bool(self.subcommands))

    def add_examples(self, examples: Sequence[str]) -> None:
        self.known_examples = (*self.known_examples, *examples)
        for parser in self.subcommands.values():
            parser.add_examples(examples)

    def format_help(self) -> str:
        from bleepstore.cli.action_aliases import aliases_section
        from bleepstore.cli.help_pages import examples_section, overview

        if self.commands:
            return overview(str(self.description), self.commands)
        aliases = aliases_section(self.command, self.aliases)
        return super().format_help() + aliases + examples_section(self.examples)


def main(arguments: Sequence[str] | None = None) -> int:
    given = sys.argv[1:] if arguments is None else list(arguments)
    options = argparse.Namespace()
    _forget_missing_archives()
    system.prepare_output()
    try:
        parser, given = _parser_and_arguments(given)
        options = _parsed(parser, given)
        code: int = options.run(options)
    except KeyboardInterrupt:
        return INTERRUPTED
    except CommandFailed as error:
        for line in error.lines:
            print_error(_with_complete_commands(line, options))
        return FAILED
    except OSError as error:
        if isinstance(error, BrokenPipeError) or (
            error.errno == errno.EINVAL and not error.filename and system.is_output_closed()
        ):
            os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
            return DONE
        if error.filename is None:
            raise
        print_error(f"{error.filename}: {error.strerror}")
        return FAILED
    return code


def _parsed(parser: Parser, given: list[str]) -> argparse.Namespace:
    """Parse the command line. Unlike plain argparse, this accepts options after an optional DIR."""
    options, unknown = parser.parse_known_args(given)
    command = options.command_parser  # of a plugin, it may be any ArgumentParser
    if unknown and getattr(command, "is_on_store", False) and not any(word[:1] == "-" for word in unknown):
        with suppress(TypeError):  # argparse cannot mix some kinds of arguments
            options, unknown = command.parse_known_intermixed_args(given[command.prog.count(" ") :])
    if unknown:  # the command's own parser shows the options of the command
        words = given[command.prog.count(" ") :]
        has_verb = _begins_with_verb(words) and not getattr(command, "subcommands", True)
        note = f"; this command has no action {words[0]!r}" if has_verb and unknown[0][:1] != "-" else ""
        command.error(f"unrecognized arguments: {' '.join(unknown)}{note}")
    return options


def _begins_with_verb(words: Sequence[str]) -> bool:
    from bleepstore.cli.action_aliases import VERBS

    return any(word in VERBS for word in words[:1])


def _forget_missing_archives() -> None:
    """Remove ``python311.zip`` from ``sys.path`` if it does not exist, as in nearly all installations.

    The search for plugins would import ``zipfile`` for it, which takes 0.4 MB.
    """
    sys.path[:] = [
        entry for entry in sys.path if not str(entry).endswith(".zip") or os.access(entry, os.F_OK)
    ]


def _with_complete_commands(text: str, options: argparse.Namespace) -> str:
    if "`bleepstore " not in text:
        return text
    from bleepstore.cli.options import completed_by_options

    return completed_by_options(text, options)


def _parser_and_arguments(given: list[str]) -> tuple[Parser, list[str]]:
    """Choose the parser. This handles ``help`` and ``version``, unless a plugin has such a command."""
    word, *rest = given or [""]
    if word not in ("help", "version") or word in parser_of(["--help"]).subcommands:
        return _with_action(parser_of(given), given)
    if word == "help":
        return _parser_and_arguments([*rest, "--help"])
    parser = Parser(prog="bleepstore version", description="Show the version.")
    parser.add_argument("--json", action="store_true", help="print JSON")
    parser.add_examples(["bleepstore version"])
    parser.set_defaults(run=_print_version, command_parser=parser)
    return parser, rest


def _with_action(parser: Parser, given: list[str]) -> tuple[Parser, list[str]]:
    """Replace an alias by its action, or insert the default action. An unknown action ends the program."""
    command = parser
    rest = given
    while rest and not command.takes_argument and rest[0] in command.subcommands:
        command, rest = command.subcommands[rest[0]], rest[1:]
    word = "".join(rest[:1])
    default = command.default_action
    if command is parser or command.takes_argument or word in ("-h", "--help"):
        return parser, given
    # The default actions of BleepStore take a data directory, which can have any name.
    is_argument = default and (not command.is_built_in or os.path.isdir(word))  # noqa: PTH112 - never raises
    if word[:1].isalnum() and not is_argument:
        if meaning := command.aliases.get(word):
            given = [*meaning.split(), *rest[1:]]
            return _with_action(_parser_with(parser.commands, given), given)
        if command.subcommands:
            _refuse_action(parser, command, word)
    if not default:
        return parser, given
    given = [given[0], default, *rest]
    return _parser_with(parser.commands, given), given


def _refuse_action(program: Parser, command: Parser, word: str) -> None:
    """End the program, unless the word has no hint and can be an argument of the default action."""
    from bleepstore.cli.missing_commands import action_hint, how_to_get

    name = command.command
    if how := how_to_get(f"{name} {word}"):
        command.error(how)
    actions = {action: f"{name} {action}" for action in command.subcommands}
    hint = action_hint(
        name, word, actions | command.aliases, _names(program), is_built_in=command.is_built_in
    )
    if hint or not command.default_action:
        command.error(f"there is no action {word!r}{hint or '; choose from ' + ', '.join(actions)}")


def _names(program: Parser) -> list[str]:
    """The commands that were found, and their actions in the form ``admin usage``."""
    actions = (f"{spec.name} {action.name}" for spec in program.commands for action in spec.actions)
    return [*program.subcommands, *actions]


def _print_version(options: argparse.Namespace) -> int:
    print_result(f'{{"version": "{__version__}"}}' if options.json else f"bleepstore {__version__}")
    return DONE


def parser_of(given: Sequence[str] | None) -> Parser:
    """The parser with the options of the command in ``given``, or of all commands if that is ``None``."""
    if given and given[0] == "--version":
        return _parser_with((), given)
    parser = _parser_with(_commands(given), given)
    if given and given[0] not in ("-h", "--help", *parser.subcommands):
        _check_first(given, parser)
    return parser


def _parser_with(specs: Sequence[CommandSpec], given: Sequence[str] | None) -> Parser:
    parser = Parser(prog="bleepstore", description="The S3 server you pip install.")
    parser.add_argument("--version", action="version", version=f"bleepstore {__version__}")

    def print_help(_: argparse.Namespace) -> int:
        parser.print_help()
        return FAILED

    parser.set_defaults(run=print_help, command_parser=parser)
    parser.commands = specs
    _add(parser.add_subparsers(metavar="COMMAND"), specs, given)
    return parser


def _commands(given: Sequence[str] | None) -> Sequence[CommandSpec]:
    """The commands, from as few plugins as ``given`` needs."""
    from bleepstore.app.plugins.discovery import installed_plugins, is_feature, permanent_commands
    from bleepstore.cli.plugin import plugin

    specs = [*plugin.bleepstore_commands()]
    if not _has_command(specs, given):
        for point in sorted(installed_plugins(), key=is_feature):
            specs += permanent_commands(point)
            if _has_command(specs, given):
                break
    if not _has_command(specs, given):
        from bleepstore.cli.options import discover_plugins

        is_group = any(spec.actions and spec.name in (given or ())[:1] for spec in specs)
        unknown = (given or ())[1:] if is_group else given
        # A plugin can have the name of an alias. The command itself reports the problems of this search.
        may_be_alias = is_group and _begins_with_verb(unknown or ())
        try:
            hook = discover_plugins(warn=not may_be_alias).manager.hook
            specs += [spec for specs in hook.bleepstore_commands() for spec in specs]
        except Exception:  # show help even if a plugin or the configuration is broken
            if given is None or (unknown and not unknown[0].startswith("-") and not may_be_alias):
                raise
    return [_with_added_actions(spec, specs) for spec in specs if not spec.parent]


def _with_added_actions(command: CommandSpec, specs: Sequence[CommandSpec]) -> CommandSpec:
    """A command with the specs whose parent it is."""
    if not command.actions:
        return command
    added = [spec for spec in specs if spec.parent == command.name]
    return replace(command, actions=[*command.actions, *added])


def _has_command(specs: Sequence[CommandSpec], given: Sequence[str] | None) -> bool:
    """Whether the command in ``given`` is one of ``specs``, and its action too if it has actions."""
    name, action, *_ = *(given or ()), "", ""
    spec = next((spec for spec in specs if spec.name == name and not spec.parent), None)
    if spec is None or not spec.actions:
        return spec is not None
    return any(one.name == action for one in (*spec.actions, *(one for one in specs if one.parent == name)))


def named_configuration(given: Sequence[str]) -> Path | None:
    """The value of ``--config``, which can disable plugins, before the arguments are parsed."""
    words = [word for one in given for word in (one.split("=", 1) if one.startswith("--") else [one])]
    return next((Path(value) for name, value in pairwise(words) if name == "--config"), None)


def _check_first(given: Sequence[str], parser: Parser) -> None:
    """End the program if the first argument is neither a command nor an option that may stand there."""
    word = given[0]
    if not word.startswith("-"):
        from bleepstore.cli.missing_commands import advice

        parser.error(advice(given, _names(parser)))
    if not any(option.startswith(word) for option in ("--help", "--version")):
        parser.error(f"{word}: options must follow the command: bleepstore COMMAND {word}")


def _add(commands: Any, specs: Iterable[CommandSpec], given: Sequence[str] | None) -> None:
    """Add all commands, but import the module and add the options only of the command in ``given``.

    If ``given`` is ``None``, all commands get their options.
    """
    for spec in specs:
        if spec.name in commands.choices:
            continue  # discovery finds the built-in commands again
        text = spec.help.replace("%", "%%")
        parser = commands.add_parser(spec.name, help=text, description=f"{text[:1].upper()}{text[1:]}.")
        parser.spec = spec
        if given is not None and list(given[:1]) != [spec.name]:
            continue
        if spec.actions:
            rest = None if given is None else given[1:]
            _add(parser.add_subparsers(metavar="ACTION", required=True), spec.actions, rest)
            parser.known_examples = [example for action in spec.actions for example in action.examples]
        else:
            _configure(parser, spec)
        parser.add_examples(spec.examples)


def _configure(parser: Parser, spec: CommandSpec) -> None:
    module = import_module(spec.module)
    run = None
    if spec.store:
        from bleepstore.cli.options import add_store_options, on_store

        add_store_options(parser)
        parser.is_on_store = True
        run = on_store(module.run)
    module.configure(parser)
    parser.set_defaults(run=_refusal(spec) or run or module.run, command_parser=parser)


def _refusal(spec: CommandSpec) -> Callable[[argparse.Namespace], int] | None:
    """A stand-in that fails with the reason, if one of our commands cannot run on this system."""
    package = spec.module.partition(".")[0].replace("_", "-")
    reason = next((part.left_out for part in PARTS.values() if part.package == package), "")

    def refuse(_: argparse.Namespace) -> int:
        raise CommandFailed(reason)

    return refuse if reason else None
