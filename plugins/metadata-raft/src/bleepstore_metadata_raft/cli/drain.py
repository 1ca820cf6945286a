"""``bleepstore cluster drain``: moves the files of a running node to the other nodes."""

from __future__ import annotations

import asyncio
import time
from argparse import ArgumentParser, Namespace
from collections.abc import AsyncGenerator, Mapping
from contextlib import aclosing
from typing import Any

from bleepstore.settings import Settings
from bleepstore.storage import Unavailable
from bleepstore.terminal import (
    DONE,
    CommandFailed,
    Line,
    add_json_option,
    counted,
    print_outcome,
)

from bleepstore_metadata_raft.cli.cluster_client import POLL_INTERVAL, client_of, find_node, status_in_service
from bleepstore_metadata_raft.network.internal_http.client import Client
from bleepstore_metadata_raft.status.cluster_status import ClusterStatus, NodeStatus

SILENCE = 60.0
"""Seconds for which the node may be away, for example for a restart, before the command ends."""
STATES = {
    "keeping": "stores files again",
    "draining": "is being drained; `bleepstore cluster status` shows the progress",
    "drained": "drained; stop it, then run `bleepstore cluster remove {node}`",
}
TOO_FEW = (
    "{node}: cannot be drained, because fewer nodes than storage.replicas would remain; add a node first"
)


def configure(parser: ArgumentParser) -> None:
    parser.description = (
        "Move a running node's files to the other nodes and wait until the move is complete. The node keeps "
        "serving clients but stores no new files. The drain continues even if you interrupt this command or "
        "restart the node. When it finishes, stop the node and run `bleepstore cluster remove`."
    )
    parser.add_argument(
        "node", metavar="NODE", help="node id or address, as shown by `bleepstore cluster status`"
    )
    parser.add_argument("--no-wait", action="store_true", help="return as soon as the drain has started")
    parser.add_argument(
        "--undo", action="store_true", help="cancel the drain and move the files back to the node"
    )
    add_json_option(parser)


def run(options: Namespace) -> int:
    """Run ``bleepstore cluster drain``. Raises CommandFailed."""
    node, state = asyncio.run(_run(options.settings, options))
    text = f"{node}: {options.complete(STATES[state].format(node=node))}"
    print_outcome({"node": node, "state": state}, text, as_json=options.json)
    return DONE


async def _run(settings: Settings, options: Namespace) -> tuple[str, str]:
    """Begin or undo the drain. Returns the id of the node, and one of STATES."""
    with client_of(settings) as (client, known):
        status = await status_in_service(client, known)
        node = find_node(status, options.node)
        if not node.version:
            raise CommandFailed(f"{node.id}: is not responding; start it, or run `bleepstore cluster remove`")
        await client.ask(node.member, "GET", "/drain")  # it fails if all nodes use the same storage
        if options.undo:
            await client.ask(node.member, "DELETE", "/drain")
            async with aclosing(_states(client, node, is_requested=False)) as states:
                await anext(states)
            return node.id, "keeping"
        await _check_others(client, status, node, settings.storage.replicas)
        await client.ask(node.member, "PUT", "/drain")
        return node.id, await _wait(client, node, until_empty=not options.no_wait)


async def _check_others(client: Client, status: ClusterStatus, node: NodeStatus, replicas: int) -> None:
    """Check that the other nodes can take the files. Raises CommandFailed."""
    others = [other for other in status.nodes if other is not node and not other.draining]
    if len(others) < replicas:
        raise CommandFailed(TOO_FEW.format(node=node.id))
    for other in others:
        if not other.version:
            raise CommandFailed(
                f"{other.id}: is not responding and cannot receive files; start or remove it first"
            )


async def _wait(client: Client, node: NodeStatus, *, until_empty: bool) -> str:
    line = Line()
    try:
        async with aclosing(_states(client, node, is_requested=True)) as states:
            while (state := await anext(states))["is_possible"]:
                if state["files"] == 0:
                    return "drained"
                if not until_empty:
                    return "draining"
                if state["files"] is not None:
                    line.show(f"{node.id}: {counted(state['files'], 'file')} left. {state['progress']}")
    finally:
        line.show("")
    raise CommandFailed(TOO_FEW.format(node=node.id))


async def _states(
    client: Client, node: NodeStatus, *, is_requested: bool
) -> AsyncGenerator[Mapping[str, Any], None]:
    """Yield the answers of the node after the log has the request. Raises CommandFailed."""
    end = time.monotonic() + SILENCE
    while time.monotonic() < end:
        try:
            state = await client.ask(node.member, "GET", "/drain?wait=1")
        except Unavailable:
            state = None
        if state is not None and state["is_requested"] != is_requested:
            raise CommandFailed(f"{node.id}: another `bleepstore cluster drain` has reversed this one")
        if state is not None and state["is_draining"] == is_requested:
            yield state
            end = time.monotonic() + SILENCE
        await asyncio.sleep(POLL_INTERVAL)
    raise CommandFailed(
        f"{node.id}: is not responding or cannot write to the Raft log; it will resume when it recovers, see "
        "`bleepstore cluster status`"
    )
