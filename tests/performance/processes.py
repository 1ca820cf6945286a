"""Reads the CPU time, memory and disk reads of processes and their children from ``/proc``."""

from __future__ import annotations

import contextlib
import os
import re
import threading
from collections.abc import Callable, Iterable
from pathlib import Path

TICKS = os.sysconf("SC_CLK_TCK")
PAGE = os.sysconf("SC_PAGE_SIZE")


def family(pid: int) -> list[int]:
    """A process and all its descendants."""
    found = [pid]
    with contextlib.suppress(OSError):
        for task in Path(f"/proc/{pid}/task").iterdir():
            for child in (task / "children").read_text().split():
                found += family(int(child))
    return found


def families(pids: Iterable[int]) -> list[int]:
    """These processes and all their descendants, without duplicates."""
    return sorted({member for pid in pids for member in family(pid)})


def cpu_seconds(pids: Iterable[int]) -> float:
    """CPU time of these processes and their descendants, including ended children, in seconds."""
    ticks = 0
    for member in families(pids):
        with contextlib.suppress(OSError):
            # The name in parentheses can contain any character. utime, stime, cutime and cstime follow it.
            fields = Path(f"/proc/{member}/stat").read_text().rpartition(")")[2].split()
            ticks += sum(map(int, fields[11:15]))
    return ticks / TICKS


def disk_reads(pids: Iterable[int]) -> int:
    """Bytes that these processes and their descendants have read from disks, and not from the page cache."""
    total = 0
    for member in families(pids):
        with contextlib.suppress(OSError):
            total += int(Path(f"/proc/{member}/io").read_text().partition("read_bytes:")[2].split()[0])
    return total


def resident(pids: Iterable[int]) -> int:
    """Resident memory of these processes and their descendants in bytes. Cheap enough during a benchmark."""
    total = 0
    for member in families(pids):
        with contextlib.suppress(OSError):
            total += PAGE * int(Path(f"/proc/{member}/statm").read_text().split()[1])
    return total


def peak_resident(pid: int) -> int:
    """The highest resident memory that one process has had, in bytes. It is 0 after the process has ended."""
    with contextlib.suppress(OSError):
        if match := re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{pid}/status").read_text()):
            return 1024 * int(match[1])
    return 0


def memory(pid: int) -> tuple[int, int]:
    """Resident (RSS) and proportional memory (PSS) of a process and its descendants, in bytes."""
    resident = proportional = 0
    for member in family(pid):
        with contextlib.suppress(OSError):
            text = Path(f"/proc/{member}/smaps_rollup").read_text()
            resident += 1024 * int(re.search(r"^Rss:\s+(\d+)", text, re.M)[1])  # type: ignore[index]
            proportional += 1024 * int(re.search(r"^Pss:\s+(\d+)", text, re.M)[1])  # type: ignore[index]
    return resident, proportional


class Peak:
    """The highest value of ``look`` during a block, measured every ``interval`` seconds."""

    def __init__(self, look: Callable[[], int], interval: float = 0.05) -> None:
        self._look = look
        self._interval = interval
        self._end = threading.Event()
        self._thread = threading.Thread(target=self._watch)
        self.highest = 0

    def _watch(self) -> None:
        while True:
            self.highest = max(self.highest, self._look())
            if self._end.wait(self._interval):
                return

    def __enter__(self) -> Peak:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._end.set()
        self._thread.join()


def listeners(port: int) -> list[int]:
    """The processes on this machine that listen on a TCP port, if this user can read their data."""
    inodes = set()
    for table in ("tcp", "tcp6"):
        with contextlib.suppress(OSError):
            for line in Path(f"/proc/net/{table}").read_text().splitlines()[1:]:
                fields = line.split()
                if fields[3] == "0A" and int(fields[1].rpartition(":")[2], 16) == port:
                    inodes.add(f"socket:[{fields[9]}]")
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if any(str(entry.readlink()) in inodes for entry in (process / "fd").iterdir()):
                found.append(int(process.name))
    return found
