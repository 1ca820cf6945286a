"""``server.workers: auto``: starts workers when one process is too slow.

A Python process uses one processor. The server starts as one process. If that process is busy and the machine
has free processors, the autoscaler starts workers. They listen on the same sockets and send metadata commands
to the writer in the first process. Idle workers exit, so an idle server needs the memory of one process.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import signal
import socket
import subprocess
import time
from collections.abc import Sequence
from typing import TYPE_CHECKING

from bleepstore.app.plugins.discovery import Plugins
from bleepstore.backoff import Backoff
from bleepstore.config.data_directory import FILES
from bleepstore.server.rebalancer import BUSY, POLL_INTERVAL, Rebalancer
from bleepstore.server.worker import UPGRADED, UPGRADED_TEXT, Process, code_digest, drain_worker, start_worker
from bleepstore.server.worker_limits import MAX_RESTART_DELAY, MIN_RESTART_DELAY, WORKER_KILL_TIMEOUT
from bleepstore.settings import Settings

if TYPE_CHECKING:
    from bleepstore.server.http_server import HttpServer

BUSY_POLLS = 2
"""Measurements in a row that must find this process busy before a worker starts."""
UPGRADED_INTERVAL = 600.0
"""Seconds between log lines about an upgraded package. Workers cannot start before the server restarts."""

log = logging.getLogger("bleepstore.server")


class Autoscaler:
    def __init__(
        self, settings: Settings, plugins: Plugins, sockets: Sequence[socket.socket], maximum: int
    ) -> None:
        """Allow at most ``maximum`` processes, including this one."""
        self._settings = settings
        self._digest = code_digest(plugins)  # now, because an upgrade can replace the files later
        self._sockets = sockets
        self._maximum = maximum
        self.workers: list[Process] = []
        self._backoff = Backoff(MIN_RESTART_DELAY, MAX_RESTART_DELAY)
        self._started = 0.0
        """Start time of the last worker."""
        self._not_before = 0.0
        """Earliest start time of the next worker."""

    async def run(self, server: HttpServer) -> None:
        """Start workers until the server drains, then stop them and wait. A companion of ``server``."""
        busy = 0
        used = time.process_time()
        at = time.monotonic()
        has_scans = self._settings.storage.backend == FILES
        rebalancer = Rebalancer(lambda: [worker.pid for worker in self.workers])
        try:
            while not server.draining:
                await asyncio.sleep(POLL_INTERVAL)
                now_used = time.process_time()
                now = time.monotonic()
                # A scan keeps this process busy, and a worker can only take over connections.
                may_be_scan = has_scans and server.connections <= 1
                busy = busy + 1 if now_used - used > BUSY * (now - at) and not may_be_scan else 0
                used = now_used
                at = now
                self._reap()
                if self.workers:
                    rebalancer.rebalance(server)
                if busy >= BUSY_POLLS and len(self.workers) + 1 < self._maximum and now >= self._not_before:
                    busy = 0
                    try:
                        await asyncio.to_thread(self._start_worker)
                    except (OSError, RuntimeError) as error:  # no process, file or thread is available
                        log.warning("cannot start a worker, %s: %s", self._postpone(), error)
        finally:
            await self._stop_workers()

    def _start_worker(self) -> None:
        worker = start_worker(self._settings, self._digest, self._sockets)
        self._started = time.monotonic()
        self.workers.append(worker)
        log.info("the server is busy: started worker %d", worker.pid)

    def _postpone(self) -> str:
        """Delay the next start. Returns the text for the log."""
        delay = self._backoff.next_delay()
        self._not_before = time.monotonic() + delay
        return f"next attempt in {delay:g} s"

    def reload_certificates(self) -> None:
        for worker in self.workers:
            worker.send_signal(signal.SIGHUP)

    def _reap(self) -> None:
        for worker in list(self.workers):
            code = worker.poll()
            if code is None:
                continue
            self.workers.remove(worker)
            drain_worker(worker)
            if not code or time.monotonic() - self._started > MAX_RESTART_DELAY:
                self._backoff.reset()
            if code == UPGRADED:
                log.error(UPGRADED_TEXT)
                self._not_before = time.monotonic() + UPGRADED_INTERVAL
            elif code:
                log.error("worker %d exited with code %d, %s", worker.pid, code, self._postpone())

    async def _stop_workers(self) -> None:
        """Drain the workers and wait. They need the writer of this process until they have exited."""
        for worker in self.workers:
            drain_worker(worker)
        await asyncio.gather(*(asyncio.to_thread(self._wait, worker) for worker in self.workers))
        self._reap()

    def _wait(self, worker: Process) -> None:
        with contextlib.suppress(subprocess.TimeoutExpired):
            worker.wait(self._settings.server.shutdown_grace + WORKER_KILL_TIMEOUT)
            return
        log.error("killing worker %d, which did not exit in time", worker.pid)
        worker.kill()
        worker.wait()
