"""``server.workers: N``: a process that starts N workers and answers no requests itself.

It has neither threads nor an event loop, so that it can fork. Each worker has the reading end of a pipe,
which closes when this process dies. Then the workers drain.

On macOS the workers are new processes, because system libraries can crash in a forked one, for example when
they look up a proxy (https://docs.python.org/3/library/os.html#os.fork).

If a worker cannot start when the server does, the server exits with the reason. Later a worker that dies is
replaced. If the replacement fails, the supervisor retries with a backoff.
"""

from __future__ import annotations

import contextlib
import gc
import importlib
import logging
import math
import mmap
import os
import select
import signal
import socket
import sys
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import NoReturn

from bleepstore.app.plugins.discovery import Plugins
from bleepstore.backoff import Backoff
from bleepstore.config.built_in_engine import built_in_engine
from bleepstore.server.rebalancer import Rebalancer
from bleepstore.server.sighup import HangUp
from bleepstore.server.worker import READY, Process, code_digest, drain_worker, send_report, start_worker
from bleepstore.server.worker_limits import MAX_RESTART_DELAY, MIN_RESTART_DELAY, WORKER_KILL_TIMEOUT
from bleepstore.settings import Settings
from bleepstore.terminal import FAILED, CommandFailed

STOP_SIGNALS = (signal.SIGTERM, signal.SIGINT)
"""Signals that stop the server."""
MAX_OUTAGE_DELAY = 5.0
"""Maximum seconds between attempts while the server has no worker."""

log = logging.getLogger("bleepstore.server")


@dataclass(slots=True)
class Worker:
    slot: int
    report: int
    """Reading end of the pipe for its report, or -1 after the report was read."""
    process: Process | None = None
    """``None`` if it was forked."""
    answers: bool = False
    reason: str = ""
    """Why it could not start."""


class Supervisor:
    def __init__(
        self,
        count: int,
        settings: Settings,
        plugins: Plugins,
        sockets: Sequence[socket.socket],
        ready: Callable[[], None],
        hang_up: HangUp,
        console: Sequence[socket.socket] = (),
    ) -> None:
        """Prepare for ``count`` workers. ``ready`` is called when all workers answer requests."""
        self._settings = settings
        self._plugins = plugins
        self._digest = code_digest(plugins) if sys.platform == "darwin" else None
        """Spawned workers compare it with their code. It is computed now, as an upgrade can replace files."""
        self._sockets = sockets
        self._console = console
        self._ready = ready
        self._hang_up = hang_up
        self._parent_read, self._parent_write = os.pipe()
        """Workers watch the reading end. Only this process has the writing end, which closes when it dies."""
        self._wakeup_read, self._wakeup_write = os.pipe()
        self._signals: list[int] = []
        """Signals that were received and not handled yet."""
        self._workers: dict[int, Worker] = {}
        """The workers by pid."""
        self._vacant = dict.fromkeys(range(count), 0.0)
        """Start times of missing workers, by slot."""
        self._pids = memoryview(mmap.mmap(-1, 4 * count)).cast("i")
        """The pids of the ready workers by slot, else 0. All processes share this memory."""
        self._backoff = Backoff(MIN_RESTART_DELAY, MAX_RESTART_DELAY)
        self._started = False
        """Whether all workers were ready once."""
        self._modules: list[bytes] = []
        """Modules that a ready worker has loaded."""
        self._ending = False
        self._failure = ""
        """Why the server could not start."""
        self._deadline = math.inf
        """When to kill workers that have not exited."""
        self._code = 0

    def run(self) -> int:
        """Supervise until the last worker has exited. Returns the exit code.

        Raises CommandFailed if the server could not start.
        """
        # Import these before the fork, so that the workers share their memory.
        for name in ("server.http_server", "s3.table"):
            importlib.import_module(f"bleepstore.{name}")
        built_in_engine().preload()
        gc.freeze()  # a collection in a worker would write to the 10 MB of shared pages

        for descriptor in (self._wakeup_read, self._wakeup_write):
            os.set_blocking(descriptor, False)
        signal.set_wakeup_fd(self._wakeup_write, warn_on_full_buffer=False)
        for number in (*STOP_SIGNALS, signal.SIGHUP, signal.SIGCHLD):
            signal.signal(number, lambda number, _: self._signals.append(number))
        while self._workers or self._vacant:
            self._fill_vacancies()
            self._wait()
            while self._signals:
                self._handle(self._signals.pop(0))
            self._reap()
            self._check_start()
            if time.monotonic() > self._deadline:
                self._kill_workers()
        for number in (*STOP_SIGNALS, signal.SIGHUP):
            signal.signal(number, signal.SIG_IGN)
        signal.set_wakeup_fd(-1)
        if self._failure:
            raise CommandFailed(self._failure)
        return self._code

    def _wait(self) -> None:
        """Wait for a signal, a report, the next start of a worker or the deadline."""
        until = min((*self._vacant.values(), self._deadline))
        timeout = None if until == math.inf else max(0.0, until - time.monotonic()) * 1000 + 1
        poll = select.poll()
        poll.register(self._wakeup_read, select.POLLIN)
        reports = {worker.report: worker for worker in self._workers.values() if worker.report >= 0}
        for report in reports:
            poll.register(report, select.POLLIN)
        for descriptor, _ in poll.poll(timeout):
            if descriptor == self._wakeup_read:
                os.read(self._wakeup_read, 4096)
            else:
                self._read_report(reports[descriptor])

    # --- workers that start -----------------------------------------------------------------------------

    def _fill_vacancies(self) -> None:
        for slot, due in list(self._vacant.items()):
            if self._ending or time.monotonic() < due:  # a failure in this loop may have stopped the server
                continue
            try:
                self._start_worker(slot)
            except OSError as error:  # no process or file is available
                self._postpone(slot, f"cannot start a worker: {error.strerror}")
            else:
                self._vacant.pop(slot)

    def _postpone(self, slot: int, reason: str) -> None:
        """Start a worker later. During the start of the server, stop the server instead."""
        if not self._started:
            self._fail(reason)
            return
        delay = self._backoff.next_delay()
        if not any(self._pids):
            delay = min(delay, MAX_OUTAGE_DELAY)
        self._vacant[slot] = time.monotonic() + delay
        log.error("%s; starting another in %g s", reason, delay)

    def _start_worker(self, slot: int) -> None:
        report, reporting = os.pipe()
        try:
            if self._digest is None:
                self._workers[self._fork(report, reporting)] = Worker(slot, report)
            else:
                process = start_worker(self._settings, self._digest, self._sockets, self._console, reporting)
                self._workers[process.pid] = Worker(slot, report, process)
        except OSError:
            os.close(report)
            raise
        finally:
            os.close(reporting)

    def _fork(self, report: int, reporting: int) -> int:
        # Until a worker has its own handlers, a signal would only be added to its copy of ``_signals``.
        signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)
        try:
            return os.fork() or self._work(report, reporting)
        finally:
            signal.pthread_sigmask(signal.SIG_UNBLOCK, STOP_SIGNALS)

    def _work(self, report: int, reporting: int) -> NoReturn:
        from bleepstore.server.http_server import run_loop, serve

        code = FAILED
        try:
            signal.set_wakeup_fd(-1)
            for number in (*STOP_SIGNALS, signal.SIGCHLD):
                signal.signal(number, signal.SIG_DFL)
            signal.signal(signal.SIGHUP, signal.SIG_IGN)  # it has not read the certificate yet
            signal.pthread_sigmask(signal.SIG_UNBLOCK, STOP_SIGNALS)
            others = [worker.report for worker in self._workers.values() if worker.report >= 0]
            own = (self._parent_write, self._wakeup_read, self._wakeup_write)
            for descriptor in (report, *own, *others):
                os.close(descriptor)
            serving = serve(
                self._settings,
                self._plugins,
                self._sockets,
                lambda: send_report(reporting, b"\n".join((READY, *_modules()))),
                console=self._console,
                parent=self._parent_read,
                companion=Rebalancer(lambda: [pid for pid in self._pids if pid]).run,
            )
            code = run_loop(serving)
        except CommandFailed as error:
            send_report(reporting, str(error).encode())
        except BaseException:
            log.exception("a worker failed")
        finally:
            with contextlib.suppress(Exception):
                sys.stdout.flush()
                sys.stderr.flush()
            os._exit(code)

    def _read_report(self, worker: Worker) -> None:
        """Read the whole report: the worker closes the pipe after it. A forked one also names its modules."""
        pieces = iter(partial(os.read, worker.report, 65536), b"")
        first, *modules = b"".join(pieces).split(b"\n")
        os.close(worker.report)
        worker.report = -1
        if first != READY:
            worker.reason = first.decode(errors="replace") or "a worker exited before it was ready"
            return
        worker.answers = True
        self._backoff.reset()
        if not self._started:
            self._modules = modules

    def _check_start(self) -> None:
        """Record which workers are ready, and whether the server has started."""
        for pid, worker in self._workers.items():
            self._pids[worker.slot] = pid if worker.answers else 0
        if self._started or self._ending:
            return
        failed = next((worker for worker in self._workers.values() if worker.reason), None)
        if failed is not None:
            self._fail(failed.reason)  # the others would fail for the same reason
        elif all(self._pids):
            self._started = True
            self._ready()
            # Import them now, so that workers forked after an upgrade of the package have the same code.
            for name in self._modules:
                with contextlib.suppress(Exception):
                    importlib.import_module(name.decode())

    # --- workers that end -------------------------------------------------------------------------------

    def _reap(self) -> None:
        """Collect the exit statuses of all children.

        Some children are not workers: a program that became this process by ``exec`` leaves its children, and
        process 1 of a container inherits all orphans.
        """
        while True:
            try:
                pid, status = os.waitpid(-1, os.WNOHANG)
            except ChildProcessError:
                return
            if not pid:
                return
            worker = self._workers.pop(pid, None)
            if worker is not None:
                self._worker_exited(pid, worker, os.waitstatus_to_exitcode(status))

    def _worker_exited(self, pid: int, worker: Worker, code: int) -> None:
        self._pids[worker.slot] = 0
        if worker.process is not None:
            worker.process.returncode = code  # otherwise it would wait for a pid that is free again
            drain_worker(worker.process)
        if worker.report >= 0:
            self._read_report(worker)
        if self._ending:
            self._code = max(self._code, code)
        elif worker.answers:
            self._postpone(worker.slot, f"worker {pid} exited with code {code}")
        else:
            self._postpone(worker.slot, worker.reason)

    def _handle(self, number: int) -> None:
        if number == signal.SIGCHLD:
            return  # ``run`` calls _reap
        if not self._ending and (number in STOP_SIGNALS or self._hang_up.ends):
            self._stop_workers()
            return
        self._signal_workers(number)
        if number == signal.SIGHUP:
            self._hang_up.report()

    def _fail(self, reason: str) -> None:
        if not self._ending:
            self._failure = reason
            self._stop_workers()

    def _stop_workers(self) -> None:
        self._ending = True
        self._deadline = time.monotonic() + self._settings.server.shutdown_grace + WORKER_KILL_TIMEOUT
        self._vacant.clear()
        for listening in (*self._sockets, *self._console):
            listening.close()  # while any process has it open, clients can connect and get no answer
        self._signal_workers(signal.SIGTERM)

    def _kill_workers(self) -> None:
        log.error("killing %d workers, which did not exit in time", len(self._workers))
        self._deadline = math.inf
        self._signal_workers(signal.SIGKILL)

    def _signal_workers(self, number: int) -> None:
        for pid in self._workers:  # only _reap removes pids, so the system has not reused them
            os.kill(pid, number)


def _modules() -> list[bytes]:
    """Loaded modules of BleepStore and its plugins."""
    return [name.encode() for name in sys.modules if name.startswith("bleepstore")]
