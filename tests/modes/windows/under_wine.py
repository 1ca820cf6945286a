"""``make test-windows``: installs a checkout in a new environment for Windows, and runs this suite there.

Arguments are passed to pytest.
"""

import contextlib
import os
import shutil
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

from tests.modes.windows.clone import check_out
from tests.release.install.installing import UV, environment
from tests.support.repository import ROOT

TOOLS = (ROOT / ".tools").resolve()
CLONE = TOOLS / "windows/clone"
VENV = TOOLS / "windows/venv"
WINE = TOOLS / "wine/bin/wine"
WINESERVER = TOOLS / "wine/bin/wineserver"
PYTHON = VENV / "Scripts/python.exe"
SITE = VENV / "Lib/site-packages"
SUITE = "tests/modes/windows"
LONG = [f"{SUITE}/test_{name}.py" for name in ("mock_and_fixtures", "kills", "s3")]
SLOW = ("projects::test_mock_starts_under", "server::test_dead_server", "server::test_each_process_of_xdist")
"""Under Wine, each takes about a minute. The workflow runs them on Windows."""
GROUPS = {
    "mock_s3 and fixtures": [LONG[0], *(f"--deselect=test_mock_and_fixtures.py::{name}" for name in SLOW)],
    "commands and console": [SUITE, *(f"--ignore={file}" for file in LONG)],
    "kills": LONG[1:2],
    "S3": LONG[2:],
}
"""The longest come first. Each gets a new wineserver: a socket that it keeps after a kill makes it spin."""
NO_TESTS = 5
"""The status of pytest if ``-k`` selects nothing in a group."""
COPIES = ("", "-2")
"""One wineserver answers only one call at a time, so two of them work side by side."""


def run(title: str, *command: str | Path, copy: str = "") -> int:
    """Run a command in the clone. Python under Wine needs pipes as standard streams."""
    print(f"windows: {title}", flush=True)
    started = time.monotonic()
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    process = subprocess.Popen(command, cwd=CLONE, env=environment() | {"WINE_COPY": copy}, **pipes)
    process.stdin.close()
    subprocess.Popen(["cat"], stdin=process.stdout)  # a child that is left over keeps the pipe open
    process.stdout.close()
    status = process.wait()
    print(f"windows: {title}: status {status} after {time.monotonic() - started:.0f} s", flush=True)
    return status


def step(title: str, *command: str | Path) -> None:
    if run(title, *command):
        sys.exit(1)


def control(copy: str, *options: str) -> None:
    """``--kill`` ends all programs of this Wine, and no others. The server then lists what it has leaked."""
    for option in options:
        variables = os.environ | {"WINE_COPY": copy}
        subprocess.run([WINESERVER, option], env=variables, stderr=subprocess.DEVNULL, check=False)


def run_groups(copy: str, waiting: list[str], statuses: list[int]) -> None:
    with contextlib.suppress(IndexError):
        while title := waiting.pop(0):
            control(copy, "--kill", "--wait", "--persistent")
            command = (WINE, PYTHON, "-m", "pytest", *GROUPS[title], *sys.argv[1:])
            statuses.append(run(title, *command, copy=copy))
    control(copy, "--kill")


def install() -> None:
    step("venv", WINE, TOOLS / "windows-python/python.exe", "-m", "venv", "--without-pip", f"Z:{VENV}")
    # uv on Linux needs a small part of the time of pip under Wine.
    target = ("--python-platform", "windows", "--python-version", "3.11", "--target", SITE)
    packages = ("-r", "tests/modes/windows/requirements.txt")
    step(
        "packages for tests", UV, "pip", "install", "--quiet", "--python", sys.executable, *target, *packages
    )
    step("pip install .", WINE, PYTHON, "-m", "pip", "install", "--quiet", "-c", "constraints.txt", ".")


def main() -> None:
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    shutil.rmtree(CLONE.parent, ignore_errors=True)
    check_out(CLONE)
    waiting = [*GROUPS]
    statuses = []
    try:
        control("", "--persistent")
        install()
        threads = [threading.Thread(target=run_groups, args=(copy, waiting, statuses)) for copy in COPIES]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
    finally:
        waiting.clear()
        for copy in COPIES:
            control(copy, "--kill", "--wait")
    if len(statuses) < len(GROUPS) or set(statuses) - {NO_TESTS} != {0}:
        sys.exit("windows: tests have failed")


if __name__ == "__main__":
    main()
