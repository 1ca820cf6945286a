"""Child processes that end with their parent, even if it was killed: its next start needs their ports.

Linux sends the signal itself (prctl(2), ``PR_SET_PDEATHSIG``). On other systems the child has a small
watcher process, which reads a pipe that closes when the parent ends.
"""

from __future__ import annotations

import asyncio
import os
import sys
from collections.abc import Mapping, Sequence
from functools import cache
from pathlib import Path

_WITH_PRCTL = """
import ctypes, os, sys
ctypes.CDLL(None).prctl(1, int(sys.argv[1]))
if os.getppid() != int(sys.argv[2]):
    sys.exit(1)
os.execv(sys.argv[3], sys.argv[3:])
"""
_WITH_WATCHER = """
import os, select, sys
child, pipe = os.getpid(), int(sys.argv[2])
if os.fork():
    os.close(pipe)
    os.execv(sys.argv[3], sys.argv[3:])
while os.getppid() == child:
    if select.select([pipe], [], [], 1)[0] and os.getppid() == child:
        os.kill(child, int(sys.argv[1]))
        break
"""


async def start_child(
    command: Sequence[str], signal: int, output: Path, environ: Mapping[str, str]
) -> asyncio.subprocess.Process:
    """Start a program that gets ``signal`` when this process ends. It appends its output to a file.

    It has its own session, so Ctrl-C reaches only this process.
    """
    pipes = () if sys.platform == "linux" else (_lifeline(),)
    script, watched = (_WITH_WATCHER, pipes[0]) if pipes else (_WITH_PRCTL, os.getpid())
    with output.open("ab") as file:
        return await asyncio.create_subprocess_exec(
            *(sys.executable, "-S", "-c", script, str(int(signal)), str(watched), *command),
            stdin=asyncio.subprocess.DEVNULL,
            stdout=file,
            stderr=file,
            env=dict(environ),
            pass_fds=pipes,
            start_new_session=True,
        )


@cache
def _lifeline() -> int:
    """The reading end of a pipe whose writing end stays open until this process ends."""
    return os.pipe()[0]
