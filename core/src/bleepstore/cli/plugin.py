"""The built-in plugin with the commands that need no other plugin."""

from __future__ import annotations

from collections.abc import Iterable

from bleepstore.plugin import API_VERSION, CommandSpec, hookimpl

COMMANDS = (
    ("serve", "run the server", "bleepstore.cli.serve"),
    (
        "status",
        "show whether the store is safe, and how to mend its problems",
        "bleepstore.cli.admin.status_command",
    ),
    ("health", "check whether a server is ready (exit code 0) or not (1)", "bleepstore.cli.health"),
    ("user", "create, list and delete users of a running server and their keys", "bleepstore.cli.user"),
    (
        "lifecycle",
        "show what the lifecycle rules of a bucket will delete, or why they keep an object",
        "bleepstore.cli.admin.lifecycle_command",
    ),
    ("find", "find objects by a part of their keys, or the newest or biggest ones", "bleepstore.cli.find"),
    ("sql", "query a CSV, JSON or Parquet object with SQL", "bleepstore.cli.sql_command"),
    ("mv", "rename an object, or all objects with a prefix", "bleepstore.cli.mv"),
    ("batch", "tag, copy, lock or delete many objects with a job", "bleepstore.cli.batch.batch_command"),
    (
        "undo",
        "make the objects of a bucket what they were at an earlier time",
        "bleepstore.cli.admin.undo_command",
    ),
    ("presign", "create a presigned URL", "bleepstore.cli.presign_command"),
    ("plugins", "list the installed plugins", "bleepstore.cli.plugins"),
    ("config", "check, show or create a configuration", "bleepstore.cli.config"),
    ("completion", "print the completion script of a shell", "bleepstore.cli.completion"),
    ("conformance", "run the S3 conformance kit against any server", "bleepstore.cli.conformance"),
    ("plugin", "create the source code of a new plugin", "bleepstore.skeleton.command"),
)
ADMIN = (
    ("server", "show version, processes, engines and disks"),
    ("usage", "show usage and quotas of buckets and accounts"),
    ("quota", "show or set the quota of a bucket or an account"),
    ("keep-deleted", "show or set how long a bucket keeps deleted objects"),
    ("uploads", "show unfinished multipart uploads, or abort one"),
    ("inventory", "list inventory configurations, or write reports now"),
    ("analytics", "write the storage class analyses of a bucket now"),
    ("tasks", "show background tasks and their progress"),
    ("requests", "show the last requests, or follow new ones"),
    ("log-level", "show or set the log level"),
    ("configuration", "show the current settings and the source of each"),
    ("explain", "show which rule allows or denies a request"),
)
"""Actions of ``bleepstore admin``. Each has a module ``NAME_command`` in ``cli.admin``."""
EVENTS = (
    ("status", "show what waits for each notification target, and its last answer"),
    ("test", "deliver a test event to a notification target"),
)
"""Actions of ``bleepstore events``. Each has a module ``events_NAME_command`` in ``cli.admin``."""
REPLICATION = (
    (
        "status",
        "show the lag and the last error of each rule",
        "bleepstore.cli.admin.replication_status_command",
    ),
    (
        "check",
        "compare a bucket with its targets, version by version",
        "bleepstore.cli.admin.replication_check_command",
    ),
    ("add", "add a rule that copies a bucket to a target", "bleepstore.cli.admin.replication_add_command"),
)
"""Actions of ``bleepstore replication``."""


class CommandLinePlugin:
    name = "cli"
    requires_api = API_VERSION

    @hookimpl
    def bleepstore_commands(self) -> Iterable[CommandSpec]:
        """The commands, in the order of ``bleepstore --help``."""
        commands = [CommandSpec(name=name, help=text, module=module) for name, text, module in COMMANDS]
        actions = [
            CommandSpec(name=name, help=text, module=f"bleepstore.cli.admin.{name.replace('-', '_')}_command")
            for name, text in ADMIN
        ]
        events = [
            CommandSpec(name=name, help=text, module=f"bleepstore.cli.admin.events_{name}_command")
            for name, text in EVENTS
        ]
        replication = [CommandSpec(name=name, help=text, module=module) for name, text, module in REPLICATION]
        return (
            *commands,
            CommandSpec(name="events", help="show and test notification targets", actions=events),
            CommandSpec(
                name="replication", help="copy buckets to other buckets and servers", actions=replication
            ),
            CommandSpec(name="admin", help="show and change the state of a running server", actions=actions),
        )


plugin = CommandLinePlugin()
