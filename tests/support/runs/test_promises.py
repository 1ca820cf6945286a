"""Each promise of ``docs/reference/reliability.md`` names a test that ``.ci/run`` runs."""

import re
import subprocess
import sys

from tests.support.repository import ROOT
from tests.support.runs import promises
from tests.support.runs.allowed_skips import is_allowed


def test_each_promise_names_a_test():
    page = promises.PAGE.read_text(encoding="utf-8")
    named = promises.tests_by_promise(page)
    assert len(named) >= 20
    assert [promise for promise, tests in named.items() if not tests] == []


def test_named_tests_exist_and_are_quick_or_ci():
    """A failure lists tests that are missing, `full`, marked as skipped, or defined only for root."""
    options = ("-p", promises.__name__, "-p", "no:cacheprovider", "--collect-only", "--levels=quick,ci")
    done = subprocess.run(
        [sys.executable, "-m", "pytest", *options], cwd=ROOT, capture_output=True, text=True
    )
    assert done.returncode == 0, done.stdout + done.stderr
    missing = promises.NAMED_TESTS - set(re.findall("^runs: (.*)", done.stdout, re.MULTILINE))
    assert not missing, f"correct the names in reliability.md, or keep these tests quick or ci: {missing}"


def test_no_skip_of_a_named_test_is_allowed():
    assert is_allowed("tests/test_other.py::test_other", "only Linux has /proc")
    assert not any(is_allowed(f"{test}[case]", "only Linux has /proc") for test in promises.NAMED_TESTS)


def test_ci_runs_both_levels_without_a_filter():
    script, makefile = ((ROOT / name).read_text(encoding="utf-8") for name in (".ci/run", "Makefile"))
    assert script.endswith(" check test-pythons test-ci\n")
    pythons = (ROOT / "tests/support/pythons.mk").read_text(encoding="utf-8")
    assert "--no-print-directory test VENV=" in pythons
    assert "OPTIONS" not in script + pythons
    recipes = re.findall(r"^(test|test-ci): \$.*\n\t.* \$\(PARALLEL\) (.*)", makefile, re.MULTILINE)
    assert recipes == [("test", "--levels=quick $(OPTIONS)"), ("test-ci", "--levels=ci $(OPTIONS)")]
