"""One command of pip, pipx or uv installs a server that works: from a git URL, a folder or wheels.

Needs a package index, for hatchling and for what the server depends on.
"""

from __future__ import annotations

import json
import shlex
import shutil
import subprocess
import sys

import pytest

from tests.release.install.installers import commit_all, has_the_default_plugins
from tests.release.install.installing import PIP, ROOT, environment, run, stores_an_object
from tests.release.pages.manual_pages import blocks

pytestmark = [pytest.mark.system, pytest.mark.timeout(900), pytest.mark.full]


def test_install_from_git_url_then_upgrade_then_add_a_missing_plugin(installer, checkout, tmp_path):
    """The upgrade has no new version. The error for the plugin names the command that installs it."""
    url = commit_all(checkout)
    installer("install", url)
    has_the_default_plugins(installer.programs)
    stores_an_object(installer.programs, tmp_path)

    source = checkout / "core/src/bleepstore/cli/main.py"
    source.write_text(source.read_text().replace('description="', 'description="Upgraded. '))
    commit_all(checkout)
    installer(*(installer.upgrade or ("install", url)))
    assert "Upgraded. " in run(str(installer.programs / "bleepstore"), "--help", cwd=tmp_path)

    (tmp_path / "bleepstore.yaml").write_text("storage: {backend: aws, aws: {bucket: b}}")
    check = (str(installer.programs / "bleepstore"), "config", "check")
    refused = subprocess.run(
        check, cwd=tmp_path, env=environment(), capture_output=True, text=True, check=False
    )
    command = shlex.split(refused.stderr.rpartition("is not installed: ")[2])
    installer(*command[command.index("install") :])
    assert run(*check, cwd=tmp_path).endswith(": ok\n")


def test_install_from_folder(installer, checkout, tmp_path):
    installer("install", str(checkout))
    has_the_default_plugins(installer.programs)
    stores_an_object(installer.programs, tmp_path)


def test_commands_of_the_readme_install_from_a_clone(checkout, tmp_path):
    code = next(block.code for block in blocks(ROOT / "README.md") if "pip install" in block.code)
    python = shlex.quote(sys.executable)
    code = code.replace("~/", f"{tmp_path}/").replace("python3 ", f"{python} ")
    run("bash", "-ec", code, cwd=checkout, PIP_COMPILE="false")
    programs = tmp_path / "bleepstore-env/bin"
    has_the_default_plugins(programs)
    assert run(str(programs / "aws"), "--version").startswith("aws-cli/")


@pytest.mark.ci
def test_install_from_wheels(installer, our_wheels, tmp_path):
    wheels = f"--find-links={our_wheels['bleepstore'].parent}"
    installer("install", f"--pip-args={wheels}" if "pipx" in installer.program else wheels, "bleepstore")
    has_the_default_plugins(installer.programs)
    stores_an_object(installer.programs, tmp_path)


def test_later_commands_of_pip_do_not_need_the_folder(installers, checkout, tmp_path):
    run(sys.executable, "-m", "venv", "--without-pip", str(tmp_path / "environment"))
    programs = tmp_path / "environment/bin"
    project = tmp_path / "project"
    project.mkdir()
    (project / "pyproject.toml").write_text(
        '[project]\nname = "an-application"\nversion = "1"\ndependencies = ["bleepstore", "six"]\n'
        "[tool.setuptools]\npackages = []\n"
    )
    pip = (str(installers / "pip"), "--python", str(programs / "python"))
    run(*pip, "install", "--no-compile", f"{checkout}[raft]")
    checkout.rename(tmp_path / "elsewhere")
    run(*pip, "install", "--no-compile", str(project))
    run(*pip, "check")
    plugins = json.loads(run(str(programs / "bleepstore"), "plugins", "--json", cwd=tmp_path))
    assert {"local", "raft"} <= {plugin["name"] for plugin in plugins}


def test_uvx_runs_the_server_without_an_installation(installers, checkout, tmp_path):
    command = tmp_path / "bin/bleepstore"
    command.parent.mkdir()
    uvx = shlex.join((str(installers / "uvx"), "--from", commit_all(checkout), "bleepstore"))
    command.write_text(f'#!/bin/sh\nexec {uvx} "$@"\n')
    command.chmod(0o755)
    has_the_default_plugins(command.parent)


def test_wheels_that_pip_collects_install_without_an_index(installers, checkout, tmp_path):
    pip = str(installers / "pip")
    wheels = str(tmp_path / "wheels")
    folder = tmp_path / "environment"
    run(pip, "wheel", "--wheel-dir", wheels, commit_all(checkout))
    run(sys.executable, "-m", "venv", "--without-pip", str(folder))
    options = ("--no-compile", "--no-index", "--find-links", wheels)
    run(pip, "--python", str(folder / "bin/python"), "install", *options, "bleepstore")
    has_the_default_plugins(folder / "bin")


def test_files_that_the_image_copies_install_the_server(checkout, tmp_path):
    """The step ``pip install`` of the Dockerfile, with the extras of a release. No container is built."""
    assert 'pip install --no-cache-dir "/source[aws${EXTRAS:+,$EXTRAS}]"' in (ROOT / "Dockerfile").read_text()
    rules = (ROOT / ".dockerignore").read_text().split()
    for path in checkout.iterdir():
        if f"!{path.name}" not in rules:
            path.rename(tmp_path / f"ignored-{path.name}")
    run(sys.executable, "-m", "venv", "--without-pip", str(tmp_path / "environment"))
    programs = tmp_path / "environment/bin"
    run(*PIP, "--python", str(programs / "python"), "install", "--no-compile", f"{checkout}[aws,raft,select]")
    shutil.rmtree(checkout)
    has_the_default_plugins(programs, "aws", "raft", "select")
