"""The help of ``bleepstore``, and its advice for words that are not commands."""

import json
import re
from pathlib import Path

import pytest
from bleepstore import __version__
from bleepstore.app.plugins import discovery
from bleepstore.cli import help_pages, missing_commands
from bleepstore.cli.main import parser_of
from bleepstore.plugin import CommandSpec

pytestmark = pytest.mark.usefixtures("empty_folder")


def groups(text):
    sections = re.findall(r"^(\w[\w ]*):\n((?:  .*\n)+)", text, re.MULTILINE)
    return {title: re.findall(r"^  (\S+)", lines, re.MULTILINE) for title, lines in sections}


def test_help_lists_each_command_once_in_a_group(run):
    listed = groups(run("--help")[1])
    assert tuple(listed) == help_pages.GROUPS, "a built-in command needs a parent or one of these groups"
    names = sorted(name for names in listed.values() for name in names)
    assert names == sorted({*parser_of(None).subcommands, "help", "version", "cluster"})


def test_commands_of_plugins_have_their_own_groups():
    specs = [CommandSpec(name="heat", help="100%"), CommandSpec(name="cool", help="", group="Kitchen")]
    listed = groups(help_pages.overview("", specs))
    assert listed["Plugin commands"] == ["heat"]
    assert listed["Kitchen"] == ["cool"]


@pytest.mark.parametrize(
    "command", [(), ("version",), ("serve",), ("user", "add"), ("admin", "inventory", "run")]
)
def test_help_is_also_a_command(run, command):
    Path("bleepstore.yaml").write_text("plugins: {disabled: [no-such-plugin]}")
    code, out, err = run("help", *command)
    assert code == 0
    assert out == run(*command, "--help")[1]
    assert err == ""
    assert out.startswith(" ".join(("usage: bleepstore", *command)))


def test_help_of_unknown_command_names_the_nearest(run):
    code, _, err = run("help", "srve")
    assert code == 2
    assert "did you mean serve?" in err


def test_version_is_also_a_command(run):
    assert run("version") == (0, f"bleepstore {__version__}\n", "")
    assert json.loads(run("version", "--json")[1]) == {"version": __version__}


@pytest.mark.parametrize("command", ["ls", "cp", "mb"])
def test_commands_of_aws_s3_are_answered_with_the_line_for_this_server(run, command, monkeypatch):
    monkeypatch.delenv("AWS_ENDPOINT_URL", raising=False)
    Path("bleepstore.yaml").write_text("server: {port: 9123}")
    code, _, err = run(command, "s3://my photos")
    assert code == 2
    assert err.endswith(f"aws --endpoint-url http://127.0.0.1:9123 s3 {command} 's3://my photos'\n")


def test_command_of_a_missing_extra_says_how_to_install_it(monkeypatch):
    others = [point for point in discovery.installed_plugins() if point.name != "raft"]
    monkeypatch.setattr(discovery, "installed_plugins", lambda: others)
    assert re.search("not installed: pip install .*raft", missing_commands.advice(["cluster", "dev"], []))
    assert "(needs the raft extra)" in help_pages.overview("", [CommandSpec(name="serve", help="")])


def test_command_of_a_disabled_extra_is_not_called_missing(run):
    Path("bleepstore.yaml").write_text("plugins: {disabled: [raft]}")
    code, _, err = run("cluster", "status")
    assert code == 2
    assert "which is disabled" in err
