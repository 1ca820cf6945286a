"""The printed commands for pipx and uv add a package, and keep all that the installation has."""

from __future__ import annotations

import json
import shlex
from pathlib import Path

import pytest

from tests.release.install.installers import Installer, commit_all, has_the_default_plugins
from tests.release.install.installing import run

pytestmark = [pytest.mark.system, pytest.mark.timeout(900), pytest.mark.full]

IMPORTS = """
from importlib.metadata import distributions
from bleepstore.optional.install_command import install_command, library_command
from bleepstore.optional.parts import PARTS
"""
PACKAGES = "*(one.name for one in distributions())"


def printed(installer: Installer, expression: str) -> str:
    """The value of an expression in the environment of the tool."""
    python = (installer.programs / "bleepstore").resolve().with_name("python")
    return run(str(python), "-c", f"{IMPORTS}print({expression})", cwd=installer.folder)


def follow_advice(installer: Installer, expression: str) -> None:
    program, *arguments = shlex.split(printed(installer, expression))
    assert program == Path(installer.program).name
    installer(*arguments[len(installer.arguments) :])


def project(folder: Path, name: str) -> str:
    folder.mkdir(parents=True)
    (folder / "pyproject.toml").write_text(
        f'[project]\nname = "{name}"\nversion = "1"\n[tool.setuptools]\npackages = []\n'
    )
    return str(folder)


@pytest.mark.parametrize("installer", ["uv"], indirect=True)
def test_uv_keeps_extras_and_added_packages(installer, checkout, tmp_path):
    project(tmp_path / "repository/inner", "shop-git")
    url = commit_all(tmp_path / "repository")
    run("git", "branch", "v1", cwd=tmp_path / "repository")
    installer(
        *("install", f"{checkout}[raft,amqp]"),
        *("--with", "iniconfig>=1,<99; python_version > '3'"),
        *("--with", project(tmp_path / "my plugin", "shop-folder")),
        *("--with", f"shop-git @ {url}@v1#subdirectory=inner"),
        *("--with-editable", project(tmp_path / "edited", "shop-editable")),
    )
    before = set(printed(installer, PACKAGES).split())
    follow_advice(installer, "library_command('asyncpg')")
    follow_advice(installer, "install_command(PARTS['aws'])")
    assert set(printed(installer, PACKAGES).split()) >= {*before, "asyncpg"}
    has_the_default_plugins(installer.programs, "aws", "raft")


@pytest.mark.parametrize("installer", ["pipx"], indirect=True)
def test_pipx_keeps_injected_packages_and_records_all_extras(installer, checkout):
    installer("install", f"{checkout}[raft,amqp]")
    follow_advice(installer, "library_command('asyncpg')")
    follow_advice(installer, "install_command(PARTS['aws'])")
    assert "asyncpg" in printed(installer, PACKAGES).split()
    has_the_default_plugins(installer.programs, "aws", "raft")
    record = json.loads((installer.folder / "pipx/venvs/bleepstore/pipx_metadata.json").read_text())
    assert "[amqp,aws,raft]" in record["main_package"]["package_or_url"]
