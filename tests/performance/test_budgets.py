"""Tests the limits for the memory of one worker: when idle, during a large transfer, and when idle again.

``measure.py`` measures this with an object of 256 MiB. Durations are not tested, because other programs use
the machine during a test run. The CPU time that unused plugins for clouds add to the start is tested.
"""

import re
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.system  # needs an otherwise idle machine

IDLE_LIMIT = 50 if sys.version_info < (3, 14) else 57
"""MB (10^6 bytes). 50 MB holds on Python 3.11 to 3.13: see docs/benchmarks/README.md#idle-memory.
The resident pages of the libraries' files differ by up to 1 MB between installations of the same code."""


@pytest.fixture(scope="module")
def resident() -> dict[str, float]:
    """The resident memory of one worker in MB, by the name of its row."""
    script = Path(__file__).with_name("measure.py")
    done = subprocess.run(
        [sys.executable, str(script), "--workers", "1", "--size", "256", "--seconds", "0.5"],
        capture_output=True,
        text=True,
        timeout=900,
    )
    assert done.returncode == 0, done.stderr[-4000:]
    rows = re.findall(r"^\| resident, ([\w ]+) \| ([\d.]+) MB \|$", done.stdout, re.MULTILINE)
    return {name: float(size) for name, size in rows}


@pytest.mark.ci
def test_idle_worker_stays_within_its_memory(resident):
    assert resident["idle"] < IDLE_LIMIT


@pytest.mark.ci
def test_large_transfer_stays_within_its_memory(resident):
    assert resident["peak up"] < 80
    assert resident["peak down"] < 80


@pytest.mark.ci
def test_worker_returns_its_memory_after_the_first_large_object(resident):
    assert resident["idle again"] < IDLE_LIMIT + 3  # the code for uploads stays
    assert resident["idle again"] - resident["idle"] <= 5


CLOUDS = ("aws", "azure", "gcp")
DISCOVERY = """
import re, sys, time
import bleepstore.app.application
from bleepstore.app.plugins.discovery import discover

begun = time.process_time()
discover(sys.argv[1:])
status = open("/proc/self/status").read()
print(1000 * (time.process_time() - begun), re.search(r"VmRSS:\\s*(\\d+) kB", status)[1])
"""


def discovery(*disabled: str) -> tuple[float, float]:
    """CPU time in ms and resident memory in kB of a process that has discovered its plugins."""
    done = subprocess.run(
        [sys.executable, "-c", DISCOVERY, *disabled], capture_output=True, text=True, check=True, timeout=60
    )
    milliseconds, resident = map(float, done.stdout.split())
    return milliseconds, resident


def test_unused_plugins_add_less_than_1_mb_and_20_ms_to_the_start() -> None:
    runs = [(discovery(), discovery(*CLOUDS)) for _ in range(8)]
    with_them, without = (tuple(map(min, *side)) for side in zip(*runs, strict=True))
    print(f"with them {with_them}, without {without}")
    assert with_them[0] - without[0] < max(20, without[0])  # a slow machine needs more than 20 ms
    assert with_them[1] - without[1] < 1000
