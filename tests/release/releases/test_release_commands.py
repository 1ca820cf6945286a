"""The documented command lines of the last release still parse."""

from __future__ import annotations

import shlex

import pytest
from bleepstore.cli.main import parser_of

from tests.release.releases.command_lines import accepts, command_lines
from tests.support.releases.archives import LAST_RELEASE, read

UNDOCUMENTED = ["trace --follow", "trace -f"]
"""Recorded command lines that no help or manual of the last release shows. They are refused."""


def test_command_lines_of_the_last_release_parse():
    lines = read(LAST_RELEASE, "command-lines.txt").splitlines()
    parser = parser_of(None)

    refused = [line for line in lines if not accepts(parser, shlex.split(line))]

    assert len(lines) > 60
    assert refused == UNDOCUMENTED


@pytest.mark.parametrize("option", ["serve 1 --port 1", "admin quota", "plugin new backend 1 1 --native"])
def test_recorded_command_lines_have_every_option(option):
    assert any(shlex.join(line).startswith(option) for line in command_lines(parser_of(None)))


@pytest.mark.parametrize("line", ["serve --con x", "serve --f", "user key x --r x", "import x --re x"])
def test_ambiguous_abbreviation_is_refused(line, capsys):
    with pytest.raises(SystemExit):
        parser_of(None).parse_args(line.split())

    assert "ambiguous option" in capsys.readouterr().err
