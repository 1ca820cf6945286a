"""Starts the processes of a server according to ``server.workers``.

========= ==========================================================================================
``1``     this process serves
``auto``  this process serves, and starts workers while it is busy (:mod:`~bleepstore.server.autoscaler`)
a number  this process forks and supervises n workers (:mod:`~bleepstore.server.supervisor`)
========= ==========================================================================================

Supervisor and autoscaler start workers in different ways. A forked worker shares 10 MB of memory with the
others, and can still start after the package was upgraded. But the autoscaler runs in a process that serves:
that has threads and must not fork, so its workers are new processes. On macOS, all workers are.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import socket
import sys
from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING

from bleepstore.app.plugins.discovery import Plugins
from bleepstore.config.data_directory import store_folders
from bleepstore.interprocess import shared_memory, system
from bleepstore.server.autoscaler import Autoscaler
from bleepstore.server.reaper import has_foreign_children, serve_in_child
from bleepstore.server.sighup import HangUp
from bleepstore.server.worker_limits import MAX_PROCESSES, SERVER_EXIT_TIMEOUT
from bleepstore.settings import Settings
from bleepstore.sqlite import directory_locks
from bleepstore.sqlite.claims import has_working_locks
from bleepstore.storage.processor_count import processors

if TYPE_CHECKING:
    from bleepstore.server.http_server import HttpServer


_OTHER_OPEN_FILES = 512
"""Open files that are not connections of clients: databases, locks, connections to clouds."""

log = logging.getLogger("bleepstore.server")


def run(
    settings: Settings,
    plugins: Plugins,
    sockets: Sequence[socket.socket],
    ready: Callable[[], None],
    read_settings: Callable[[], Settings],
    console: Sequence[socket.socket] = (),
) -> int:
    """Serve until a signal stops the server. Returns the exit code. Raises StartFailed.

    ``ready`` is called when all processes answer requests. ``read_settings`` reads the configuration again,
    to report changes. ``console``: listening sockets of the console.
    """
    _raise_open_file_limit(settings.server.limits.connections)
    hang_up = HangUp(settings, read_settings)
    with contextlib.ExitStack() as stack:
        stack.callback(_flush_streams)
        for listening in (*sockets, *console):
            stack.enter_context(listening)
        os.environ[directory_locks.TOKEN] = token = directory_locks.new_token()
        if system.HAS_WORKERS:
            os.environ[shared_memory.VARIABLE] = str(shared_memory.create_file())

        def on_ready() -> None:
            os.environ[directory_locks.RUNNING] = token  # for workers that start later
            ready()

        workers = settings.server.workers if _can_have_workers(settings) else 1
        if workers == "auto" or workers == 1:
            serve = partial(_serve, settings, plugins, sockets, on_ready, hang_up, console, workers == "auto")
            return serve_in_child(serve, (*sockets, *console)) if has_foreign_children() else serve()
        from bleepstore.server.supervisor import Supervisor

        return Supervisor(workers, settings, plugins, sockets, on_ready, hang_up, console).run()


def _can_have_workers(settings: Settings) -> bool:
    # Workers find each other by locks. If these do not work, the server reports a problem.
    if settings.server.workers == 1 or not system.HAS_WORKERS:
        return False
    return all(map(has_working_locks, store_folders(settings)))


def _serve(
    settings: Settings,
    plugins: Plugins,
    sockets: Sequence[socket.socket],
    ready: Callable[[], None],
    hang_up: HangUp,
    console: Sequence[socket.socket],
    may_scale: bool,
    parent: int | None = None,
) -> int:
    """Serve in this process, with an autoscaler if it may use several processors. Raises StartFailed."""
    from bleepstore.server.http_server import run_loop, serve

    autoscaler = None
    scales = may_scale and not settings.server.for_tests  # faults are in one process
    if scales and (maximum := min(processors(), MAX_PROCESSES)) > 1:
        autoscaler = Autoscaler(settings, plugins, sockets, maximum)

    def on_hang_up(server: HttpServer) -> None:
        if hang_up.ends:
            server.drain()
            return
        server.reload_certificate()
        if autoscaler is not None:
            autoscaler.reload_certificates()
        asyncio.get_running_loop().run_in_executor(None, hang_up.report)

    companion = None if autoscaler is None else autoscaler.run
    return run_loop(
        serve(
            settings,
            plugins,
            sockets,
            ready,
            console=console,
            parent=parent,
            companion=companion,
            on_hang_up=on_hang_up,
            exit_timeout=SERVER_EXIT_TIMEOUT,
        )
    )


def _flush_streams() -> None:
    """Flush now and ignore errors: Python would change the exit code if the terminal is closed."""
    for stream in (sys.stdout, sys.stderr):
        try:
            stream.flush()
        except OSError:
            os.dup2(os.open(os.devnull, os.O_WRONLY), stream.fileno())


def _raise_open_file_limit(connections: int) -> None:
    """Raise the soft limit as needed, up to the hard limit. Log a warning if that is too low."""
    # A connection needs one file, and a request that reads or writes an object needs another.
    hard = system.raise_open_files(2 * connections + _OTHER_OPEN_FILES)
    if hard is not None and hard < connections + _OTHER_OPEN_FILES:
        log.warning(
            "server.limits.connections: %d connections need %d open files, but the system allows %d: raise "
            "the hard limit (ulimit -Hn, LimitNOFILE=, --ulimit nofile=) or lower the setting",
            connections,
            connections + _OTHER_OPEN_FILES,
            hard,
        )
