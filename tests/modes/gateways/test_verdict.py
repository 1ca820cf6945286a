"""The harness of ``make test-gateways``: what it calls red, and that a run goes through a gateway."""

from __future__ import annotations

from pathlib import Path

import pytest
from bleepstore_testing.kits.s3.report import FAILED, PASSED, SKIPPED, Result

from tests.modes.gateways.matrix import run
from tests.modes.gateways.pins import PINS
from tests.modes.gateways.runs import smoke
from tests.modes.gateways.verdict import judge, reasons
from tests.support.emulators.upstreams import UPSTREAMS

GOOD = Result("ranges", "test_good", PASSED)
BAD = Result("ranges", "test_bad[x]", FAILED, "why")
ABSENT = Result("acls", "test_absent", SKIPPED, "GetBucketAcl is not implemented")


def test_passing_and_pinned_tests_are_not_red() -> None:
    verdict = judge(
        "g", [GOOD, BAD, ABSENT], {"ranges::test_bad*": "the emulator", "acls::test_absent": "why not"}
    )
    assert not verdict.red
    assert [(r.outcome, r.reason) for r in verdict.results[1:]] == [
        (SKIPPED, "the emulator"),
        (SKIPPED, "why not"),
    ]


def test_unpinned_failures_and_skips_are_red() -> None:
    verdict = judge("g", [GOOD, BAD, ABSENT], {})
    assert verdict.red is True
    assert verdict.unexpected == [BAD, ABSENT]


def test_a_pin_is_red_when_its_test_passes() -> None:
    verdict = judge("g", [GOOD], {"ranges::test_good": "it cannot"})
    assert verdict.red is True
    assert verdict.stale == ["ranges::test_good: ranges::test_good passes"]


def test_a_pin_of_no_test_is_red_when_all_were_run() -> None:
    pins = {"ranges::test_gone": "it cannot"}
    assert judge("g", [GOOD], pins).red
    assert not judge("g", [GOOD], pins, whole=False).red


def test_a_pin_without_a_star_is_that_test_alone() -> None:
    assert judge("g", [BAD], {"ranges::test_bad": "not this one"}).red


def test_every_gateway_has_its_pins_and_every_pin_its_reason() -> None:
    assert set(PINS) == set(UPSTREAMS)
    assert all(reason for pins in PINS.values() for reason in pins.values())


@pytest.mark.full
def test_the_kit_runs_through_a_gateway(tmp_path: Path) -> None:
    verdict = run("local", tmp_path, "ranges and not large")
    assert not verdict.red, list(reasons(verdict))
    assert len(verdict.results) >= 15
    assert (tmp_path / "local.json").exists()
    assert (tmp_path / "local.log").exists()


def test_a_gateway_that_does_not_start_is_trouble_and_red(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setenv("BLEEPSTORE_COMMAND", "false")
    verdict = run("local", tmp_path, "ranges")
    assert verdict.red
    assert "the server ended with 1" in verdict.trouble


@pytest.mark.system
def test_a_check_of_the_smoke_test_that_fails_says_what_was_printed(tmp_path: Path, monkeypatch) -> None:
    cli = tmp_path / "aws"
    cli.write_text("#!/bin/sh\necho 'Could not connect'\nexit 1\n")
    cli.chmod(0o755)
    monkeypatch.setenv("AWS_CLI", str(cli))
    results = smoke("http://127.0.0.1:1")
    assert Result("smoke", "s3 mb", FAILED, "Could not connect") in results
    assert results[-1].outcome == PASSED  # the script came to its end
