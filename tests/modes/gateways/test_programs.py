"""The programs that ``make`` starts here, and no other test: they find all that they import."""

import subprocess
import sys
from pathlib import Path

import pytest


@pytest.mark.parametrize("name", ["matrix.py", "memory.py"])
def test_program_starts_without_the_paths_of_pytest(name: str) -> None:
    command = [sys.executable, str(Path(__file__).with_name(name)), "--help"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    assert done.stdout.startswith("usage: ")
