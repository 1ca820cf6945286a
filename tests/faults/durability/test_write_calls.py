"""The libraries that log and fail writes, and the reader of ``strace``, see each function that writes."""

import errno
import os
import resource
import subprocess
import sys
from pathlib import Path

import pytest

from tests.faults.durability import system_calls
from tests.faults.durability.disk_faults import DiskFaults
from tests.faults.durability.disk_log import DiskLog, Kind

pytestmark = pytest.mark.system

PAGE = resource.getpagesize()
PROGRAM = """
import ctypes, fcntl, mmap, os, sys

libc, memory = ctypes.CDLL(None, use_errno=True), mmap.mmap(-1, mmap.PAGESIZE)
address, size = ctypes.addressof(ctypes.c_char.from_buffer(memory)), len(memory)
memory[:] = b"x" * size
data, vector = (address, size), (ctypes.c_size_t * 2)(address, size)
pieces = (ctypes.addressof(vector), 1)
calls = [
    ("write", *data), ("writev", *pieces), ("pwritev2", *pieces, -1, 0), ("pwritev64v2", *pieces, -1, 0),
    ("pwrite", *data, 4 * size), ("pwrite64", *data, 5 * size),
    ("pwritev", *pieces, 6 * size), ("pwritev64", *pieces, 7 * size),
    ("pwritev2", *pieces, 8 * size, 0), ("pwritev64v2", *pieces, 9 * size, 0),
]
for flags in (0, os.O_DIRECT):
    file = os.open(f"{sys.argv[1]}/{flags}", os.O_WRONLY | os.O_CREAT)
    fcntl.fcntl(file, fcntl.F_SETFL, flags)
    for name, *arguments in calls:
        print(ctypes.get_errno() if libc[name](file, *map(ctypes.c_long, arguments)) < 0 else 0)
"""
"""It writes a file to the page cache and another one past it, and prints the ``errno`` of each call."""
CALLS = 10
WRITES = [(is_direct, number * PAGE, b"x" * PAGE) for is_direct in (False, True) for number in range(CALLS)]


@pytest.fixture
def root(tmp_path):
    (tmp_path / "root").mkdir()
    return (tmp_path / "root").resolve()


def run(root, environment, python=sys.executable):
    command = [python, "-S", "-c", PROGRAM, root]
    return [int(line) for line in subprocess.check_output(command, env=os.environ | environment).split()]


def writes(entries):
    return [(entry.is_direct, entry.offset, entry.data) for entry in entries if entry.kind is Kind.WRITE]


def test_log_has_each_write_and_whether_it_was_direct(tmp_path, root):
    log = DiskLog(tmp_path, root)
    run(root, log.environment)
    assert writes(log.entries()) == WRITES


def test_each_write_can_fail_and_direct_ones_are_counted(tmp_path, root):
    faults = DiskFaults(tmp_path, root)
    assert run(root, faults.environment) == [0] * 2 * CALLS
    with faults.failing(writes=errno.ENOSPC):
        assert run(root, faults.environment) == [errno.ENOSPC] * 2 * CALLS
    assert faults.direct_writes() == CALLS
    assert faults.failed_direct_writes() == CALLS


def test_trace_has_each_write_and_whether_it_was_direct(tmp_path, root):
    python, log = system_calls.traced(tmp_path, Path(sys.executable))
    run(root, {}, python)
    assert writes(entry for _, entry in system_calls.entries(log, root)) == WRITES
