"""This repository's distributions, built once for all processes of a run."""

import fcntl
import os
from pathlib import Path

import pytest

from tests.release.install.installing import ROOT, build_distributions, wheels_in


@pytest.fixture(scope="session")
def distributions(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The folder of the source distributions and wheels: ``DISTRIBUTIONS`` if it is set, else a new one."""
    if given := os.environ.get("DISTRIBUTIONS"):
        return ROOT / given
    base = tmp_path_factory.getbasetemp()
    folder = (base.parent if base.name.startswith("popen-") else base) / "distributions"
    folder.mkdir(exist_ok=True)
    done = folder / "done"
    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not done.exists():
            build_distributions(folder)
            done.touch()
    return folder


@pytest.fixture(scope="session")
def our_wheels(distributions: Path) -> dict[str, Path]:
    """The wheels by distribution."""
    return wheels_in(distributions)
