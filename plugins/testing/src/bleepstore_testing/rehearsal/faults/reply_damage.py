"""The body of a reply ends early, stalls or has a wrong byte. The headers stay as they are."""

from __future__ import annotations

import logging
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from functools import partial

from bleepstore.exchange import Exchange, Reply
from bleepstore.http.connections.cycle import ClientGone, ReplyCut

from bleepstore_testing.rehearsal.faults.active_faults import Match
from bleepstore_testing.rehearsal.faults.message_bodies import body_length, filtered

Damage = Callable[[int], Awaitable[int]]
"""A function that maps the byte at an offset to the byte to send. It runs after earlier bytes were sent."""

log = logging.getLogger("bleepstore.rehearsal")


async def damage_reply(matches: Iterable[Match], x: Exchange, reply: Reply) -> Reply:
    """Apply the faults that damage a reply.

    Only one fault truncates a reply, and only one corrupts it. The others wait for the next request.
    """
    taken: dict[str, int] = {}
    for match in matches:
        reply = _damage(match, x, reply, taken)
    return reply


def _damage(match: Match, x: Exchange, reply: Reply, taken: dict[str, int]) -> Reply:
    """Apply one fault to a reply.

    A reply that ends before all offsets of the fault is not changed and not counted.

    ``taken``: the offsets of the effects that the reply has already. This fault adds its own.
    """
    fault = match.fault
    length = taken.get("truncate", body_length(x, reply))
    damages: tuple[tuple[str, int | None, Damage], ...] = (
        ("corrupt", fault.corrupt, _flip_bit),
        ("stall", fault.stall, partial(_stall, match)),
        ("truncate", fault.truncate, _end_early),
    )
    beyond = []
    for name, offset, damage in damages:
        if offset is None or (name in taken and name != "stall"):
            continue
        if length is not None and offset >= length:
            beyond.append(f"{name}={offset}")
        elif length is None or match.take():
            reply = filtered(x, reply, partial(_damaged, match, offset, damage))
            if match.is_hit:
                taken[name] = offset
    if beyond and match.is_hit:
        text = "fault %s: %s has no effect on the reply to request %s, which has %d bytes"
        log.warning(text, match.active.id, ", ".join(beyond), x.request_id, length)
    return reply


async def _damaged(
    match: Match, offset: int, damage: Damage, pieces: AsyncIterator[bytes]
) -> AsyncIterator[bytes]:
    async for piece in pieces:
        if 0 <= offset < len(piece) and match.take():
            yield piece[:offset]
            yield bytes((await damage(piece[offset]),)) + piece[offset + 1 :]
        else:
            yield piece
        offset -= len(piece)


async def _flip_bit(byte: int) -> int:
    return byte ^ 1


async def _end_early(_: int) -> int:
    raise ReplyCut


async def _stall(match: Match, byte: int) -> int:
    await match.active.wait_for_release(match.x)
    if match.x.services.stopping.is_set():
        raise ClientGone  # a client that does not read the rest would delay the stop
    return byte
