"""The rules that give each test its level."""

import re

import pytest

from tests.support.repository import ROOT

pytest_plugins = ["pytester"]

UNIT = """
import subprocess, sys
import pytest

@pytest.fixture(scope="module")
def shared():
    subprocess.run([sys.executable, "-c", ""], check=True)

@pytest.fixture
def own():
    subprocess.run([sys.executable, "-c", ""], check=True)

def test_shared(shared): pass

def test_own(own): pass

@pytest.mark.quick
def test_own_and_marked(own): pass

@pytest.mark.system
def test_system(): pass

@pytest.mark.parametrize("serve", ["fast", "asgi"])
def test_twice(serve): pass

@pytest.mark.both_ways
@pytest.mark.parametrize("serve", ["asgi"])
def test_both_ways(serve): pass
"""
SUITE = """
import pytest

pytestmark = pytest.mark.full

def test_module(): pass

@pytest.mark.ci
@pytest.mark.parametrize("case", ["function", pytest.param("parameter", marks=pytest.mark.quick)])
def test_nearest(case): pass

@pytest.mark.ci("test_named")
class TestKit:
    def test_named(self): pass

    def test_other(self): pass

@pytest.mark.ci
@pytest.mark.sample(2)
@pytest.mark.parametrize("case", "abcd")
def test_case(case): pass
"""


@pytest.fixture
def run(pytester, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    pytester.makeini("[pytest]\nmarkers = system\naddopts = -q --import-mode=importlib")
    files = {"core/tests/http/test_unit": UNIT, "tests/faults/test_marked": SUITE}
    pytester.makepyfile(**files, **{"tests/faults/test_unmarked": "def test_suite(): pass"})
    return lambda *options: pytester.runpytest_subprocess("-p", "tests.support.runs.levels", *options)


@pytest.mark.ci
@pytest.mark.parametrize(
    ("level", "names"),
    [
        ("quick", "shared own own_and_marked twice[fast] both_ways[asgi] nearest[parameter]"),
        ("ci", "system nearest[function] named case[b] case[d] suite"),
        ("full", "twice[asgi] module other case[a] case[c]"),
    ],
)
def test_each_test_has_one_level(run, level, names):
    lines = run("--collect-only", f"--levels={level}").outlines
    assert [line.partition("::test_")[2] for line in lines if "::" in line] == names.split()


@pytest.mark.ci
def test_marker_that_is_not_in_the_text_of_its_module_is_refused(run, pytester):
    hidden = "import pytest\n@getattr(pytest.mark, 'ci')\ndef test_hidden(): pass"
    pytester.makepyfile(**{"core/tests/test_hidden": hidden})
    run("--levels=quick").stderr.fnmatch_lines(["*::test_hidden is `ci`: its module has to say `mark.ci`"])


@pytest.mark.full
def test_unmarked_unit_test_with_its_own_process_fails(run):
    done = run("--levels=quick")
    done.assert_outcomes(passed=5, failed=1)
    done.stdout.fnmatch_lines(["*::test_own starts a process of its own (python*): mark it `ci`*"])


@pytest.mark.full
def test_unknown_level_is_refused(run):
    run("--levels=slow").stderr.fnmatch_lines(["*slow is not one of quick, ci, full"])


def texts_of(folder):
    return "".join(path.read_text(encoding="utf-8") for path in folder.glob("test_*.py"))


@pytest.mark.parametrize("group", ["access", "features", "modes"])
def test_each_feature_and_mode_has_a_quick_test(group):
    suites = [path for path in (ROOT / "tests" / group).iterdir() if texts_of(path)]
    # The first three need other programs, and have unit tests. The last combines the other features.
    exceptions = {"browser", "reports", "windows", "model"}
    assert {suite.name for suite in suites if "mark.quick" not in texts_of(suite)} <= exceptions


def test_no_test_of_earlier_releases_is_left_to_the_full_run():
    marked = re.findall(
        r"mark\.(?:full|sample)\b.*?def (\w+)", texts_of(ROOT / "tests/release/releases"), re.DOTALL
    )
    assert marked == ["test_store_that_is_recorded_now_reads_the_same"]  # it tests record.py, not a release
