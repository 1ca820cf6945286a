"""``python -m bleepstore.server.worker``: a worker that the autoscaler starts while the server runs.

It is not forked, because the first process has threads. It reads three pickles from its standard input: the
disabled plugins, a digest of the first process's code, and the settings with the sockets. If the digest of
its own code differs, the package was upgraded while the server was running, and the worker exits before it
opens any file. The pipe stays open, and the worker drains when it closes.
"""

from __future__ import annotations

import asyncio
import contextlib
import gc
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

from bleepstore import settings as settings_module
from bleepstore.app.discovery import Plugins, discover
from bleepstore.server import logs
from bleepstore.server.heap_trimmer import use_one_heap
from bleepstore.server.rebalancer import POLL_INTERVAL, Rebalancer
from bleepstore.settings import Settings
from bleepstore.shared_memory import server_file
from bleepstore.sqlite import packing
from bleepstore.terminal import DONE, FAILED, CommandFailed, print_error

if TYPE_CHECKING:
    from bleepstore.server.http_server import HttpServer

IDLE_TIMEOUT = 60.0
"""Seconds without a connection after which a worker exits."""
Process: TypeAlias = subprocess.Popen[bytes]
UPGRADED = 3
"""Exit code of a worker whose code differs from that of the first process."""


def code_digest(plugins: Plugins) -> bytes:
    """32 bytes that two processes must have in common to understand each other.

    They send settings and commands as lists of fields without names, and share the files of plugins.
    """
    sections = (cls for cls in vars(settings_module).values() if isinstance(cls, type) and is_dataclass(cls))
    versions = sorted((plugin.name, plugin.version) for plugin in plugins.inventory)
    return sha256(packing.DIGEST + packing.digest(sections) + repr(versions).encode()).digest()


def start_worker(
    settings: Settings, digest: bytes, sockets: Sequence[socket.socket]
) -> subprocess.Popen[bytes]:
    """Start a worker on ``sockets``. Raises OSError or RuntimeError if no process, file or thread is free."""
    import pickle  # most servers never start a worker

    descriptors = [listening.fileno() for listening in sockets]
    shared = [] if (memory := server_file()) is None else [memory]
    # A terminal sends SIGINT and SIGHUP to all processes. Block them until the worker has its handlers.
    before = signal.pthread_sigmask(signal.SIG_BLOCK, (signal.SIGINT, signal.SIGHUP))
    try:
        command = (sys.executable, "-P", "-m", "bleepstore.server.worker")
        worker = subprocess.Popen(command, stdin=subprocess.PIPE, pass_fds=descriptors + shared)  # noqa: S603
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)
    assert worker.stdin is not None
    with contextlib.suppress(BrokenPipeError):  # it has exited, which the autoscaler notices at its next poll
        for part in (settings.plugins.disabled, digest, (settings, descriptors, logs.are_json())):
            pickle.dump(part, worker.stdin)
        worker.stdin.flush()
    return worker


def drain_worker(worker: Process) -> None:
    assert worker.stdin is not None
    with contextlib.suppress(BrokenPipeError):
        worker.stdin.close()


async def exit_when_idle(server: HttpServer) -> None:
    """A companion of ``server`` that drains it after IDLE_TIMEOUT without connections.

    Until then it moves connections to the first process if that is less busy.
    """
    idle_since, rebalancer = time.monotonic(), Rebalancer(lambda: (os.getppid(),))
    while True:
        await asyncio.sleep(POLL_INTERVAL)
        rebalancer.rebalance(server)
        if server.connections:
            idle_since = time.monotonic()
        elif time.monotonic() - idle_since > IDLE_TIMEOUT:
            server.drain()
            return


def main() -> int:
    gc.disable()  # as in ``cli.serve``
    use_one_heap()
    import pickle

    from bleepstore.server.http_server import run_loop, serve

    pipe = sys.stdin.buffer
    try:
        plugins = discover(pickle.load(pipe))  # noqa: S301 - from the process that started this one
        if pickle.load(pipe) != code_digest(plugins):  # noqa: S301 - from the same
            return UPGRADED
        settings, descriptors, json_lines = pickle.load(pipe)  # noqa: S301 - from the same
    except EOFError:
        return DONE  # the first process has exited
    logs.configure(json_lines=json_lines)
    sockets = [socket.socket(fileno=descriptor) for descriptor in descriptors]
    try:
        return run_loop(serve(settings, plugins, sockets, parent=pipe.fileno(), companion=exit_when_idle))
    except CommandFailed as error:
        print_error(str(error))
        return FAILED


if __name__ == "__main__":
    sys.exit(main())
