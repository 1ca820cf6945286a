"""The rules that give each test its level."""

import re

import pytest

from tests.support.repository import ROOT
from tests.support.runs import levels

pytest_plugins = ["pytester"]

UNIT = """
import pytest

def test_unit(): pass

@pytest.mark.system
def test_system(): pass

@pytest.mark.full
class TestMarked:
    def test_class(self): pass

    @pytest.mark.ci
    @pytest.mark.parametrize("case", ["function", pytest.param("parameter", marks=pytest.mark.quick)])
    def test_nearest(self, case): pass
"""
FILES = {
    "core/tests/http/test_unit": UNIT,
    "core/tests/http2/test_unlisted": "def test_unlisted(): pass",
    "tests/performance/test_speed": "def test_speed(): pass",
}


@pytest.fixture
def collect(pytester):
    pytester.makeini("[pytest]\nmarkers =\n system\n quick\n ci\n full")
    pytester.makepyfile(**FILES)
    options = ("-q", "--collect-only", "--import-mode=importlib", "--disable-plugin-autoload")
    return lambda level: pytester.runpytest_inprocess(*options, f"--levels={level}", plugins=[levels])


@pytest.mark.parametrize(
    ("level", "names"),
    [
        ("quick", ["unit", "nearest[parameter]"]),
        ("ci", ["system", "nearest[function]", "unlisted"]),
        ("full", ["class", "speed"]),
    ],
)
def test_folder_gives_the_level_and_nearest_marker_overrides_it(collect, level, names):
    assert re.findall("::test_(.*)", collect(level).stdout.str()) == names


def test_quick_level_imports_only_listed_paths(collect, pytester):
    pytester.makepyfile(**{"tests/modes/cluster/test_broken": "raise RuntimeError"})
    assert collect("quick").ret == pytest.ExitCode.OK
    assert collect("ci").ret == pytest.ExitCode.INTERRUPTED


def test_quick_marker_outside_of_listed_paths_is_refused(collect, pytester):
    pytester.makepyfile(**{"tests/test_lost": "import pytest\n@pytest.mark.quick\ndef test_lost(): pass"})
    collect("ci").stderr.fnmatch_lines(["*::test_lost is marked `quick`, so it must be in a path of QUICK*"])


def test_unknown_level_is_refused(collect):
    collect("slow").stderr.fnmatch_lines(["*slow is not one of quick, ci, full"])


def test_listed_paths_exist():
    assert [path for path in (*levels.QUICK, *levels.FULL) if not (ROOT / path).exists()] == []


def test_tests_of_earlier_releases_stay_in_ci():
    modules = sorted((ROOT / "tests/release/releases").glob("test_*.py"))
    text = "".join(module.read_text(encoding="utf-8") for module in modules)
    assert re.findall(r"mark\.full\b.*?def (\w+)", text, re.DOTALL) == [
        "test_store_that_is_recorded_now_reads_the_same",  # it tests record.py, not a release
    ]
