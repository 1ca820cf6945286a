"""A limit for the bytes per second of all requests of a fault, in each direction."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from weakref import WeakKeyDictionary

from bleepstore.exchange import Exchange, Handler, Reply

from bleepstore_testing.rehearsal.faults.active_faults import ActiveFault, Match
from bleepstore_testing.rehearsal.faults.message_bodies import body_length, connection_body, filtered

STEPS_PER_SECOND = 20


class _Turns(WeakKeyDictionary[ActiveFault, tuple[asyncio.Lock, asyncio.Lock]]):
    """Each fault's locks for uploads and for downloads. ``Services.shared`` holds the instance."""


async def limit_bandwidth(match: Match, handler: Handler, x: Exchange) -> Reply:
    """Slow down the bodies of a request and its reply.

    A request counts only if it or its reply has a body.
    """
    turns: _Turns = x.services.shared.setdefault(_Turns, _Turns())
    uploads, downloads = turns.setdefault(match.active, (asyncio.Lock(), asyncio.Lock()))
    upload = _Transfer(match, uploads)
    body = connection_body(x)
    await upload.pause(body.received)  # the beginning of a form is read before its key is known
    body.slow_down(upload.pause)
    reply = await handler(x)
    if body_length(x, reply) == 0 or not match.take():
        return reply
    return filtered(x, reply, _Transfer(match, downloads).limited)


class _Transfer:
    """One body. It takes turns with the other bodies in its direction, in short steps."""

    def __init__(self, match: Match, turn: asyncio.Lock) -> None:
        assert match.fault.bandwidth is not None
        self._match = match
        self._turn = turn
        self._rate = match.fault.bandwidth
        self._step = max(1, int(self._rate / STEPS_PER_SECOND))
        self._due = 0.0

    def _is_limited(self) -> bool:
        match = self._match
        return match.take() and not (match.active.removed.is_set() or match.x.services.stopping.is_set())

    async def pause(self, size: int) -> None:
        """Wait as long as ``size`` bytes take.

        A timer can fire early, on Windows by 16 ms. The next step then also waits for the remainder.
        """
        while size > 0 and self._is_limited():
            async with self._turn:
                now = asyncio.get_running_loop().time()
                self._due = max(self._due, now) + min(size, self._step) / self._rate
                await self._match.active.sleep(self._match.x, self._due - now)
            size -= self._step

    async def limited(self, pieces: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
        async for piece in pieces:
            yield b""  # sends the headers at once
            start = 0
            while start < len(piece):
                part = piece[start : start + self._step if self._is_limited() else None]
                await self.pause(len(part))
                yield part
                start += len(part)
