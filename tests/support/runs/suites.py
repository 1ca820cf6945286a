"""`make test-full`: runs pytest once for each suite, and records the suites that have passed."""

from __future__ import annotations

import argparse
import os
import shlex
import subprocess
import sys
import time
from pathlib import Path

import pytest

GROUPS = ("access", "faults", "features", "modes", "protocol", "release")
"""Each folder in these folders of ``tests`` is a suite."""
LONG_SIMULATIONS = ("tests/faults/backups/year", "tests/modes/folders/seeded")
"""These are separate suites, so that no suite takes more than 30 minutes."""
RECORDS = Path(".pytest_cache/passed-suites")


def files_with_tests(folder: Path) -> list[Path]:
    return [*folder.rglob("test_*.py"), *folder.rglob("*_test.py")]  # pytest collects both


def all_suites() -> list[Path]:
    patterns = ["core/tests", "plugins/*/tests", "tests/*", *(f"tests/{group}/*" for group in GROUPS)]
    suites = []
    for pattern in (*patterns, *LONG_SIMULATIONS):
        for folder in sorted(Path().glob(pattern)):
            is_group = folder.parent == Path("tests") and folder.name in GROUPS
            if not is_group and files_with_tests(folder):
                suites.append(folder)
    return suites


def has_name(suite: Path, name: str) -> bool:
    """``cluster``, ``modes`` and ``tests/modes/cluster`` all select the suite of clusters."""
    return f"/{name.strip('/')}/" in f"/{suite.as_posix()}/"


def run_suite(suite: Path, command: list[str], *, resume: bool) -> str:
    """Return ``passed``, ``passed earlier``, ``no tests`` or ``FAILED``."""
    # A run with another seed or other options has tested something else.
    description = shlex.join([f"TEST_SEED={os.environ.get('TEST_SEED', '')}", *command])
    record = record_of(suite)
    if resume and record.exists() and record.read_text() == description:
        return "passed earlier"

    print(f"\nsuite {suite}", flush=True)
    nested = [f"--ignore={folder}" for folder in LONG_SIMULATIONS if Path(folder) != suite]
    code = subprocess.run([*command, *nested, suite]).returncode
    if code == pytest.ExitCode.USAGE_ERROR:
        sys.exit(code)  # all other suites would fail in the same way
    if code == pytest.ExitCode.NO_TESTS_COLLECTED:
        return "no tests"
    if code != pytest.ExitCode.OK:
        return "FAILED"
    record.parent.mkdir(parents=True, exist_ok=True)
    record.write_text(description)
    return "passed"


def record_of(suite: Path) -> Path:
    return RECORDS / "-".join(suite.parts)


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--suite", help="run only the suites with this name in their path")
    parser.add_argument("--resume", action="store_true", help="skip the suites that have passed")
    parser.add_argument("command", nargs=argparse.REMAINDER, help="the command that runs pytest")
    arguments = parser.parse_args(words)

    suites = all_suites()
    if arguments.suite:
        suites = [suite for suite in suites if has_name(suite, arguments.suite)]
    if not suites:
        print(f"SUITE={arguments.suite} is not a part of any of these paths:", *all_suites(), sep="\n  ")
        return pytest.ExitCode.USAGE_ERROR
    if not arguments.resume:
        # If this run is interrupted, its continuation must not rely on the results of an older one.
        for suite in suites:
            record_of(suite).unlink(missing_ok=True)

    results = set()
    summary = []
    for suite in suites:
        started = time.monotonic()
        result = run_suite(suite, arguments.command, resume=arguments.resume)
        results.add(result)
        summary.append(f"{time.monotonic() - started:6.0f} s  {result:14}  {suite}")
    print("", *summary, sep="\n")

    if "FAILED" in results:
        print("To run only the suites that have not passed, repeat the command with RESUME=1.")
        return pytest.ExitCode.TESTS_FAILED
    if results == {"no tests"}:
        return pytest.ExitCode.NO_TESTS_COLLECTED
    return pytest.ExitCode.OK


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit("Interrupted. To continue with this suite, repeat the command with RESUME=1.")
