"""Counts the processors that a server may use, for its workers and for threads that hash or compute."""

from __future__ import annotations

import contextlib
import os
from pathlib import Path

CGROUP_QUOTA = Path("/sys/fs/cgroup/cpu.max")


def processors(quota: Path = CGROUP_QUOTA) -> int:
    """The number of processors that the affinity and the control group allow."""
    count = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
    with contextlib.suppress(OSError, ValueError):
        allowed, period = quota.read_text().split()
        if allowed != "max":
            count = min(count, max(1, int(allowed) // int(period)))
    return count
