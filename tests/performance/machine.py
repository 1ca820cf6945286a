"""Describes the machine of a benchmark for its report."""

from __future__ import annotations

import os
import platform
import re
import resource
import shutil
import subprocess
import sysconfig
import time
from pathlib import Path


def describe(directory: Path) -> dict[str, str]:
    """CPU, memory, system, and the file system of ``directory``."""
    return {
        "CPU": f"{os.cpu_count()} x {_processor()}",
        "memory": f"{os.sysconf('SC_PHYS_PAGES') * os.sysconf('SC_PAGE_SIZE') / 1024**3:.0f} GiB",
        "system": f"{platform.system()} {platform.release()}, {platform.machine()}",
        "disk": _file_system(directory),
        "Python": interpreter(),
    }


def interpreter() -> str:
    """The version and build options of this Python, which also runs the server.

    Without profile-guided optimization, Python needs 15 to 40 % more time for the same work. The package of
    Debian is optimized but does not show it in these options.
    """
    options = sysconfig.get_config_var("CONFIG_ARGS") or ""
    used = [name for name in ("--enable-optimizations", "--with-lto") if name in options]
    return f"{platform.python_version()}, built with {' '.join(used) or 'unknown options'}"


def _processor() -> str:
    try:
        found = re.search(r"^model name\s*:\s*(.*)$", Path("/proc/cpuinfo").read_text(), re.M)
    except OSError:
        found = None
    return found[1] if found else platform.processor() or "unknown"


def _file_system(directory: Path) -> str:
    if not shutil.which("findmnt"):
        return "unknown"
    text = subprocess.run(
        ["findmnt", "-no", "FSTYPE,OPTIONS", "-T", str(directory)], capture_output=True, text=True
    ).stdout
    kind, _, options = text.strip().partition(" ")
    return f"{kind} ({options.strip()})"


def wait_for_discards(directory: Path, timeout: float = 30.0) -> None:
    """Wait until the disk of ``directory`` has discarded the blocks of removed files."""
    device = directory.stat().st_dev
    counters = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    end = time.monotonic() + timeout
    previous = None
    while counters.exists() and time.monotonic() < end:
        fields = counters.read_text().split()
        running = int(fields[8])
        discards = fields[11:12]
        if discards == previous and not running:
            return
        previous = discards
        time.sleep(0.1)


def allow_open_files() -> None:
    """Raise the limit of open files for this process and the servers, for thousands of connections."""
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
