"""The commands for pipx and uv repeat all that the installation has."""

import json
import shlex

import pytest
from bleepstore.cli.main import main
from bleepstore.optional import install_command as module
from bleepstore.optional.install_command import install_command, library_command
from bleepstore.optional.parts import PARTS, Part

URL = "git+https://git.example/b.git"
SERVER = '{ name = "bleepstore", extras = ["raft", "amqp"] }'


@pytest.fixture(autouse=True)
def _tool_environment(tmp_path, monkeypatch):
    origin = {"url": "https://git.example/b.git", "vcs_info": {"vcs": "git"}}
    monkeypatch.setattr("sys.prefix", str(tmp_path))
    monkeypatch.setattr(module, "_origin", lambda _: origin)


def write_receipt(folder, entry="", rest=""):
    (folder / "uv-receipt.toml").write_text(f"[tool]\nrequirements = [{SERVER}, {entry}]\n{rest}")


@pytest.mark.parametrize(
    ("fields", "option", "requirement"),
    [
        ('specifier = ">=1,<2", extras = ["a"]', "--with", "shop[a]>=1,<2"),
        ("marker = \"os_name == 'posix'\"", "--with", "shop ; os_name == 'posix'"),
        ('directory = "/my shop"', "--with", "shop @ file:///my%20shop"),
        ('path = "/shop.whl"', "--with", "shop @ file:///shop.whl"),
        ('editable = "/shop"', "--with-editable", "shop @ file:///shop"),
        ('url = "https://kim:secret@a.example/s.zip"', "--with", "shop @ https://a.example/s.zip"),
        (
            'git = "ssh://git@a/s?subdirectory=b%2Fc&rev=v1"',
            "--with",
            "shop @ git+ssh://git@a/s@v1#subdirectory=b/c",
        ),
    ],
)
def test_uv_command_keeps_extras_and_added_packages(tmp_path, fields, option, requirement):
    write_receipt(tmp_path, f'{{ name = "shop", {fields} }}')
    arguments = shlex.split(install_command(PARTS["aws"]))
    assert arguments == ["uv", "tool", "install", f"bleepstore[amqp,aws,raft] @ {URL}", option, requirement]


def test_uv_command_for_a_library_keeps_python_and_the_sources_of_packages(tmp_path):
    write_receipt(tmp_path, rest='python = "3.12"\n[tool.options]\nfind-links = ["/wheels"]\nno-index = true')
    assert library_command("boto3") == (
        f'uv tool install "bleepstore[amqp,raft] @ {URL}" --python 3.12 --find-links /wheels --no-index '
        "--with boto3"
    )


def test_uv_command_for_a_clone_keeps_extras_and_added_packages(tmp_path, monkeypatch):
    monkeypatch.setattr(module, "_origin", lambda _: {})
    write_receipt(tmp_path, '{ name = "shop" }')
    assert install_command(PARTS["console"]).startswith('`uv tool install ".[amqp,raft]" --with shop` in a')


def test_command_keeps_an_installed_extra_that_the_record_lacks(tmp_path, monkeypatch):
    info = tmp_path / "site/bleepstore_select-1.dist-info"
    info.mkdir(parents=True)
    (info / "METADATA").write_text("Name: bleepstore-select\nVersion: 1\n")
    monkeypatch.syspath_prepend(info.parent)
    write_receipt(tmp_path)
    assert "[amqp,aws,raft,select]" in install_command(PARTS["aws"])


@pytest.mark.parametrize("source", ["/my [old] clone[raft,amqp]", f"bleepstore[amqp, raft]@ {URL}"])
def test_pipx_command_keeps_extras_and_suffix(tmp_path, source):
    package = {"package_or_url": source, "suffix": "-b", "pip_args": ["--force-reinstall", "--no-index"]}
    (tmp_path / "pipx_metadata.json").write_text(json.dumps({"main_package": package}))
    assert install_command(PARTS["aws"]) == (
        f'pipx install --force "bleepstore[amqp,aws,raft] @ {URL}" --suffix=-b --pip-args=--no-index'
    )
    assert library_command("boto3", "pytest") == "pipx inject bleepstore-b boto3 pytest"


@pytest.mark.parametrize("file", ["uv-receipt.toml", "pipx_metadata.json"])
def test_command_with_an_unreadable_record_says_what_it_lacks(tmp_path, file):
    (tmp_path / file).write_text("[")
    assert "extras and options" in install_command(PARTS["aws"])


def test_plugins_warns_that_its_commands_replace_each_other(tmp_path, monkeypatch, capsys):
    write_receipt(tmp_path)
    for name in ("one", "two"):
        monkeypatch.setitem(PARTS, name, Part(name, f"bleepstore-{name}", extra=name))
    main(["plugins"])
    assert "several extras" in capsys.readouterr().out
