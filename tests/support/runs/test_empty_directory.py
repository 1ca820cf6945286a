"""No test sees the directory in which pytest was started, or the files of an earlier test."""

from pathlib import Path

import pytest

from tests.support.repository import ROOT

pytest_plugins = ["pytester"]

TESTS = """
import os, subprocess, sys
import pytest

@pytest.fixture(scope="session")
def seen_by_shared_program():
    return subprocess.check_output([sys.executable, "-c", "import os; print(os.listdir())"], text=True)

@pytest.mark.parametrize("run", [1, 2])
def test_directory_is_empty(seen_by_shared_program, run):
    assert (os.listdir(), seen_by_shared_program) == ([], "[]\\n")
    os.makedirs("bleepstore-data/objects")
    open("bleepstore.yaml", "w").close()
    os.chdir("bleepstore-data")
"""


@pytest.mark.full
def test_tests_and_their_programs_start_in_an_empty_directory(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    pytester.makepyfile(TESTS)
    kept = pytester.mkdir("bleepstore-data")
    pytester.runpytest_subprocess(
        "-p", "no:cacheprovider", "-p", "tests.support.runs.empty_directory"
    ).assert_outcomes(passed=2)
    assert kept.is_dir()


def test_tests_of_this_repository_start_in_an_empty_directory() -> None:
    assert list(Path.cwd().iterdir()) == []
