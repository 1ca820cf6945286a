"""What a run prints about its failures and its time."""

import os
import subprocess
from pathlib import Path

import pytest

from tests.support.repository import ROOT
from tests.support.runs import suite_report

pytest_plugins = ["pytester"]


@pytest.mark.ci
def test_failure_is_printed_before_the_next_test_and_slowest_files_head_the_report(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(suite_report, "MINIMUM_SECONDS", 0)
    pytester.makeconftest("""
        import pytest

        @pytest.hookimpl(tryfirst=True)
        def pytest_runtest_logreport(report):
            report.duration = 10 if "test_b" in report.nodeid else 1
    """)
    pytester.makepyfile(test_a="def test_wrong(): assert 1 + 1 == 3", test_b="def test_next(): print('next')")
    done = pytester.runpytest_inprocess("-s", "--disable-plugin-autoload", plugins=[suite_report])
    done.stdout.fnmatch_lines(
        [
            "* failure in call of test_a.py::test_wrong *",
            "E * assert (1 + 1) == 3",
            "*next",
            "* slowest files, of 33 s in all tests *",
            "    30 s  test_b.py",
            "     3 s  test_a.py",
            "* FAILURES *",
        ]
    )


@pytest.mark.system
@pytest.mark.parametrize("status", [0, 3])
def test_ci_prints_each_stage_and_keeps_output_and_status(tmp_path: Path, status: int) -> None:
    (tmp_path / ".ci").mkdir()
    (tmp_path / ".ci/run").write_text((ROOT / ".ci/run").read_text())
    (tmp_path / "tests").symlink_to(ROOT / "tests")
    variables = (ROOT / "Makefile").read_text().partition("\n.PHONY")[0]
    (tmp_path / "Makefile").write_text(
        f"{variables}\ncheck:\n\t@echo error >&2; exit {status}\n"
        ".tools/python/.installed test-isolated test-ci:\n\t@echo output of $@\n"
    )
    environ = {"PATH": os.environ["PATH"]}
    done = subprocess.run(["sh", ".ci/run"], cwd=tmp_path, env=environ, capture_output=True, text=True)
    assert (bool(done.returncode), done.stderr.splitlines()[0]) == (bool(status), "error")
    output, _, table = done.stdout.partition("processor  stage\n")
    assert "output of test-ci" in output
    stages = {line.rpartition(" s  ")[2].strip() for line in table.splitlines()}
    assert stages > {"check  FAILED" if status else "check", "test-isolated", "test-ci"}
