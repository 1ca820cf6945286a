"""The built-in plugin with the commands that need no other plugin."""

from __future__ import annotations

from collections.abc import Iterable

from bleepstore.cli.examples import EXAMPLES
from bleepstore.plugin import API_VERSION, CommandSpec, hookimpl

COMMANDS = {
    "Server": (
        ("serve", "run the server", "bleepstore.cli.serve"),
        ("config", "check, show or create a configuration", "bleepstore.cli.config"),
        ("health", "check whether a server is ready (exit code 0) or not (1)", "bleepstore.cli.health"),
    ),
    "Objects": (("presign", "create a presigned URL", "bleepstore.cli.presign_command"),),
    "Tools": (
        ("plugins", "list the installed plugins", "bleepstore.cli.plugins"),
        ("completion", "print the completion script of a shell", "bleepstore.cli.completion"),
    ),
}
"""Name, help and module of the commands of each group."""


class CommandLinePlugin:
    name = "cli"
    requires_api = API_VERSION

    @hookimpl
    def bleepstore_commands(self) -> Iterable[CommandSpec]:
        """The commands, in the order of ``bleepstore --help``."""
        return [
            CommandSpec(name=name, help=text, module=module, group=group, examples=EXAMPLES)
            for group, members in COMMANDS.items()
            for name, text, module in members
        ]


plugin = CommandLinePlugin()
