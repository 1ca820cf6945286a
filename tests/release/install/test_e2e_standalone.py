"""The end-to-end suite as a stranger runs it: its own configuration, its own server.

The run of all tests takes it in with one worker that answers on the connection; here it is two workers
that answer through ASGI. CI runs some areas in this way, and `make test-asgi` runs all.
"""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.repository import ROOT

pytestmark = [pytest.mark.system, pytest.mark.full]

SUITE = ROOT / "tests/e2e"
AREAS = ("objects", "conditions", "ranges", "post_forms", "virtual_hosts", "versions")


@pytest.mark.parametrize(
    "paths",
    [
        pytest.param([SUITE / f"test_{area}.py" for area in AREAS], id="some areas"),
        pytest.param([SUITE], id="all areas", marks=pytest.mark.repeated),
    ],
)
def test_suite_passes_by_itself(tmp_path: Path, paths: list[Path]) -> None:
    kept = {k: v for k, v in os.environ.items() if not k.startswith(("BLEEPSTORE_E2E", "PYTEST", "AWS_"))}
    kept.pop("BLEEPSTORE_ENDPOINT", None)
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", *paths],
        env={**kept, "BLEEPSTORE_E2E_WORKERS": "2", "BLEEPSTORE_E2E_HTTP": "asgi"},
        cwd=tmp_path,
        capture_output=True,
        text=True,
        timeout=1800,
    )
    assert done.returncode == 0, done.stdout[-20_000:] + done.stderr[-2000:]
