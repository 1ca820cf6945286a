"""Advice for a first argument that is not a command."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from typing import NamedTuple

from bleepstore.plugin import CommandSpec
from bleepstore.terminal import CommandFailed

OF_AWS_S3 = ("cp", "ls", "mb", "rb", "rm", "sync")
"""Commands of ``aws s3`` that people try here."""


class ExtraCommand(NamedTuple):
    """A command that is installed with an extra of ``bleepstore``."""

    name: str
    extra: str
    """Also the name of its plugin."""
    package: str
    help: str
    group: str

    @property
    def placeholder(self) -> CommandSpec:
        """Its line in the help while it is missing."""
        return CommandSpec(
            name=self.name, help=f"{self.help} (needs the extra {self.extra})", group=self.group
        )


IN_EXTRAS = (ExtraCommand("cluster", "raft", "bleepstore-metadata-raft", "run several nodes", "Server"),)


def advice(given: Sequence[str], commands: Sequence[str]) -> str:
    """The error message for these arguments. ``commands``: the names that exist."""
    name = given[0]
    if name in OF_AWS_S3:
        aws = shlex.join(("aws", "--endpoint-url", _endpoint(), "s3", *given))
        return f"there is no command {name!r}; use the AWS CLI with the keys of the server: {aws}"
    extra = next((extra for extra in IN_EXTRAS if extra.name == name), None)
    if extra is not None:
        return _how_to_get(extra)
    from bleepstore.config.setting_values import nearest

    return f"there is no command {name!r}{nearest(name, [*commands, 'help', 'version'])}"


def _endpoint() -> str:
    from argparse import Namespace

    from bleepstore.cli.options import configuration, local_endpoint, server_address
    from bleepstore.settings import ServerSettings

    try:
        settings = configuration(None, store=False, warn=False)[0].settings
    except (CommandFailed, OSError):
        return local_endpoint(ServerSettings())
    return server_address(Namespace(endpoint=None), settings)


def _how_to_get(command: ExtraCommand) -> str:
    from bleepstore.app.entry_points import installed_plugins
    from bleepstore.config.install_command import install_command

    needs = f"the command {command.name} needs the plugin {command.extra}"
    if any(point.name == command.extra for point in installed_plugins()):
        return f"{needs}, which is disabled or cannot be loaded: see `bleepstore plugins`"
    return f"{needs}, which is not installed: {install_command(command.extra, command.package)}"
