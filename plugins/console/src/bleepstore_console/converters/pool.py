"""The processes of one converter. They start on demand, are reused, and end when they are idle."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterable, Hashable
from time import monotonic
from weakref import WeakValueDictionary

from bleepstore.client import ClientError
from bleepstore.interprocess.system import not_on_windows

from bleepstore_console.converters.process import ConverterProcess

log = logging.getLogger("bleepstore.console")

MAX_PROCESSES = 3
MAX_OWN_PROCESSES = 2
"""Maximum processes of one person, so that one is left for others. People who wait take turns."""
IDLE_TIMEOUT = 30.0
"""Seconds after which a process without work ends."""
TIMEOUT = 60.0
"""Seconds for one conversion, including the wait for a process and the reading of the object."""
RETRY_INTERVAL = 10.0
"""Seconds after a failed start during which no process is started."""
LEFT_OUT = not_on_windows("thumbnails or formatted Markdown")
"""The reason if this system has no converters. Their processes need the limits of Unix."""


class ConverterPool:
    """A pool of child processes that convert content.

    Each process runs ``module``. ``purpose`` appears in messages, for example ``make thumbnails``.
    """

    def __init__(self, module: str, purpose: str) -> None:
        self._module = module
        self._purpose = purpose
        self._slots = asyncio.Semaphore(MAX_PROCESSES)
        self._own_slots: WeakValueDictionary[Hashable, asyncio.Semaphore] = WeakValueDictionary()
        self._idle: dict[ConverterProcess, float] = {}
        """The time at which each idle process ends. The most recently used process is the last."""
        self._reaper: asyncio.Task[None] | None = None
        self._start_error = ""
        self._next_start = 0.0

    async def convert(self, person: Hashable, pieces: AsyncIterable[bytes], size: int) -> bytes | None:
        """The result; ``None`` if the content is damaged or exceeds a limit.

        Raises ClientError with status 503 if a later attempt can succeed, and the errors of ``pieces``.
        """
        if LEFT_OUT:
            raise ClientError(501, "NotImplemented", f"{LEFT_OUT}.")
        own_slots = self._own_slots.setdefault(person, asyncio.Semaphore(MAX_OWN_PROCESSES))
        try:
            async with asyncio.timeout(TIMEOUT), own_slots, self._slots:
                return await self._convert(pieces, size)
        except TimeoutError:
            message = f"The server is too busy to {self._purpose}. Try again later."
            raise ClientError(503, "SlowDown", message) from None

    async def _convert(self, pieces: AsyncIterable[bytes], size: int) -> bytes | None:
        process = await self._take()
        try:
            result = await process.convert(pieces, size)
        except BaseException as error:
            await process.stop()
            if isinstance(error, OSError):  # the content has exceeded a limit
                return None
            raise
        self._idle[process] = monotonic() + IDLE_TIMEOUT
        if self._reaper is None or self._reaper.done():
            self._reaper = asyncio.create_task(self._reap(), name="console converters")
        return result

    async def _take(self) -> ConverterProcess:
        while self._idle:
            process, _ = self._idle.popitem()
            if process.is_running:
                return process
            await process.stop()
        if monotonic() >= self._next_start:
            try:
                return await self._start()
            except OSError as error:
                if str(error) != self._start_error:
                    log.warning("the console cannot %s: %s", self._purpose, error)
                self._start_error = str(error)
                self._next_start = monotonic() + RETRY_INTERVAL
        message = f"The server cannot {self._purpose}. Its log has the reason."
        raise ClientError(503, "ServiceUnavailable", message)

    async def _start(self) -> ConverterProcess:
        process = ConverterProcess(self._module)
        try:
            await process.ready()
        except BaseException:
            await process.stop()
            raise
        self._start_error = ""
        return process

    async def _reap(self) -> None:
        """End each idle process at its time, and all of them if the event loop ends."""
        try:
            while self._idle:
                process, end = next(iter(self._idle.items()))
                if end > monotonic():
                    await asyncio.sleep(end - monotonic())
                else:
                    del self._idle[process]
                    await process.stop()
        finally:
            while self._idle:
                await self._idle.popitem()[0].stop()
