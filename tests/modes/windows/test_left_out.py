"""Each part that is left out on Windows is refused in one sentence, before anything changes."""

import asyncio
import json
from dataclasses import replace
from pathlib import Path

import pytest
from bleepstore.app.application import StartFailed, create_app
from bleepstore.cli.main import main, parser_of
from bleepstore.settings import Settings

from tests.modes.windows.store import FREE_PORTS, run

pytestmark = pytest.mark.usefixtures("one_plugin_search")
SERVE = f"serve data {' '.join(FREE_PORTS)}"
SERVER = "server data --address 127.0.0.1:0 --console-address 127.0.0.1:0"
DISKS = json.dumps({"disks": [{"id": "first"}, {"id": "ab12", "path": "/mnt/disk2"}]})
COPIED_STORES = {
    "stores with several disks": ("objects/disks.json", DISKS),
    "served folders": ("served-folders.json", "{}"),
    "clusters": ("metadata.db-node", "node-1 0a1b2c3d\n"),
}


def contents():
    return {path: path.is_file() and path.read_bytes() for path in Path().rglob("*")}


@pytest.fixture
def refused(tmp_path, monkeypatch, capsys):
    """Runs a command in an empty folder, and checks its refusal."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("MINIO_ROOT_USER", "admin")
    monkeypatch.setenv("MINIO_ROOT_PASSWORD", "long-secret")

    def check(command, what):
        before = contents()
        assert main(command.split()) == 2, command
        output, errors = capsys.readouterr()
        assert f"BleepStore on Windows has no {what}" in errors, command
        assert output == "", command
        assert errors.count("\n") == 1, command
        assert contents() == before, command

    return check


@pytest.mark.parametrize(
    ("command", "what"),
    [
        (f"{SERVE} --workers 2", "servers with several workers"),
        (f"{SERVE} --files .", "served folders"),
        ("disks add data disk2", "stores with several disks"),
        ("disks drain data disk2", "stores with several disks"),
        ("disks forget data disk2", "stores with several disks"),
        ("server one two", "stores with several disks"),
        ("server http://127.0.0.1/data{1...4}", "clusters"),
        ("cluster dev data", "clusters"),
        ("cluster status data", "clusters"),
        ("import data .", "import from a folder"),
        ("export data exported", "export to a folder"),
    ],
)
def test_command_is_refused(refused, command, what):
    refused(command, what)


@pytest.mark.parametrize(
    ("section", "name", "value", "what"),
    [
        ("server", "workers", "2", "servers with several workers"),
        ("storage", "backend", "files", "served folders"),
        ("metadata", "engine", "raft", "clusters"),
    ],
)
def test_setting_is_refused_in_a_file_and_in_a_variable(refused, monkeypatch, section, name, value, what):
    Path("given.yaml").write_text(f"{section}: {{{name}: {value}}}")
    for command in (SERVE, SERVER, "config check"):
        refused(f"{command} --config given.yaml", what)
    monkeypatch.setenv(f"BLEEPSTORE_{section}_{name}".upper(), value)
    refused(SERVE, what)


@pytest.mark.parametrize("what", COPIED_STORES)
def test_copied_store_is_refused(refused, what):
    name, content = COPIED_STORES[what]
    Path("data/objects").mkdir(parents=True)
    Path("data/metadata.db").touch()
    Path("data", name).write_text(content)
    for command in (SERVE, SERVER, "scrub data", "backup data copy", "rescan data", "compact data"):
        refused(command, what)
    before = contents()
    with pytest.raises(StartFailed, match=f"on Windows has no {what}"):
        asyncio.run(create_app(Settings(), data="data").start())
    assert contents() == before


def test_application_of_a_cluster_is_refused(tmp_path):
    settings = replace(Settings(), metadata=replace(Settings().metadata, engine="raft"))
    with pytest.raises(StartFailed, match="on Windows has no clusters"):
        asyncio.run(create_app(settings, data=tmp_path / "data").start())
    assert not [*tmp_path.iterdir()]


@pytest.mark.parametrize("path", [r"C:\temp\new", r"C:\Projects"])
def test_backslashes_that_yaml_reads_as_escapes_are_refused(refused, path):
    Path("bleepstore.yaml").write_text(f'data_dir: "{path}"')
    refused("config check", "paths with control characters: put a path with backslashes in single quotes")


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_configuration_of_notepad_and_powershell_is_read(tmp_path, capsys, encoding):
    file = tmp_path / "bleepstore.yaml"
    file.write_bytes("data_dir: C:\\my dąta\r\nserver:\r\n  workers: auto\r\n".encode(encoding))
    assert main(["config", "check", "--strict", str(file)]) == 0
    capsys.readouterr()
    assert main(["config", "show", "--json", str(file)]) == 0
    assert json.loads(capsys.readouterr().out)["data_dir"] == "C:\\my dąta"


def test_all_plugins_load_and_all_commands_have_help():
    done = run("plugins", "--json")
    assert not done.stderr
    assert {"files", "minio_compat", "transfer"} <= {plugin["name"] for plugin in json.loads(done.stdout)}
    parsers = [parser_of(None)]
    for parser in parsers:
        assert "usage: bleepstore" in parser.format_help()
        parsers += parser.subcommands.values()
