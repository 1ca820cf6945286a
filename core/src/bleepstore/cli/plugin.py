"""The built-in plugin with the commands that need no other plugin."""

from __future__ import annotations

from collections.abc import Iterable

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
        ("completion", "print a shell completion script", "bleepstore.cli.completion"),
    ),
}
"""Name, help and module of the commands of each group."""
EXAMPLES = (
    "bleepstore serve ./data  # the directory is created if it does not exist",
    "bleepstore serve ./data --port 9000 --bucket photos",
    "bleepstore serve ./state --files ./share --read-only  # serve existing files in place",
    "bleepstore config init new.yaml  # write a commented sample file",
    "bleepstore config check bleepstore.yaml",
    "bleepstore config show  # all settings, and where each comes from",
    "bleepstore config schema > bleepstore.schema.json  # for editors",
    "bleepstore health http://127.0.0.1:9000",
    "bleepstore health http://127.0.0.1:9000 --files --wait 2h  # before you stop the next node",
    "bleepstore presign s3://photos/2026/cat.jpg --expires 1h  # a download link",
    "bleepstore presign put s3://photos/new.jpg  # an upload link",
    "bleepstore plugins",
    "bleepstore completion bash > bleepstore.bash",
)
"""The examples in the help of these commands. ``tests/release/pages`` runs them."""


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
