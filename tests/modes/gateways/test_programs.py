"""The programs that only ``make`` starts find all that they import."""

import subprocess
import sys

import pytest

from tests.support.repository import ROOT

pytestmark = pytest.mark.full


@pytest.mark.parametrize("name", ["matrix", "memory"])
def test_program_starts_without_the_paths_of_pytest(name: str) -> None:
    command = [sys.executable, "-m", f"{__package__}.{name}", "--help"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    assert done.stdout.startswith("usage: ")
