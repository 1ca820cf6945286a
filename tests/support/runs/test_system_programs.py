"""Which half a test is in, and that none is in the wrong one unseen."""

import sys

import pytest

from tests.support.repository import ROOT
from tests.support.runs.system_programs import brought_by_python

pytest_plugins = ["pytester"]

TESTS = """
import subprocess, sys
import pytest

@pytest.fixture
def emulator():
    subprocess.run(["{program}"], check=True)

def test_of_python():
    subprocess.run([sys.executable, "-c", ""], check=True)

def test_with_a_program():
    subprocess.run(["{program}"], check=True)

@pytest.mark.system
def test_that_says_so():
    subprocess.run(["{program}"], check=True)

def test_with_an_emulator(emulator):
    pass
"""


@pytest.fixture
def tests(pytester: pytest.Pytester) -> pytest.Pytester:
    program = pytester.path / "emulate"
    program.write_text("#!/bin/sh\n")
    program.chmod(0o755)
    pytester.makeini("[pytest]\nmarkers = system")
    pytester.makepyfile(TESTS.replace("{program}", str(program)))
    return pytester


def run(tests: pytest.Pytester, marked: str) -> pytest.RunResult:
    return tests.runpytest_subprocess(
        "-p", "no:cacheprovider", "-p", "tests.support.runs.system_programs", "-m", marked
    )


def test_unmarked_test_that_starts_a_program_of_the_system_fails_and_says_what_to_do(
    tests: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    done = run(tests, "not system")
    done.assert_outcomes(passed=1, failed=1, deselected=2)
    done.stdout.fnmatch_lines(["*test_with_a_program starts *emulate, *mark the test `system`*"])


@pytest.mark.full
def test_marked_tests_start_what_they_like_and_fixtures_mark(
    tests: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    run(tests, "system").assert_outcomes(passed=2, deselected=2)


def test_python_brings_its_own_programs_and_no_others() -> None:
    assert brought_by_python(sys.executable)
    assert brought_by_python("sh")
    assert brought_by_python(f"{sys.base_prefix}/bin/python3")
    assert not brought_by_python(f"{sys.base_prefix}/bin/nginx")
    assert not brought_by_python("/usr/bin/nginx")


@pytest.mark.full
def test_programs_that_tests_start_can_be_interrupted_where_pytest_runs_in_the_background(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    pytester.makepyfile("""
        import os, signal, subprocess

        def test_signals():
            for number in (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT):
                os.kill(os.getpid(), number)  # still ignored here
                script = f"kill -{number.value} $$; sleep 100"
                assert subprocess.run(["sh", "-c", script]).returncode == -number
    """)
    pytest_in_it = (
        f'trap "" HUP INT QUIT; exec {sys.executable} -m pytest -p tests.support.runs.system_programs'
    )
    done = pytester.run("sh", "-c", pytest_in_it)
    done.assert_outcomes(passed=1)
