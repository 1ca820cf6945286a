"""``bleepstore trace``: a short name for ``bleepstore admin requests --follow``."""

from __future__ import annotations

from argparse import ArgumentParser

from bleepstore_admin.commands import requests_command

run = requests_command.run


def configure(parser: ArgumentParser) -> None:
    requests_command.configure(parser, follows=True)
