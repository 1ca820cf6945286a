"""A child ends with its parent, with the call of Linux and without it."""

import os
import select
import subprocess
import sys

import pytest

PARENT = """
import asyncio, os, pathlib, signal, sys, uvloop
from bleepstore_metadata_raft.log.nats.child_process import start_child

async def main():
    sys.platform = sys.argv[1]
    command = (sys.executable, "-c", "import time; print('started', flush=True); time.sleep(300)")
    child = await start_child(command, signal.SIGKILL, pathlib.Path("output"), os.environ)
    if await asyncio.to_thread(input) == "stop the child":
        child.terminate()
    await asyncio.Event().wait()

uvloop.run(main())
"""


@pytest.mark.parametrize("ending", ["kill the parent", "stop the child"])
@pytest.mark.parametrize("platform", sorted({sys.platform, "darwin"}))
def test_child_and_watcher_leave_no_process(platform, ending):
    os.mkfifo("output")  # it ends when the last process that has it is gone
    with subprocess.Popen((sys.executable, "-c", PARENT, platform), stdin=subprocess.PIPE) as parent:
        try:
            with open("output", "rb") as output:  # noqa: PTH123 - a pipe
                assert output.readline() == b"started\n"
                if ending == "kill the parent":
                    parent.kill()
                else:
                    os.write(parent.stdin.fileno(), f"{ending}\n".encode())
                assert select.select([output], [], [], 60)[0]
                assert output.read() == b""
        finally:
            parent.kill()
