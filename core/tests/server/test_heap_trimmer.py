"""When the heap is trimmed, and how many heaps a process has."""

import os
import platform
import subprocess
import sys
from types import SimpleNamespace

import pytest
from bleepstore.server import heap_trimmer
from bleepstore.server.heap_trimmer import IDLE_SECONDS, HeapTrimmer

MIB = 1024 * 1024


class Process:
    """The memory and the processor time that the trimmer sees."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.used = 40 * MIB
        self.free = 0
        self.processor_time = 0.0
        self.trims = 0
        monkeypatch.setattr(heap_trimmer, "keep_freed_memory", lambda: None)
        monkeypatch.setattr(heap_trimmer, "resident_bytes", lambda: self.used + self.free)
        monkeypatch.setattr(heap_trimmer, "trim", self._trim)
        monkeypatch.setattr(heap_trimmer, "time", SimpleNamespace(process_time=lambda: self.processor_time))
        self._trimmer = HeapTrimmer()

    def _trim(self) -> None:
        self.free = 0
        self.trims = self.trims + 1

    def run(self, seconds: int, load: float) -> None:
        for _ in range(seconds):
            self.processor_time += load
            self._trimmer.look()


@pytest.mark.anyio
@pytest.mark.parametrize("load", [0.001, 0.5])
async def test_small_growth_is_returned_only_when_the_process_is_idle(monkeypatch, load):
    process = Process(monkeypatch)
    process.free = 4 * MIB
    process.run(IDLE_SECONDS, load)
    assert process.free == (4 * MIB if load == 0.5 else 0)


@pytest.mark.anyio
async def test_memory_that_is_freed_without_growth_is_returned_once(monkeypatch):
    process = Process(monkeypatch)
    process.used = 30 * MIB
    process.free = 10 * MIB
    process.run(1, load=0.5)
    process.run(IDLE_SECONDS, load=0.001)
    assert process.free == 0
    trims = process.trims
    process.run(100, load=0.001)
    assert process.trims == trims


COUNT_HEAPS = """
import ctypes, threading
{before}
thread = threading.Thread(target=bytes, args=(10_000,))
thread.start()
thread.join()
getattr(ctypes.CDLL(None), "malloc_stats", list)()
"""
USE_ONE_HEAP = "from bleepstore.server.heap_trimmer import use_one_heap; use_one_heap()"


@pytest.mark.full
@pytest.mark.parametrize(
    ("before", "variables", "has_one_heap"),
    [
        (USE_ONE_HEAP, {}, True),
        (USE_ONE_HEAP, {"GLIBC_TUNABLES": "glibc.malloc.tcache_count=7"}, True),
        (USE_ONE_HEAP, {"MALLOC_ARENA_MAX": "4"}, False),
        (USE_ONE_HEAP, {"GLIBC_TUNABLES": "glibc.malloc.tcache_count=7:glibc.malloc.arena_max=4"}, False),
        ("import bleepstore.app.application, bleepstore.cli.serve", {}, False),
    ],
    ids=["default", "other tunable", "variable", "tunable", "embedded"],
)
def test_threads_share_one_heap_unless_the_operator_or_a_host_program_decides(
    before, variables, has_one_heap
):
    others = {name: text for name, text in os.environ.items() if not name.startswith(("MALLOC_", "GLIBC_"))}
    command = [sys.executable, "-c", COUNT_HEAPS.format(before=before)]
    done = subprocess.run(command, env=others | variables, capture_output=True, text=True, check=True)
    if platform.libc_ver()[0] == "glibc":  # other C libraries must only not fail
        assert (done.stderr.count("Arena ") == 1) == has_one_heap, done.stderr
