"""One command of pip, pipx or uv installs a server that works: from a git URL, a folder or wheels.

Needs a package index, for hatchling and for what the server depends on.
"""

from __future__ import annotations

import json
import shlex
import shutil
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.release.install.installing import ROOT, environment, make_environment, run, stores_an_object

pytestmark = [pytest.mark.system, pytest.mark.timeout(900), pytest.mark.full]

GIT = ("git", "-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false")


@dataclass(frozen=True)
class Installer:
    """A program that installs ``bleepstore``, with an environment of its own in a folder."""

    folder: Path
    program: str
    arguments: tuple[str, ...] = ()
    """The first ones of each command."""
    upgrade: tuple[str, ...] = ()
    """The arguments that upgrade. Empty: the command that installed, again."""

    def __call__(self, *arguments: str) -> None:
        """Run it with these arguments."""
        environ = {
            "UV_TOOL_DIR": "tools",
            "UV_TOOL_BIN_DIR": "bin",
            "PIPX_HOME": "pipx",
            "PIPX_BIN_DIR": "bin",
        }
        folders = {name: str(self.folder / folder) for name, folder in environ.items()}
        # Without this, pip compiles all modules of all packages, and the tests import few of them.
        run(self.program, *self.arguments, *arguments, cwd=self.folder, PIP_COMPILE="false", **folders)

    @property
    def programs(self) -> Path:
        """The folder in which ``bleepstore`` is after the installation."""
        return self.folder / "bin"


@pytest.fixture(scope="module")
def installers(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The folder with the newest pip, pipx and uv."""
    return make_environment(tmp_path_factory.mktemp("installers"), "pip", "pipx", "uv")


@pytest.fixture(params=["pip", "pipx", "uv"])
def installer(request: pytest.FixtureRequest, installers: Path, tmp_path: Path) -> Installer:
    """Each of the three, with nothing installed yet."""
    folder = tmp_path / "environment"
    if request.param == "pip":
        run(sys.executable, "-m", "venv", "--without-pip", str(folder))
        return Installer(folder, str(installers / "pip"), ("--python", str(folder / "bin/python")))
    folder.mkdir()
    if request.param == "pipx":
        return Installer(folder, str(installers / "pipx"), upgrade=("upgrade", "bleepstore"))
    return Installer(folder, str(installers / "uv"), ("tool",), upgrade=("upgrade", "bleepstore"))


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    """The files of this checkout, without tests and ignored files."""
    listed = run("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", cwd=ROOT)
    for name in filter(None, listed.split("\0")):
        if (ROOT / name).exists() and "tests" not in Path(name).parts:
            (tmp_path / "checkout" / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, tmp_path / "checkout" / name, follow_symlinks=False)
    return tmp_path / "checkout"


@pytest.fixture
def commit(checkout: Path) -> Callable[[], str]:
    """Commit the files of the checkout. Returns the URL for installers."""

    def commit() -> str:
        for command in (("init", "--quiet"), ("add", "--all"), ("commit", "--quiet", "--message", "all")):
            run(*GIT, *command, cwd=checkout)
        return f"git+{checkout.as_uri()}"

    return commit


def test_install_from_git_url_then_upgrade_then_add_a_missing_plugin(installer, checkout, commit, tmp_path):
    """The upgrade has no new version. The error for the plugin names the command that installs it."""
    url = commit()
    installer("install", url)
    stores_an_object(installer.programs, tmp_path)

    source = checkout / "core/src/bleepstore/cli/main.py"
    source.write_text(source.read_text().replace('description="', 'description="Upgraded. '))
    commit()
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
    stores_an_object(installer.programs, tmp_path)


@pytest.mark.ci
def test_install_from_wheels(installer, our_wheels, tmp_path):
    wheels = f"--find-links={our_wheels['bleepstore'].parent}"
    installer("install", f"--pip-args={wheels}" if "pipx" in installer.program else wheels, "bleepstore")
    stores_an_object(installer.programs, tmp_path)


def test_later_commands_of_pip_do_not_need_the_folder(installers, checkout, tmp_path):
    run(sys.executable, "-m", "venv", "--without-pip", str(tmp_path / "environment"))
    programs, project = tmp_path / "environment/bin", tmp_path / "project"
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
