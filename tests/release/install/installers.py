"""pip, pipx and uv as a user runs them, and what they must have installed."""

from __future__ import annotations

import json
import shutil
from dataclasses import dataclass
from pathlib import Path

from bleepstore import __version__
from bleepstore.optional.bundled_parts import BUNDLED_PARTS
from bleepstore.optional.parts import PARTS

from tests.release.install.installing import PIP, ROOT, UV, run
from tests.support.releases.archives import unpack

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


def commit_all(repository: Path) -> str:
    """Commit the files of a folder. Returns the URL for installers."""
    for command in (("init", "--quiet"), ("add", "--all"), ("commit", "--quiet", "--message", "all")):
        run(*GIT, *command, cwd=repository)
    return f"git+{repository.as_uri()}"


def has_the_default_plugins(programs: Path, *extras: str) -> None:
    """Each plugin of ``pip install bleepstore`` and of these extras is active, once and in this version."""
    plugins = json.loads(run(str(programs / "bleepstore"), "plugins", "--json"))
    assert {(plugin["version"], plugin["active"]) for plugin in plugins} == {(__version__, True)}
    assert {part.name for part in BUNDLED_PARTS} <= {plugin["name"] for plugin in plugins}
    others = [
        (one["name"], one["distribution"]) for one in plugins if one["distribution"] != "bleepstore-core"
    ]
    expected = [(part.name, part.package) for part in PARTS.values() if part.extra in ("", *extras)]
    assert sorted(others) == sorted(expected)
    assert len({plugin["name"] for plugin in plugins}) == len(plugins)


def installing_with(tool: str, programs: Path) -> tuple[str, ...]:
    """The command that installs into an environment."""
    python = ("--python", str(programs / "python"))
    return (UV, "pip", "install", *python) if tool == "uv" else (*PIP, *python, "install", "--no-compile")


def pull(repository: Path, files: Path) -> str:
    """Commit these files instead of the present ones. Ignored files stay. Returns the URL."""
    if repository.exists():
        run("git", "rm", "-r", "--quiet", ".", cwd=repository)
    shutil.copytree(files, repository, symlinks=True, dirs_exist_ok=True, copy_function=shutil.copy)
    return commit_all(repository)


def files_of(commit: str, folder: Path) -> Path:
    """Export the files of a commit, without the tests of its distributions. Returns their folder."""
    run("git", "archive", f"--output={folder / 'files.tar'}", commit, ".", ":!*/tests/*", cwd=ROOT)
    return unpack(folder / "files.tar", folder / "files")
