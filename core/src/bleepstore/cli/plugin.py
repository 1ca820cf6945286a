"""The built-in plugin with the commands that need no other plugin."""

from __future__ import annotations

from collections.abc import Iterable

from bleepstore.cli.examples import EXAMPLES
from bleepstore.plugin import API_VERSION, CommandSpec, hookimpl

COMMANDS = {
    "Server": (
        ("serve", "run the server", "bleepstore.cli.serve"),
        ("config", "check, show or create a configuration", "bleepstore.cli.config"),
        (
            "status",
            "show whether the store is safe, and how to mend its problems",
            "bleepstore.cli.admin.status_command",
        ),
        ("health", "check whether a server is ready (exit code 0) or not (1)", "bleepstore.cli.health"),
        ("trace", "follow requests, and show why they are refused", "bleepstore.cli.admin.trace_command"),
    ),
    "Objects": (
        (
            "find",
            "find objects by a part of their keys, or the newest or biggest ones",
            "bleepstore.cli.find",
        ),
        ("mv", "rename an object, or all objects with a prefix", "bleepstore.cli.mv"),
        ("sql", "query a CSV, JSON or Parquet object with SQL", "bleepstore.cli.sql_command"),
        ("presign", "create a presigned URL", "bleepstore.cli.presign_command"),
    ),
    "Tools": (
        ("plugins", "list the installed plugins", "bleepstore.cli.plugins"),
        ("completion", "print the completion script of a shell", "bleepstore.cli.completion"),
    ),
}
"""Name, help and module of the commands of each group."""
ADMIN = (
    ("server", "show version, processes, engines and disks"),
    ("usage", "show usage and quotas of buckets and accounts"),
    ("quota", "show or set the quota of a bucket or an account"),
    ("uploads", "show unfinished multipart uploads, or abort one"),
    ("tasks", "show background tasks and their progress"),
    ("requests", "show the last requests, or follow new ones"),
    ("log-level", "show or set the log level"),
    ("confirm-clock", "let expiry continue after a jump of the clock or a long stop"),
    ("configuration", "show the current settings and the source of each"),
    ("explain", "show which rule allows or denies a request"),
)
"""Actions of ``bleepstore admin``. Each has a module ``NAME_command`` in ``cli.admin``."""
ALERTS = CommandSpec(
    name="alerts",
    help="test the messages about problems",
    actions=(
        CommandSpec(
            name="test",
            help="send a test message to alerts.url, and call alerts.heartbeat_url",
            module="bleepstore.cli.admin.alert_test_command",
        ),
    ),
    group="Server",
    examples=("bleepstore alerts test",),
)


class CommandLinePlugin:
    name = "cli"
    requires_api = API_VERSION

    @hookimpl
    def bleepstore_commands(self) -> Iterable[CommandSpec]:
        """The commands, in the order of ``bleepstore --help``."""
        commands = [
            CommandSpec(name=name, help=text, module=module, group=group, examples=EXAMPLES)
            for group, members in COMMANDS.items()
            for name, text, module in members
        ]
        actions = [
            CommandSpec(name=name, help=text, module=f"bleepstore.cli.admin.{name.replace('-', '_')}_command")
            for name, text in ADMIN
        ]
        return (
            *commands,
            ALERTS,
            CommandSpec(
                name="admin",
                help="show and change the state of a running server",
                actions=actions,
                group="Server",
                examples=EXAMPLES,
            ),
        )


plugin = CommandLinePlugin()
