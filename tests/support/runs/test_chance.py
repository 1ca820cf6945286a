"""Property tests draw the same examples in each run, unless it has a seed."""

import pytest
from bleepstore.testing import storage
from hypothesis import HealthCheck, settings

from tests.support.repository import ROOT

pytest_plugins = ["pytester"]

TESTS = """
from hypothesis import given, strategies

from tests.support.runs.chance import rounds

@given(strategies.integers(), strategies.text())
def test_property(number, text):
    with open("examples", "a") as file:
        print(rounds("few", "all"), number, ascii(text), file=file)
"""


@pytest.mark.parametrize("chosen", [settings.default, storage.patient], ids=["suites", "published kits"])
def test_examples_have_no_limit_of_time(chosen):
    assert chosen.deadline is None
    assert HealthCheck.too_slow in chosen.suppress_health_check


@pytest.mark.full
def test_examples_depend_only_on_the_seed(pytester, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    pytester.makepyfile(TESTS)

    def examples(seed="", rounds="", *options):
        monkeypatch.setenv("TEST_SEED", seed)
        monkeypatch.setenv("TEST_ROUNDS", rounds)
        done = pytester.runpytest_subprocess("-p", "tests.support.runs.chance", *options)
        done.assert_outcomes(passed=1)
        assert (f"use SEED={seed}" in done.stdout.str()) == bool(seed)
        lines = (pytester.path / "examples").read_text().splitlines()
        (pytester.path / "examples").unlink()
        return lines

    default = examples()
    seeded = examples("1", "all")
    assert len(default) == 50
    assert default[0][:3] == "few"
    assert len(seeded) == 100
    assert seeded[0][:3] == "all"
    assert examples("", "", "-p", "bleepstore.s3.table") == default
    assert examples("1", "all") == seeded != examples("2", "all")
