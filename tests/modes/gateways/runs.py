"""The kit and the smoke test against one server, each as its user runs it."""

from __future__ import annotations

import json
import os
import re
import subprocess
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path

from bleepstore_testing.kits.s3.report import FAILED, PASSED, Report, Result

from tests.modes.gateways.pins import PINS
from tests.modes.gateways.verdict import judge, reasons
from tests.smoke.test_smoke import SCRIPT, aws_cli
from tests.support.accounts import SECOND, THIRD, Account
from tests.support.commands import command

LONGEST = 1800
"""Seconds that one run may take; each test within has its own bound."""
REASON = 240
"""Characters that are kept of what a check printed."""
SMOKE = "smoke"
"""The area of the smoke test's checks."""

BASIC_AREAS = ("buckets", "objects", "ranges", "deletes", "conditions", "listing", "copies", "multipart")
"""The areas of the kit that the level ``ci`` runs with each kind of store."""
_THOUSAND_WRITES = "test_keys_beyond_the_first_page_are_on_the_next"


def environment() -> dict[str, str]:
    own = ("BLEEPSTORE_", "AWS_", "PYTEST_")
    return {name: value for name, value in os.environ.items() if not name.startswith(own)}


def conformance(
    url: str, expression: str | None = None, *, first: Account = SECOND, program: Sequence[str] = ()
) -> Report:
    """What ``bleepstore conformance`` finds. By default, neither account administers the server.

    ``program`` replaces the command ``bleepstore``.
    """
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory, "report.json")
        options = [
            *("--endpoint", url, "--json", str(file)),
            *("--access-key", first.access_key, "--secret-key", first.secret_key),
            *("--alt-access-key", THIRD.access_key, "--alt-secret-key", THIRD.secret_key),
            *(["-k", expression] if expression else []),
        ]
        done = subprocess.run(
            [*(program or command()), "conformance", *options],
            env=environment(),
            cwd=directory,
            capture_output=True,
            text=True,
            timeout=LONGEST,
        )
        assert file.exists(), f"conformance ended with {done.returncode}: {done.stderr}"
        return Report.from_json(json.loads(file.read_text()))


def assert_basic_areas_pass(url: str, storage: str) -> None:
    """``storage`` is a name of ``upstreams.py``. One test is left out, which would take half of the time."""
    modules = " or ".join(f"{area}.py" for area in BASIC_AREAS)
    report = conformance(url, f"({modules}) and not {_THOUSAND_WRITES}")
    assert_as_pinned(report, storage, whole=False)
    assert {result.area for result in report.results} == set(BASIC_AREAS)


def assert_as_pinned(report: Report, storage: str, *, whole: bool) -> None:
    """The kit must have run to its end, and only the tests in ``pins.py`` may have failed."""
    verdict = judge(storage, report.results, PINS[storage], whole=whole)
    assert not verdict.red, "\n".join(reasons(verdict))
    assert not report.stopped, report.stopped
    assert not report.left_behind, report.left_behind


def smoke(url: str) -> list[Result]:
    """Each check of the AWS CLI, and the script's own end."""
    began = time.monotonic()
    with tempfile.TemporaryDirectory() as directory, aws_cli() as cli:
        done = subprocess.run(
            ["bash", str(SCRIPT), url],
            env={**environment(), "AWS_CLI": cli, "TMPDIR": directory},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=LONGEST,
        )
    seconds = round(time.monotonic() - began, 1)
    # What a check printed follows its line, indented, where it failed.
    found = re.findall(r"^(PASS|FAIL)  (.+)\n((?:      .*\n)*)", done.stdout, re.M)
    results = [
        Result(SMOKE, name, PASSED if word == "PASS" else FAILED, " ".join(said.split())[:REASON])
        for word, name, said in found
    ]
    ended = PASSED if done.returncode in (0, 1) and results else FAILED
    end = done.stdout[-REASON:] if ended == FAILED else ""
    return [*results, Result(SMOKE, "the script to its end", ended, " ".join(end.split()), seconds)]
