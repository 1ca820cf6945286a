"""Runs the code of an earlier release from the history of the repository."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest

from tests.support.releases.commit_code import ROOT, export


def _has_history() -> bool:
    """Whether this is a clone with the first release, and therefore with all later ones."""
    command = ["git", "cat-file", "-e", "f5aed7d:core/pyproject.toml"]
    return bool(shutil.which("git")) and not subprocess.run(command, cwd=ROOT, capture_output=True).returncode


def environment_of(release: str, folder: Path) -> dict[str, str]:
    """Write the code of a release into a folder. With these variables, ``python -m bleepstore`` runs it."""
    variables = export(release, folder)
    if variables is None:
        assert not _has_history(), f"git cannot export the code of release {release}"
        pytest.skip(f"the code of release {release} needs git and a clone with this commit")
    return variables
