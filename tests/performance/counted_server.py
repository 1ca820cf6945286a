"""``python counted_server.py DESCRIPTOR ARGUMENTS``: runs ``bleepstore`` for ``instructions.py``.

Under valgrind the server is many times slower, and its speed depends on the load of the machine. With a real
clock, that would decide how often it runs its periodic work: checkpoints, the access log and the metrics. So
its clock stands still until it gets a command. Waits of less than ``SHORT`` stay real.

Each command is one byte on the socket ``DESCRIPTOR``, and is answered with one byte:

- ``s`` advances the clock by ``STEP``, and runs the timers that became due.
- ``c`` forks a child that exits at once. valgrind then writes the count so far to the file of that child.

This file imports nothing of the tests, because it runs with the code of any commit.
"""

from __future__ import annotations

import asyncio
import ctypes
import os
import runpy
import sys
import threading
import time
from collections.abc import Callable
from functools import partial
from typing import Any

import uvloop

EPOCH = 1_800_000_000
"""The time at which the clock begins, in seconds."""
STEP = 0.25
"""The server takes a longer step for a pause of its process (``http/connections/pause_detection.py``)."""
SHORT = 0.1
NEVER = 1e6


class Clock:
    """Replaces the clocks of the module ``time``, and the timeouts of ``threading.Event``."""

    def __init__(self) -> None:
        self._set(1000.0)
        self._stepped = threading.Condition()
        self._real_wait = threading.Event.wait

    def install(self) -> None:
        for name in ("monotonic", "perf_counter", "time", "time_ns"):
            setattr(time, name, partial(getattr, self, name))  # it costs about as much as the original
        threading.Event.wait = lambda event, timeout=None: self._wait(event, timeout)

    def step(self) -> None:
        with self._stepped:
            self._set(self.monotonic + STEP)
            self._stepped.notify_all()

    def _set(self, seconds: float) -> None:
        self.monotonic = self.perf_counter = seconds
        self.time = EPOCH + seconds - 1000
        self.time_ns = int(self.time * 1000) * 1_000_000

    def _wait(self, event: threading.Event, timeout: float | None) -> bool:
        if timeout is None or timeout < SHORT:
            return self._real_wait(event, timeout)
        with self._stepped:
            due = self.monotonic + timeout
            self._stepped.wait_for(lambda: event.is_set() or self.monotonic >= due)
        return event.is_set()


class Loop(uvloop.Loop):
    """An event loop whose timers follow the clock, and that obeys the commands."""

    def __init__(self, clock: Clock, commands: int) -> None:
        super().__init__()
        self.time = time.monotonic
        self._clock = clock
        self._commands = commands
        self._timers: list[tuple[float, asyncio.TimerHandle, Callable[[], object]]] = []
        self.add_reader(commands, self._obey)

    def call_later(self, delay: float, callback: Any, *arguments: Any, context: Any = None) -> Any:
        if delay < SHORT:
            return super().call_later(delay, callback, *arguments, context=context)
        handle = super().call_later(NEVER, callback, *arguments, context=context)
        run = partial(self.call_soon, callback, *arguments, context=context)
        self._timers.append((self.time() + delay, handle, run))
        return handle

    def _obey(self) -> None:
        command = os.read(self._commands, 1)
        if not command:
            os._exit(1)  # instructions.py was killed
        self._step() if command == b"s" else _write_count()
        os.write(self._commands, command)

    def _step(self) -> None:
        self._clock.step()
        for due, handle, run in self._timers:
            if due <= self.time() and not handle.cancelled():
                handle.cancel()
                run()
        self._timers = [timer for timer in self._timers if not timer[1].cancelled()]


def _write_count() -> None:
    child = ctypes.PyDLL(None).fork()  # os.fork would run Python's handlers in both processes
    if child == 0:
        os._exit(0)
    os.waitpid(child, 0)


def main() -> None:
    clock = Clock()
    clock.install()
    uvloop.new_event_loop = partial(Loop, clock, int(sys.argv.pop(1)))
    sys.setswitchinterval(NEVER / 1000)  # threads take turns when they wait, and not by the real time
    runpy.run_module("bleepstore", run_name="__main__")


if __name__ == "__main__":
    main()
