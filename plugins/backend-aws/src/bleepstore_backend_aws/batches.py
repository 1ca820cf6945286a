"""Makes the calls for many small files in a few threads, without a switch to the event loop for each file."""

from __future__ import annotations

import asyncio
import time
from collections import deque
from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager

from bleepstore.storage import StorageFault, TokenMismatch
from bleepstore.storage.threads import Calls

TURN_SECONDS = 0.25
"""After this time a thread takes no further file, so that other calls do not time out in the queue."""


class Batch:
    def __init__(
        self,
        names: Iterable[str],
        work: Callable[[str], None],
        faults: Callable[[str], AbstractContextManager[None]],
    ) -> None:
        """Prepare to call ``work`` for each name. ``faults`` translates its errors, as for ``Calls``."""
        self._waiting = deque(names)
        self._work = work
        self._faults = faults

    async def run(self, calls: Calls, what: str, threads: int) -> None:
        """Do the work, and skip each file that raises TokenMismatch.

        After another error or a cancellation, no further work begins. An error is raised when the running
        work has ended.
        """
        workers = [self._take_turns(calls, what) for _ in range(threads)]
        results = await asyncio.gather(*workers, return_exceptions=True)
        for result in results:
            if result is not None:
                raise result

    async def _take_turns(self, calls: Calls, what: str) -> None:
        try:
            while self._waiting:
                fault = await calls.run(what, self._take_files)
                if fault is not None:
                    raise fault
        finally:
            self._waiting.clear()

    def _take_files(self) -> StorageFault | None:
        """Work for one turn. A fault is returned, because ``Calls`` would translate it a second time."""
        end = time.monotonic() + TURN_SECONDS
        while True:
            try:
                name = self._waiting.popleft()
            except IndexError:
                return None
            try:
                with self._faults(name):
                    self._work(name)
            except TokenMismatch:
                pass
            except StorageFault as fault:
                self._waiting.clear()
                return fault
            if time.monotonic() >= end:
                return None
