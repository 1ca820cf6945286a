"""The command lines of the last release still parse."""

from __future__ import annotations

import shlex

import pytest
from bleepstore.cli.main import parser_of

from tests.release.releases.command_lines import accepts, command_lines
from tests.support.releases.archives import LAST_RELEASE, read


def test_command_lines_of_the_last_release_parse():
    lines = read(LAST_RELEASE, "command-lines.txt").splitlines()
    parser = parser_of(None)

    refused = [line for line in lines if not accepts(parser, shlex.split(line))]

    assert len(lines) > 60
    assert refused == []


@pytest.mark.parametrize("option", ["serve 1 --port 1", "admin quota", "plugin new backend 1 1 --native"])
def test_recorded_command_lines_have_every_option(option):
    assert any(shlex.join(line).startswith(option) for line in command_lines(parser_of(None)))
