"""Submits a command again and again until it is applied, but only while its client waits.

The log skips a command that is *outdated*: it has been under way for so long that its client may have given
up and written again through another node. Only the process with the client's connection can tell.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from time import monotonic
from typing import Any

from bleepstore.metadata import MetadataBusy, MetadataOutage
from bleepstore.metadata.commands import Barrier, Command, Reserve
from bleepstore.sqlite.command_queue import CommandOutdated
from bleepstore.sqlite.concurrency.read_horizon import ReadHorizon
from bleepstore.sqlite.engine import COMMAND_TIMEOUT
from bleepstore.waiting_client import CLIENT

from bleepstore_metadata_raft.membership.clock_check import clock

RETRY_DELAY = 0.1
"""Seconds between two attempts while the node catches up."""


class _Abandoned(MetadataBusy):
    """The client has given up, and the command was not applied."""


async def apply_while_awaited(
    command: Command, submit: Callable[[Command, float], Awaitable[Any]], horizon: ReadHorizon
) -> Any:
    """The result of the command. Raises MetadataBusy if its client has left.

    ``horizon`` has the state of the node.
    """
    client = None if _outlives_client(command) else CLIENT.get()

    async def attempt() -> Any:
        # The time comes first, so that a pause after the check makes the command outdated.
        submitted = monotonic()
        if client is not None and await client.has_left(horizon.absent_at):
            raise _Abandoned("the client has given up")
        return await submit(command, submitted)

    deadline = monotonic() + COMMAND_TIMEOUT
    try:
        return await attempt()
    except CommandOutdated as outdated:
        if monotonic() > deadline:
            raise
        cause = str(outdated)

    # The queue times out each attempt on its own, but the caller must not wait longer than for one.
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(deadline - monotonic()):
            while True:
                try:
                    return await attempt()
                except CommandOutdated:
                    continue
                except MetadataBusy as refusal:
                    # After a pause, the node is out of service and refuses commands until it has caught up.
                    if isinstance(refusal, _Abandoned) or clock() < horizon.lease_end:
                        raise
                await asyncio.sleep(RETRY_DELAY)
    raise MetadataOutage(cause)


def _outlives_client(command: Command) -> bool:
    """Whether a command changes nothing, or records the outcome of a gateway's write to its cloud."""
    if isinstance(command, Reserve):
        return False
    return isinstance(command, Barrier) or bool(getattr(command, "reservation", None))
