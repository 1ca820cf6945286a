"""`make test-full` reaches every test, and resumes with the suites that have not passed."""

from pathlib import Path

import pytest

from tests.support.repository import ROOT
from tests.support.runs import suites

CORE, CLUSTER, FOLDERS = SUITES = ["core/tests", "tests/modes/cluster", "tests/modes/folders"]
# Stands for pytest: it notes its last argument, and exits with the code in that suite's test file.
PYTEST = ["sh", "-c", "for suite; do :; done; echo $suite >> started; exit $(cat $suite/test_it.py)", "sh"]


def run(*options, codes=(0, 0, 0)):
    """Return the exit code and the suites that were started."""
    for suite, code in zip(SUITES, codes, strict=True):
        Path(suite).mkdir(parents=True, exist_ok=True)
        Path(suite, "test_it.py").write_text(str(code))
    Path("started").write_text("")
    return suites.main([*options, *PYTEST]), Path("started").read_text().split()


def test_each_test_file_is_in_a_suite(monkeypatch, pytestconfig):
    monkeypatch.chdir(ROOT)
    folders = [Path(folder) for folder in pytestconfig.getini("testpaths")]
    files = {file for folder in folders for file in suites.files_with_tests(folder)}
    reached = {file for suite in suites.all_suites() for file in suites.files_with_tests(suite)}
    assert not files - reached, "move these files into the folder of a suite, such as tests/features/NAME"
    assert not reached - files, "add their folder to testpaths in pyproject.toml"


def test_run_continues_after_a_failure_and_resumes_with_the_failed_suite():
    assert run() == (0, SUITES)
    assert run(codes=(0, 1, 0)) == (1, SUITES)
    assert run("--resume") == (0, [CLUSTER])


def test_results_of_another_seed_are_not_resumed(monkeypatch):
    run()
    monkeypatch.setenv("TEST_SEED", "another")
    assert run("--resume") == (0, SUITES)


@pytest.mark.parametrize(
    ("name", "selected"), [("core", [CORE]), ("modes", [CLUSTER, FOLDERS]), (f"{CLUSTER}/", [CLUSTER])]
)
def test_part_of_a_path_selects_suites(name, selected):
    assert run(f"--suite={name}") == (0, selected)


def test_run_fails_if_it_selects_no_test_at_all():
    assert run("--suite=clust") == (4, [])
    assert run(codes=(5, 5, 5)) == (5, SUITES)
    assert run(codes=(5, 0, 5)) == (0, SUITES)
