"""``bleepstore cluster rescue-log``: lets the log admit new nodes after half of the nodes were lost."""

from __future__ import annotations

import asyncio
import contextlib
import time
from argparse import ArgumentParser, Namespace

from bleepstore.settings import Settings
from bleepstore.storage import Unavailable
from bleepstore.terminal import (
    DONE,
    CommandFailed,
    Line,
    add_json_option,
    counted,
    format_duration,
    print_outcome,
)

from bleepstore_metadata_raft.cli.cluster_client import SERVICE_TIMEOUT, client_of, status_in_service
from bleepstore_metadata_raft.log.nats.nats_quorum import Quorum
from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.network.internal_http.client import Client
from bleepstore_metadata_raft.problems.log_rescue import first_step

REMOVAL_TIMEOUT = 240.0
"""Seconds for which the command waits. NATS restores the quorum after five minutes."""
POLL_INTERVAL = 1.0


def configure(parser: ArgumentParser) -> None:
    parser.description = (
        "Use this if the status reports log-quorum-lost. It drops replaced and removed nodes from the Raft "
        "log, so that new copies of the log can be created. Writes continue. Never start a node from one of "
        "their old disks again. In any other state, the command changes nothing."
    )
    add_json_option(parser)


def run(options: Namespace) -> int:
    """Run ``bleepstore cluster rescue-log``. Raises CommandFailed."""
    removed = asyncio.run(_rescue(options.settings, Line(as_json=options.json)))
    print_outcome(
        {"removed_servers": removed},
        f"the log has removed {counted(removed, 'server')} of former nodes and now admits the new nodes",
        options.complete("wait until `bleepstore cluster status` exits with 0 before you stop a node"),
        as_json=options.json,
    )
    return DONE


async def _rescue(settings: Settings, line: Line) -> int:
    """Rescue the log. Returns the number of servers that were removed. Raises CommandFailed."""
    with client_of(settings) as (client, known):
        status = await status_in_service(client, known)
        node = status.serving[0]
        quorum = await _settled_quorum(client, node)
        if not quorum.is_lost:
            raise CommandFailed(
                "the Raft log has not lost its quorum because of former nodes, so nothing was changed; "
                "`bleepstore status` shows how to fix each problem"
            )
        if step := first_step(quorum, len(status.nodes)):
            raise CommandFailed(f"nothing was changed; first {step}")
        await client.ask(node, "POST", "/quorum")
        line.say(f"{len(quorum.voters)} of the {quorum.size} log servers are electing a leader")
        await _wait_for_removal(client, node)
    return quorum.former


async def _settled_quorum(client: Client, node: Member) -> Quorum:
    """Wait briefly for silent log servers, because that of a new node restarts after the node has joined."""
    end = time.monotonic() + SERVICE_TIMEOUT
    while time.monotonic() < end:
        with contextlib.suppress(Unavailable):
            quorum = await _quorum(client, node)
            if not (quorum.is_lost and quorum.silent):
                return quorum
        await asyncio.sleep(POLL_INTERVAL)
    return await _quorum(client, node)


async def _quorum(client: Client, node: Member) -> Quorum:
    return Quorum(**await client.ask(node, "GET", "/quorum"))


async def _wait_for_removal(client: Client, node: Member) -> None:
    """Wait until the node that runs the tasks of the store has removed the servers of former members."""
    end = time.monotonic() + REMOVAL_TIMEOUT
    while time.monotonic() < end:
        await asyncio.sleep(POLL_INTERVAL)
        with contextlib.suppress(Unavailable):
            quorum = await _quorum(client, node)
            if quorum.has_leader and not quorum.former:
                return
    raise CommandFailed(
        f"the servers of former nodes have not been removed after {format_duration(REMOVAL_TIMEOUT)}; check "
        "that all nodes are running, and see `bleepstore status`"
    )
