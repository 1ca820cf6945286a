"""``python -m bleepstore.server.worker [REPORT]``: a worker that is not forked.

The autoscaler starts these, because its process has threads. So does the supervisor on macOS, which passes
the descriptor ``REPORT``: the worker writes to it that it is ready, or why it could not start.

The worker reads three pickles from its standard input: the disabled plugins, a digest of the first process's
code, and the settings with the sockets. If the digest of its own code differs, the package was upgraded while
the server was running, and the worker exits before it opens any file. The pipe stays open, and the worker
drains when it closes.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Sequence
from dataclasses import is_dataclass
from hashlib import sha256
from typing import TYPE_CHECKING, TypeAlias

from bleepstore import __version__
from bleepstore import settings as settings_module
from bleepstore.app.plugins.discovery import Plugins, discover
from bleepstore.interprocess.shared_memory import server_file
from bleepstore.interprocess.system import start_module
from bleepstore.optional.own_packages import is_built_in
from bleepstore.server import logs
from bleepstore.server.heap_trimmer import use_one_heap
from bleepstore.server.rebalancer import POLL_INTERVAL, Rebalancer
from bleepstore.settings import Settings
from bleepstore.sqlite.concurrency import packing
from bleepstore.terminal import DONE, FAILED, CommandFailed, print_error

if TYPE_CHECKING:
    from bleepstore.server.http_server import HttpServer

IDLE_TIMEOUT = 60.0
"""Seconds without a connection after which a worker exits."""
Process: TypeAlias = subprocess.Popen[bytes]
UPGRADED = 3
"""Exit code of a worker whose code differs from that of the first process."""
UPGRADED_TEXT = (
    "BleepStore was upgraded while the server was running: restart it, or it cannot start new workers"
)
READY = b"."
"""First line of the report of a worker that is ready. Any other report says why it could not start."""


def code_digest(plugins: Plugins) -> bytes:
    """32 bytes that two processes must have in common to understand each other.

    They send settings and commands as lists of fields without names, and share the files of plugins.
    """
    sections = (cls for cls in vars(settings_module).values() if isinstance(cls, type) and is_dataclass(cls))
    versions = sorted(
        (plugin.name, __version__ if is_built_in(plugin.module) else plugin.version)
        for plugin in plugins.inventory
    )
    return sha256(packing.DIGEST + packing.digest(sections) + repr(versions).encode()).digest()


def start_worker(
    settings: Settings,
    digest: bytes,
    sockets: Sequence[socket.socket],
    console: Sequence[socket.socket] = (),
    report: int | None = None,
) -> Process:
    """Start a worker on ``sockets``. Raises OSError or RuntimeError if no process, file or thread is free.

    A worker with ``report``, the writing end of a pipe, does not exit when it is idle.
    """
    import pickle  # a server without workers saves 0.3 MB

    descriptors = [[listening.fileno() for listening in group] for group in (sockets, console)]
    reports = [] if report is None else [report]
    shared = [] if (memory := server_file()) is None else [memory]
    # A terminal sends SIGINT and SIGHUP to all processes. Block them until the worker has its handlers.
    before = signal.pthread_sigmask(signal.SIG_BLOCK, (signal.SIGINT, signal.SIGHUP))
    try:
        worker = start_module(
            "bleepstore.server.worker",
            *map(str, reports),
            own_group=False,
            env=None,  # like a forked worker, it has the server's group and all its variables
            stdin=subprocess.PIPE,
            pass_fds=(*descriptors[0], *descriptors[1], *reports, *shared),
        )
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)
    assert worker.stdin is not None
    with contextlib.suppress(BrokenPipeError):  # it has exited, which the caller notices later
        for part in (settings.plugins.disabled, digest, (settings, descriptors, logs.are_json())):
            pickle.dump(part, worker.stdin)
        worker.stdin.flush()
    return worker


def drain_worker(worker: Process) -> None:
    assert worker.stdin is not None
    with contextlib.suppress(BrokenPipeError):
        worker.stdin.close()


def send_report(pipe: int | None, report: bytes) -> None:
    """Write the report of a worker and close the pipe, if there is one."""
    if pipe is not None:
        with os.fdopen(pipe, "wb") as file:
            file.write(report)


async def exit_when_idle(server: HttpServer) -> None:
    """A companion of ``server`` that drains it after IDLE_TIMEOUT without connections.

    Until then it moves connections to the first process if that is less busy.
    """
    idle_since = time.monotonic()
    rebalancer = Rebalancer(lambda: (os.getppid(),))
    while True:
        await asyncio.sleep(POLL_INTERVAL)
        rebalancer.rebalance(server)
        if server.connections:
            idle_since = time.monotonic()
        elif time.monotonic() - idle_since > IDLE_TIMEOUT:
            server.drain()
            return


def main() -> int:
    use_one_heap()
    import pickle

    from bleepstore.server.http_server import run_loop, serve

    pipe = sys.stdin.buffer
    report = int(sys.argv[1]) if sys.argv[1:] else None
    try:
        plugins = discover(pickle.load(pipe))  # noqa: S301 - from the process that started this one
        if pickle.load(pipe) != code_digest(plugins):  # noqa: S301 - from the same
            send_report(report, UPGRADED_TEXT.encode())
            return UPGRADED
        settings, descriptors, json_lines = pickle.load(pipe)  # noqa: S301 - from the same
    except EOFError:
        return DONE  # the first process has exited
    logs.configure(json_lines=json_lines)
    sockets, console = ([socket.socket(fileno=descriptor) for descriptor in group] for group in descriptors)
    serving = serve(
        settings,
        plugins,
        sockets,
        lambda: send_report(report, READY),
        console=console,
        parent=pipe.fileno(),
        companion=exit_when_idle if report is None else None,
    )
    try:
        return run_loop(serving)
    except CommandFailed as error:
        if report is None:
            print_error(str(error))
        send_report(report, str(error).encode())
        return FAILED


if __name__ == "__main__":
    sys.exit(main())
