"""State that workers share: living processes, reports of tasks, the last requests."""

import os
import subprocess
import sys
from collections.abc import AsyncIterator

import pytest
from bleepstore.exchange import TaskReport
from bleepstore.interprocess.shared_memory import VARIABLE, SharedMemory, create_file
from bleepstore_admin import processes as module
from bleepstore_admin.processes import FAILURES, REQUESTS, Processes

pytestmark = pytest.mark.anyio

OTHER = """
import asyncio, sys
from bleepstore_admin.processes import Processes
from bleepstore.exchange import TaskReport
from bleepstore.interprocess.shared_memory import SharedMemory

async def main():
    other = Processes(SharedMemory(), 7, {"scrub": TaskReport(5, "x" * 1000, 0.5)})
    other.record("from the other")
    print("ready", flush=True)
    sys.stdin.read()

asyncio.run(main())
"""


@pytest.fixture
async def processes(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Processes]:
    file = create_file()
    monkeypatch.setenv(VARIABLE, str(file))
    found = Processes(SharedMemory(), 3)
    yield found
    found.close()
    os.close(file)


async def test_other_process_is_seen_until_it_dies_and_its_requests_after_that(processes: Processes) -> None:
    begin = processes.position()
    command = [sys.executable, "-c", OTHER]
    files = [int(os.environ[VARIABLE])]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, pass_fds=files) as other:
        assert other.stdout is not None
        assert other.stdout.readline() == b"ready\n"
        own, found = processes.living()
        assert own.pid == os.getpid()
        assert found.pid == other.pid
        assert found.started == 7
        assert processes.started == 3
        assert processes.reports(found) == {"scrub": TaskReport(5, "x" * module.MAX_TEXT, 0.5)}
        other.kill()
    assert [one.pid for one in processes.living()] == [os.getpid()]
    assert processes.recorded(begin, processes.position()) == ([b"from the other"], False)


async def test_oldest_lines_are_overwritten_and_remaining_ones_are_complete(processes: Processes) -> None:
    lines = [f"{number:06} {'x' * (number % 97)}" for number in range(20_000)]
    position = processes.position()
    for at in range(0, len(lines), 100):
        processes.record("\n".join(lines[at : at + 100]))
        if at % 1000 == 0:
            found, missed = processes.recorded(position, processes.position())
            assert found[-1].decode() == lines[at + 99]
            assert missed is False
            position = processes.position()
    found, missed = processes.recorded({}, processes.position())
    assert missed
    assert [line.decode() for line in found] == lines[-len(found) :]
    assert REQUESTS.size - 200 < sum(len(line) + 1 for line in found) <= REQUESTS.size


async def test_failures_are_kept_while_other_requests_overwrite_each_other(processes: Processes) -> None:
    processes.record("refused", FAILURES)
    begin = processes.position()
    for _ in range(3):
        processes.record("x" * (REQUESTS.size - 1))
    found, missed = processes.recorded({}, processes.position())
    assert found[-1] == b"refused"
    assert missed is True
    processes.record("again", FAILURES)
    found, _ = processes.recorded(begin, processes.position())
    assert found[-1] == b"again"
    assert b"refused" not in found


async def test_position_of_an_earlier_server_is_accepted(processes: Processes) -> None:
    processes.record("line")
    assert processes.recorded({2: 10**15, 900: 5}, processes.position()) == ([], False)
