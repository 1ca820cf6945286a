"""The ``bleepstore`` command with plugins: the list of plugins, their commands, and broken plugins."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from bleepstore import __version__
from bleepstore.optional.install_command import install_command
from bleepstore.optional.parts import PARTS, Part
from bleepstore.terminal import NO_STORE

pytestmark = pytest.mark.usefixtures("empty_folder")


def test_plugins_prints_the_install_command_that_a_501_refers_to(run, monkeypatch):
    part = Part("other", "bleepstore-other", "other")
    monkeypatch.setitem(PARTS, "other", part)
    assert "`bleepstore plugins`" in part.needed_by("A request")
    assert f"bleepstore-other is not installed: {install_command(part)}" in run("plugins")[1].splitlines()


def test_plugins_lists_hooks_and_active_plugins(run):
    code, out, err = run("plugins")
    assert code == 0
    assert err == ""
    header, *rows = (line.split() for line in out.splitlines())
    assert header == ["NAME", "VERSION", "DISTRIBUTION", "ACTIVE", "REGISTERS"]
    table = {row[0]: row[1:] for row in rows}
    assert table["local"][:3] == [__version__, "bleepstore-backend-local", "yes"]
    assert table["local"][3:] == ["background_tasks,", "commands,", "problems,", "storage_backends"]
    assert table["backup"][:3] == [__version__, "bleepstore-backend-local", "yes"]
    assert table["sqlite"][:3] == [__version__, "bleepstore-core", "yes"]
    assert table["sqlite"][3:] == ["commands,", "metadata_engines,", "problems"]


def test_plugins_are_listed_as_json(run):
    listed = json.loads(run("plugins", "--json")[1])
    (local,) = (plugin for plugin in listed if plugin["name"] == "local")
    assert local["active"] is True
    assert local["registers"] == ["background_tasks", "commands", "problems", "storage_backends"]


def active(run) -> dict[str, bool]:
    return {plugin["name"]: plugin["active"] for plugin in json.loads(run("plugins", "--json")[1])}


def test_plugins_are_disabled_by_configuration_and_by_variable(run, monkeypatch):
    Path("bleepstore.yaml").write_text("plugins: {disabled: [upkeep]}")
    assert active(run)["upkeep"] is False
    assert active(run)["admin"] is True
    monkeypatch.setenv("BLEEPSTORE_PLUGINS_DISABLED", "admin")
    assert active(run)["upkeep"] is True
    assert active(run)["admin"] is False


def test_unknown_disabled_plugin_is_reported_with_its_line(run, monkeypatch):
    Path("bleepstore.yaml").write_text("plugins:\n  disabled: [admn]\n")
    from_file = run("plugins")
    monkeypatch.setenv("BLEEPSTORE_PLUGINS_DISABLED", "admn")
    from_variable = run("plugins")
    results = {"bleepstore.yaml:2": from_file, "BLEEPSTORE_PLUGINS_DISABLED": from_variable}
    for source, (code, out, err) in results.items():
        assert code == 2
        assert out == ""
        (line,) = err.splitlines()
        assert line.startswith(f"bleepstore: {source}: plugins.disabled: ")
        assert "'admn'" in line
        assert line.endswith("mean admin?")


BROKEN = [
    (
        "two-lines",
        {"module": "raise ValueError('a\\nb')"},
        ["cannot be imported", "ValueError: a b (two_lines.py:1)"],
    ),
    (
        "other-core",
        {"requires_api": "(9, 0)"},
        ["version 9.0", "provides 2.10"],
    ),
    (
        "misspelt",
        {"body": "    @hookimpl\n    def bleepstore_sectoins(self): ..."},
        ["no hook bleepstore_sectoins", "bleepstore_sections?"],
    ),
]


def run_with(site: Path, *command: str) -> subprocess.CompletedProcess[str]:
    """Run ``bleepstore COMMAND`` with the distributions in ``site``."""
    return subprocess.run(
        [sys.executable, "-m", "bleepstore", *command],
        env={**os.environ, "PYTHONPATH": str(site)},
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )


@pytest.mark.full
@pytest.mark.parametrize(("name", "how", "facts"), BROKEN)
def test_server_refuses_to_start_with_a_broken_plugin(distribution, name, how, facts):
    done = run_with(distribution(name, plugin="broken", **how), "serve", "data", "--port", "0")
    assert done.returncode == 2
    assert done.stdout == ""
    (line,) = done.stderr.splitlines()
    assert line.startswith(f"bleepstore: plugin broken of {name}: ")
    for fact in facts:
        assert fact in line
    assert line.endswith("add broken to plugins.disabled")
    assert not Path("data").exists()


COMMANDS = [
    (["plugins"], 0, "broken  "),
    (["config", "show"], 0, "server:"),
    (["presign", "get", "s3://bucket/key"], 0, "/bucket/key?X-Amz-Algorithm="),
    (["rescan", "data", "--help"], 0, "usage: bleepstore rescan"),
]


@pytest.mark.full
@pytest.mark.parametrize(("command", "code", "text"), COMMANDS, ids=[command[0][0] for command in COMMANDS])
def test_command_warns_of_a_broken_plugin_and_continues(distribution, command, code, text):
    """The file can contain sections that only the broken plugin knows."""
    Path("bleepstore.yaml").write_text("shop: {a: 1}\nstorage: {backend: shop, shop: {b: 1}}")
    done = run_with(distribution("shop-old", plugin="broken", requires_api="(9, 0)"), *command)
    assert done.returncode == code
    assert text in done.stdout
    (line,) = done.stderr.splitlines()
    assert line.startswith("bleepstore: plugin broken of shop-old: ")
    assert "version 9.0" in line
    assert "provides 2.10" in line
    assert "continuing without" in line


@pytest.mark.ci
def test_config_check_fails_with_a_broken_plugin(distribution):
    site = distribution("shop-old", plugin="broken", requires_api="(9, 0)")
    done = run_with(site, "config", "check")
    assert done.returncode == 2
    (line,) = done.stderr.splitlines()
    assert line.startswith("bleepstore: plugin broken of shop-old: ")
    assert line.endswith("remove its settings and add broken to plugins.disabled")


def test_command_on_a_store_warns_once_of_a_broken_plugin(distribution):
    done = run_with(distribution("shop-old", plugin="broken", module="import no_such_sdk"), "scrub", "data")
    assert done.returncode == 2
    warning, error = done.stderr.splitlines()
    assert warning.startswith("bleepstore: plugin broken of shop-old: ")
    assert "ModuleNotFoundError" in warning
    assert error == f"bleepstore: data/metadata.db: {NO_STORE}"


@pytest.mark.full
def test_logged_warning_of_a_command_is_escaped(distribution):
    body = """
    @hookimpl
    def bleepstore_commands(self):
        from bleepstore.plugin import CommandSpec
        return [CommandSpec(name="heat", help="", module="heating", store=True)]
"""
    folder = distribution("ovens", body)
    (folder / "heating.py").write_text(
        "import logging\n"
        "def configure(parser): pass\n"
        "def run(options): logging.warning('no blob of %s', 'a\\nb\\x1b[2J'); return 0\n"
    )
    done = run_with(folder, "heat", "DIR")
    assert done.returncode == 0
    assert done.stderr == "bleepstore: no blob of a\\nb\\x1b[2J\n"


@pytest.mark.full
def test_help_of_a_plugin_is_plain_text(distribution):
    spec = "CommandSpec(name='fill', help='up to 100% of it', module='filling')"
    body = "    @hookimpl\n    def bleepstore_commands(self):\n"
    body += f"        from bleepstore.plugin import CommandSpec\n        return [{spec}]"
    variables = {**os.environ, "PYTHONPATH": str(distribution("filling", body, plugin="filling"))}
    command = [sys.executable, "-m", "bleepstore", "--help"]
    done = subprocess.run(command, env=variables, capture_output=True, text=True, check=True)
    assert "up to 100% of it" in done.stdout


@pytest.mark.full
def test_action_of_a_plugin_has_its_own_module_and_the_configuration(distribution):
    """The module of ``cool`` does not exist, but is not needed."""
    actions = (
        "[CommandSpec(name='heat', help='', module='heating', store=True),"
        " CommandSpec(name='cool', help='make it cold', module='cooling')]"
    )
    body = "    @hookimpl\n    def bleepstore_commands(self):\n"
    body += "        from bleepstore.plugin import CommandSpec\n"
    body += f"        return [CommandSpec(name='oven', help='', actions={actions})]"
    folder = distribution("ovens", body, plugin="oven")
    (folder / "heating.py").write_text(
        "def configure(parser): parser.add_argument('--to')\n"
        "def run(options): print(options.to, options.settings.server.port); return 0"
    )

    def oven(*arguments: str) -> str:
        command = [sys.executable, "-m", "bleepstore", "oven", *arguments]
        variables = {**os.environ, "PYTHONPATH": str(folder)}
        return subprocess.run(command, env=variables, capture_output=True, text=True, check=True).stdout

    assert oven("heat", "--to", "200") == "200 9000\n"
    assert "make it cold" in oven("--help")


@pytest.mark.full
def test_broken_plugin_can_be_disabled(distribution, monkeypatch):
    folder = distribution("broken", plugin="broken", module="raise ValueError")
    variables = {**os.environ, "PYTHONPATH": str(folder), "BLEEPSTORE_PLUGINS_DISABLED": "broken"}
    command = [sys.executable, "-m", "bleepstore", "config", "check"]
    assert subprocess.run(command, env=variables, capture_output=True, check=False).returncode == 0


@pytest.mark.full
def test_second_plugin_with_one_name_is_listed_as_inactive(distribution):
    distribution("first", plugin="same")
    done = run_with(distribution("second", plugin="same"), "plugins")
    assert done.returncode == 0
    assert "plugin same of second: " in done.stderr
    assert "of plugin same of first" in done.stderr
    listed = re.findall(r"^same +1.2.3 +(\w+) +(yes|no)", done.stdout, re.MULTILINE)
    assert listed == [("first", "yes"), ("second", "no")]
