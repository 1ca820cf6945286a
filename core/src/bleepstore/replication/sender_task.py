"""The background task that runs a sender for each target of each bucket."""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING

from bleepstore.exchange import Services
from bleepstore.metadata.replication import WORKING, ReplicationReads, TargetState
from bleepstore.shares import ACCOUNT
from bleepstore.turns import in_turns

if TYPE_CHECKING:
    from bleepstore.replication.sender import Sender, Share

POLL_INTERVAL = 0.2
"""Seconds between two checks for queued versions. Other processes and nodes queue them, too."""
IDLE_INTERVAL = 1.0
"""The same while no bucket has a rule."""
RESTART_PAUSE = 15.0
"""Seconds after which a sender that has raised an error is started again."""

log = logging.getLogger("bleepstore.replication")


async def run_senders(services: Services) -> None:
    """Start, wake and stop senders until cancelled. Raises the errors of the engine."""
    reads = services.metadata.replication
    running: dict[tuple[int, str], tuple[Sender, asyncio.Task[None]]] = {}
    shares: dict[str, Share] = {}
    try:
        while reads is not None:
            targets = {(state.bucket, state.target): state for state in await reads.targets()}
            for place, (_, task) in list(running.items()):
                if task.done() or place not in targets:
                    await _stop([running.pop(place)[1]])
            async for place, state in in_turns(targets.items()):
                if place not in running:
                    running[place] = await _start(services, reads, state, shares)
                running[place][0].wake(state)
            working = sum(state.state == WORKING for state in targets.values())
            services.report(
                "replication", f"{working} of {len(targets)} targets work" if targets else "no rules"
            )
            await asyncio.sleep(POLL_INTERVAL if targets else IDLE_INTERVAL)
    finally:
        await _stop([task for _, task in running.values()])


async def _start(
    services: Services, reads: ReplicationReads, target: TargetState, shares: dict[str, Share]
) -> tuple[Sender, asyncio.Task[None]]:
    from bleepstore.replication.sender import Sender, Share  # most servers never need a client

    bucket = await services.metadata.bucket(target.bucket_name)
    owner = "" if bucket is None else bucket.owner
    sender = Sender(services, reads, target, shares.setdefault(owner, Share(services)))
    name = f"replication {(target.bucket, target.target)}"
    return sender, asyncio.create_task(_run(sender, target, owner), name=name)


async def _run(sender: Sender, target: TargetState, owner: str) -> None:
    """An error of one sender does not stop the others."""
    ACCOUNT.set(owner)
    try:
        await sender.run()
    except Exception:
        text = "replication of bucket %s to %s failed and starts again in %g s"
        log.exception(text, target.bucket_name, target.target, RESTART_PAUSE)
        await asyncio.sleep(RESTART_PAUSE)


async def _stop(tasks: list[asyncio.Task[None]]) -> None:
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)
