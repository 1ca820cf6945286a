"""The program that only ``make`` starts finds all that it imports."""

import subprocess
import sys

import pytest

from tests.support.repository import ROOT

pytestmark = pytest.mark.full


def test_matrix_starts_without_the_paths_of_pytest() -> None:
    command = [sys.executable, "-m", f"{__package__}.matrix", "--help"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    assert done.stdout.startswith("usage: ")
