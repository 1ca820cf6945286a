"""Exports the code of a commit from the history of the repository, for tests and for benchmarks."""

from __future__ import annotations

import os
import shutil
import subprocess
import tomllib
from importlib.metadata import entry_points
from pathlib import Path

from tests.support.releases.archives import unpack
from tests.support.repository import ROOT


def export(commit: str, folder: Path) -> dict[str, str] | None:
    """Write the code into a folder. Returns the variables that select it, or ``None`` if git fails."""
    folder.mkdir(parents=True, exist_ok=True)
    archive = folder / "code.tar"
    command = [
        "git",
        "archive",
        f"--output={archive}",
        commit,
        "core/src",
        "core/pyproject.toml",
        "plugins/*/src/*",
    ]
    if not shutil.which("git") or subprocess.run(command, cwd=ROOT, capture_output=True).returncode:
        return None
    unpack(archive, folder)
    paths = [folder / "core" / "src", *folder.glob("plugins/*/src")]
    _list_core_plugins(folder / "core")

    def has_module(name: str) -> bool:
        module = name.replace(".", "/")
        return any((path / module).is_dir() or (path / f"{module}.py").exists() for path in paths)

    # The other installed distributions also list the plugins that were added since.
    others = [
        point for point in entry_points(group="bleepstore") if not point.module.startswith("bleepstore.")
    ]
    newer = [plugin.name for plugin in others if not has_module(plugin.module)]
    return {
        "PYTHONPATH": os.pathsep.join(map(str, paths)),
        "PYTHONDONTWRITEBYTECODE": "",
        "BLEEPSTORE_PLUGINS_DISABLED": ",".join(newer),
    }


def _list_core_plugins(core: Path) -> None:
    """Write the entry points of the commit next to its code, where they hide those of the installed core."""
    points = tomllib.loads((core / "pyproject.toml").read_text())["project"]["entry-points"]["bleepstore"]
    info = core / "src" / "bleepstore_core-0.1.0.dist-info"
    info.mkdir(exist_ok=True)
    (info / "METADATA").write_text("Metadata-Version: 2.1\nName: bleepstore-core\nVersion: 0.1.0\n")
    lines = "".join(f"{name} = {target}\n" for name, target in points.items())
    (info / "entry_points.txt").write_text(f"[bleepstore]\n{lines}")
