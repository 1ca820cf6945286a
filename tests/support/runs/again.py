"""``python -m tests.support.runs.again ARGUMENTS`` runs pytest, and then the failed tests in one process.

A machine that is slow for a moment must not throw away a day's work. So a test that timed out, found its port
taken, or was blamed for a socket that another one had left, and passes now is named as ``flaky: NAME``, to be
mended next, and is no failure. Everything else that failed is one, whatever the second run says of it: see
`failure_kinds.py`.

A skip that `allowed_skips.py` does not list is a failure too. ``UNLISTED_SKIPS=print`` only prints it.

pytest-rerunfailures cannot replace this: it repeats a test under the same load, and with xdist it delays each
test by 40 ms (version 16.7).
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from tests.support.repository import ROOT
from tests.support.runs.allowed_skips import is_allowed

MAX_FAILURES = 20
"""More failures than this are no slow moment."""
FAILED = 1
"""pytest's exit code where tests were run, and some failed."""


def pytest(outcomes: Path, *arguments: str) -> tuple[int, dict[str, Any]]:
    """Run it; its exit code, and the outcomes that it left."""
    environ = {
        **os.environ,
        "PYTHONPATH": os.pathsep.join(filter(None, [str(ROOT), os.environ.get("PYTHONPATH")])),
    }
    options = ("-p", "tests.support.runs.failure_kinds", f"--outcomes={outcomes}")
    code = subprocess.run([sys.executable, "-m", "pytest", *options, *arguments], env=environ).returncode
    nothing = {"passed": [], "failed": {}, "skipped": {}}
    return code, json.loads(outcomes.read_text()) if outcomes.exists() else nothing


def check_skips(skipped: dict[str, str]) -> int:
    """Print the skips that are not listed, and return the exit code for them."""
    unlisted = {name: message for name, message in skipped.items() if not is_allowed(name, message)}
    for name, message in sorted(unlisted.items()):
        print(f"unlisted skip: {name}: {message}")
    if not unlisted or os.environ.get("UNLISTED_SKIPS") == "print":
        return 0
    print("Make these tests run, or add them to tests/support/runs/allowed_skips.py with a reason.")
    return FAILED


def main(arguments: list[str]) -> int:
    """Run all, run again what failed, and say what came of it."""
    with tempfile.TemporaryDirectory() as folder:
        code, first = pytest(Path(folder, "first"), *arguments)
        failed = first["failed"]
        skips = check_skips(first["skipped"])
        if code != FAILED or not 0 < len(failed) <= MAX_FAILURES:
            return code or skips
        print(f"\nonce more, one after the other: {len(failed)} that failed", flush=True)
        names = Path(folder, "names")
        names.write_text("".join(f"{name}\n" for name in failed))
        _, second = pytest(Path(folder, "second"), f"@{names}")
    passed = set(second["passed"])
    for name, excuse in failed.items():
        if name not in passed:
            print(f"failed twice: {name}")
        elif excuse is None:
            print(f"failed, and passing once more is no excuse: {name}")
        else:
            print(f"flaky: {name}")
    return skips if all(name in passed and excuse for name, excuse in failed.items()) else FAILED


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
