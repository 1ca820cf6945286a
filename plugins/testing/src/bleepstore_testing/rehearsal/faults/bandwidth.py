"""A limit for the bytes per second of all requests of a fault, in each direction."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from weakref import WeakKeyDictionary

from bleepstore.exchange import Exchange, Handler, Reply

from bleepstore_testing.rehearsal.faults.active_faults import ActiveFault, Match
from bleepstore_testing.rehearsal.faults.message_bodies import body_length, connection_body, filtered

STEPS_PER_SECOND = 20


class _Turn(asyncio.Lock):
    """The lock that the bodies in one direction share."""

    due = 0.0
    """The time of the loop at which all steps so far have taken their time."""


class _Turns(WeakKeyDictionary[ActiveFault, tuple[_Turn, _Turn]]):
    """Each fault's locks for uploads and for downloads. ``Services.shared`` holds the instance."""


async def limit_bandwidth(match: Match, handler: Handler, x: Exchange) -> Reply:
    """Slow down the bodies of a request and its reply.

    A request counts only if it or its reply has a body.
    """
    turns: _Turns = x.services.shared.setdefault(_Turns, _Turns())
    uploads, downloads = turns.setdefault(match.active, (_Turn(), _Turn()))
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

    def __init__(self, match: Match, turn: _Turn) -> None:
        assert match.fault.bandwidth is not None
        self._match = match
        self._turn = turn
        self._rate = match.fault.bandwidth
        self._step = max(1, int(self._rate / STEPS_PER_SECOND))

    def _is_limited(self) -> bool:
        match = self._match
        return match.take() and not (match.active.removed.is_set() or match.x.services.stopping.is_set())

    async def pause(self, size: int) -> None:
        """Wait as long as ``size`` bytes take.

        A timer can fire early, on Windows by 16 ms. The next step of any body then also waits for the rest.
        """
        while size > 0 and self._is_limited():
            async with self._turn:
                now = asyncio.get_running_loop().time()
                self._turn.due = max(self._turn.due, now) + min(size, self._step) / self._rate
                await self._match.active.sleep(self._match.x, self._turn.due - now)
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
