"""Exports the code of a commit from the history of the repository, for tests and for benchmarks."""

from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
import tomllib
from importlib.metadata import entry_points
from pathlib import Path

from tests.support.releases.archives import unpack
from tests.support.repository import ROOT

EXPORTS = ROOT / ".pytest_cache" / "commits"
"""The exports are kept with their bytecode, because compiling a release takes longer than most tests."""
FILES = ("core/src", "core/pyproject.toml", "plugins/*/src/*", "plugins/*/pyproject.toml")


def export(commit: str, folder: Path) -> dict[str, str] | None:
    """The variables that select the code, or ``None`` if git fails. ``folder`` gets its entry points."""
    code = sources_of(commit)
    if code is None:
        return None
    _list_plugins(code, folder)
    paths = [folder, code / "core" / "src", *sorted(code.glob("plugins/*/src"))]
    return {"PYTHONPATH": os.pathsep.join(map(str, paths)), "PYTHONDONTWRITEBYTECODE": ""}


def sources_of(commit: str) -> Path | None:
    """The folder with the code, or ``None`` if git fails. All tests share it, so do not change it."""
    name = _git("rev-parse", "--verify", f"{commit}^{{commit}}")
    if name is None:
        return None
    code = EXPORTS / name.strip()
    if not code.exists():
        EXPORTS.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=EXPORTS) as draft:
            archive = Path(draft, "code.tar")
            if _git("archive", f"--output={archive}", code.name, *FILES) is None:
                return None
            unpacked = unpack(archive, Path(draft, "code"))
            try:
                unpacked.rename(code)
            except OSError:
                if not code.exists():  # otherwise another process was faster
                    raise
    return code


def _git(*arguments: str) -> str | None:
    """The output of git, or ``None`` if it fails."""
    if not shutil.which("git"):
        return None
    done = subprocess.run(["git", *arguments], cwd=ROOT, capture_output=True, text=True)
    return None if done.returncode else done.stdout


def _list_plugins(code: Path, folder: Path) -> None:
    """Hide the entry points of each installed distribution behind those that it had in the commit.

    A distribution that is newer than the commit gets none. Its plugins cannot be disabled by name, because
    the commit may have plugins with these names in another distribution.
    """
    files = (code / "core/pyproject.toml", *code.glob("plugins/*/pyproject.toml"))
    projects = [tomllib.loads(file.read_text())["project"] for file in files]
    points = {project["name"]: project.get("entry-points", {}) for project in projects}
    for name in {point.dist.name for point in entry_points(group="bleepstore")}:
        info = folder / f"{name.replace('-', '_')}-0.1.0.dist-info"
        info.mkdir(parents=True, exist_ok=True)
        (info / "METADATA").write_text(f"Metadata-Version: 2.1\nName: {name}\nVersion: 0.1.0\n")
        plugins = points.get(name, {}).get("bleepstore", {})
        lines = "".join(f"{plugin} = {target}\n" for plugin, target in plugins.items())
        (info / "entry_points.txt").write_text(f"[bleepstore]\n{lines}")
