"""``bleepstore cluster restart-log``: starts the log again from the most advanced database."""

from __future__ import annotations

import asyncio
import time
from argparse import ArgumentParser, Namespace
from collections.abc import Mapping, Sequence
from dataclasses import asdict

from bleepstore.settings import Settings
from bleepstore.terminal import DONE, CommandFailed, Line, add_json_option, counted, print_outcome

from bleepstore_metadata_raft.cli.cluster_client import POLL_INTERVAL, client_of, status_of
from bleepstore_metadata_raft.log.log_contract import Generation
from bleepstore_metadata_raft.network.internal_http.client import Client
from bleepstore_metadata_raft.startup.log_recovery import LogPosition, ask_position
from bleepstore_metadata_raft.status.cluster_status import ClusterStatus, NodeStatus

SERVICE_TIMEOUT = 300.0
"""Seconds for which the command waits until the nodes have copied the database and are in service."""
MAX_COPIES = 3
"""Copies with which a new log begins. The nodes adapt the number later."""


def configure(parser: ArgumentParser) -> None:
    parser.description = (
        "Use this if the nodes have stopped because the Raft log has lost entries. Start all nodes first. "
        "The node with the most up-to-date metadata starts a new log, and the other nodes copy its metadata. "
        "The command changes nothing while a node is in service."
    )
    text = (
        "continue even if only a majority of the nodes responds, or if the Raft log cannot elect a leader; "
        "writes that none of these nodes has applied are lost"
    )
    parser.add_argument("--force", action="store_true", help=text)
    add_json_option(parser)


def run(options: Namespace) -> int:
    """Run ``bleepstore cluster restart-log``. Raises CommandFailed."""
    asyncio.run(_restart(options.settings, force=options.force, as_json=options.json))
    return DONE


async def _restart(settings: Settings, *, force: bool, as_json: bool) -> None:
    line = Line(as_json=as_json)
    with client_of(settings) as (client, known):
        status = await status_of(client, known)
        nodes = _answering(status, force=force)
        positions = {node: await ask_position(client, node.member) for node in nodes}
        source = choose_source(positions, force=force)
        check_servers(positions, source)
        generation = Generation(
            number=1 + max(position.generation for position in positions.values()),
            first=1 + max((status.log or {}).get("last", 0), *(p.applied for p in positions.values())),
            seq=max(position.seq for position in positions.values()),
            copies=min(len(nodes), MAX_COPIES),
        )
        await client.ask(source.member, "POST", "/log", asdict(generation))
        for node, position in positions.items():
            role = "starts the new log" if node is source else f"copies the metadata of {source.id}"
            line.say(f"{node.id}: has {position.seq} changes up to entry {position.applied}, {role}")
        failed = await _wait_for_service(client, nodes)
    print_outcome(
        {"source": source.id, "generation": generation.number, "not_in_service": failed},
        *(f"{node}: is not in service; `bleepstore status` shows how to fix it" for node in failed),
        "the cluster accepts writes again",
        as_json=as_json,
    )


def _answering(status: ClusterStatus, *, force: bool) -> Sequence[NodeStatus]:
    """The nodes that answer. Raises CommandFailed if they are too few."""
    nodes = [node for node in status.nodes if node.version]
    silent = ", ".join(f"{node.id} at {node.address}" for node in status.nodes if not node.version)
    if 2 * len(nodes) <= len(status.nodes):
        raise CommandFailed(
            f"a majority of the nodes must be running, and these are not responding: {silent}; start them, "
            "or use `bleepstore cluster leave` if they are lost"
        )
    if silent and not force:
        raise CommandFailed(
            f"these nodes are not responding and may have the latest writes: {silent}; start them, or use "
            "--force if they are lost"
        )
    return nodes


def choose_source(positions: Mapping[NodeStatus, LogPosition], *, force: bool) -> NodeStatus:
    """The node with the most advanced database. Raises CommandFailed if the log must not be replaced."""
    if serving := [position.id for position in positions.values() if position.in_service]:
        raise CommandFailed(
            f"the log works, and these nodes are in service: {', '.join(serving)}; `bleepstore status` shows "
            "how to fix each problem"
        )
    if not force and not any(position.needs_new_log for position in positions.values()):
        raise CommandFailed(
            "no node has detected missing log entries; if all nodes have been running for several minutes "
            "and the log has no leader, use --force"
        )

    def progress(node: NodeStatus) -> tuple[int, int, bool, int]:
        # Heartbeats also have indexes, so the number of changes comes first.
        position = positions[node]
        return position.generation, position.seq, not position.has_failed, position.applied

    source = max(positions, key=progress)
    if positions[source].has_failed:
        raise CommandFailed(
            f"{source.id}: has the most changes, but has failed or is damaged; see `bleepstore status`"
        )
    return source


def check_servers(positions: Mapping[NodeStatus, LogPosition], source: NodeStatus) -> None:
    """Check that a new log can elect a leader, because the nodes delete the old one. Raises CommandFailed."""
    offered = sum(position.offers_server for position in positions.values())
    needed = positions[source].servers_needed
    if offered >= needed:
        return
    failed = [position.id for position in positions.values() if position.has_failed]
    restart = f" and restart {', '.join(failed)}" if failed else ""
    raise CommandFailed(
        f"a new log needs {counted(needed, 'node')} with a log server, but found {offered}, so nothing was "
        f"changed; start the nodes that store the log{restart}, or if they are lost, stop all nodes and run "
        f"`bleepstore cluster leave` on {source.id}"
    )


async def _wait_for_service(client: Client, nodes: Sequence[NodeStatus]) -> list[str]:
    """Wait until a node is in service, and each of the others is too or has failed. Returns the failed."""
    end = time.monotonic() + SERVICE_TIMEOUT
    while True:
        answers = await asyncio.gather(
            *(ask_position(client, node.member) for node in nodes), return_exceptions=True
        )
        positions = [answer for answer in answers if isinstance(answer, LogPosition)]  # a node may be busy
        waiting = {node.id for node in nodes} - {position.id for position in positions if position.in_service}
        failed = [position.id for position in positions if position.has_failed]
        if len(waiting) < len(nodes) and waiting.issubset(failed):
            return sorted(waiting)
        if time.monotonic() > end:
            raise CommandFailed(
                f"the new log has started, but {', '.join(sorted(waiting))} did not enter service yet; see "
                "`bleepstore status`"
            )
        await asyncio.sleep(POLL_INTERVAL)
