"""The seeds and the number of rounds of a run.

| variable | default | `make test-full` |
|---|---|---|
| ``TEST_SEED`` | each run tests the same examples | ``SEED``, or a fixed number |
| ``TEST_ROUNDS`` | few rounds | ``all`` |
"""

from __future__ import annotations

import os
from typing import TypeVar

import pytest
from hypothesis import HealthCheck, settings
from hypothesis.internal.conjecture import providers

from tests.support.repository import ROOT

T = TypeVar("T")

SEED = os.environ.get("TEST_SEED", "")
WITH_FIXTURES = (HealthCheck.function_scoped_fixture, HealthCheck.too_slow)
"""``suppress_health_check`` of a property test whose examples share a fixture."""


def rounds(few: T, all: T) -> T:
    """Choose a count or a list: the second one in `make test-full`, otherwise the first."""
    return all if os.environ.get("TEST_ROUNDS") == "all" else few


# Test modules derive their settings from this profile when they are imported. The load of the machine decides
# how long an example takes, so there is no limit. A database would add the examples of earlier runs.
settings.register_profile(
    "bleepstore",
    deadline=None,
    suppress_health_check=[HealthCheck.too_slow],
    database=None,
    derandomize=not SEED,
    max_examples=rounds(50, 100),
)
settings.load_profile("bleepstore")
# Tests run pytest in other folders, and each run would compute the tables of Unicode again.
os.environ.setdefault("HYPOTHESIS_STORAGE_DIRECTORY", str(ROOT / ".hypothesis"))
# Hypothesis also draws constants from the source of all modules that are imported at that moment. The
# examples of a seed would then depend on the tests that ran before in the same process.
providers._get_local_constants = lambda: providers._local_constants


@pytest.hookimpl(tryfirst=True)
def pytest_configure(config: pytest.Config) -> None:
    if SEED:
        if not SEED.isdecimal():
            raise pytest.UsageError(f"the seed must be a whole number, not {SEED!r}")
        config.option.hypothesis_seed = SEED


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    if SEED:
        terminalreporter.write_line(f"To test the same examples again, use SEED={SEED}")
