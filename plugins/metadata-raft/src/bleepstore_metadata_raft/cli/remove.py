"""``bleepstore cluster remove``: removes a node that will not return."""

from __future__ import annotations

import asyncio
import time
from argparse import ArgumentParser, Namespace
from urllib.parse import urlencode

from bleepstore.settings import Settings
from bleepstore.storage import Unavailable
from bleepstore.terminal import DONE, CommandFailed, add_json_option, counted, print_outcome

from bleepstore_metadata_raft.cli.cluster_client import (
    SERVICE_TIMEOUT,
    client_of,
    find_node,
    nodes_keep_files,
    status_in_service,
    status_of,
    warnings,
)
from bleepstore_metadata_raft.network.internal_http.client import Client
from bleepstore_metadata_raft.status.cluster_status import ClusterStatus

FORCE = "remove the node even if it holds the last copy of some files"


def configure(parser: ArgumentParser) -> None:
    parser.description = (
        "Remove a stopped node whose disk will not return. The other nodes create new copies of its files "
        "and stop tracking deleted files for it. The command fails if a file has no copy on any other "
        "reachable node. To add the node again, run `bleepstore cluster join` on its machine."
    )
    parser.add_argument(
        "node", metavar="NODE", help="node id or address, as shown by `bleepstore cluster status`"
    )
    parser.add_argument("--force", action="store_true", help=FORCE)
    add_json_option(parser)


def run(options: Namespace) -> int:
    """Run ``bleepstore cluster remove``. Raises CommandFailed."""
    removed, warned = asyncio.run(_remove(options.settings, options.node, force=options.force))
    facts = {"removed": removed, "warnings": warned}
    print_outcome(facts, f"{removed}: removed", *warned, as_json=options.json)
    return DONE


async def _remove(settings: Settings, name: str, *, force: bool) -> tuple[str, list[str]]:
    """Remove a member, and return its id and warnings for the operator."""
    removed = await remove(settings, name, force=force)
    with client_of(settings) as (client, known):
        status = await status_of(client, known)
        keeps_files = await nodes_keep_files(client, status, settings)
        return removed, warnings(status, settings, keeps_files=keeps_files)


async def remove(settings: Settings, name: str, *, force: bool) -> str:
    """Remove a member by id or address, and return its id. Raises CommandFailed."""
    with client_of(settings) as (client, known):
        status = await status_in_service(client, known)
        member = find_node(status, name)
        if member.version:
            raise CommandFailed(f"{member.id}: is running at {member.address}; stop it first")
        end = time.monotonic() + SERVICE_TIMEOUT
        may_remove = force
        while True:
            try:
                if not may_remove:
                    await _check_last_copies(client, status, member.id)
                    end = time.monotonic() + SERVICE_TIMEOUT
                    may_remove = True
                await client.ask(status.serving[0], "DELETE", f"/members/{member.id}")
                return member.id
            except Unavailable:  # an election has begun, or that node has also stopped
                if time.monotonic() > end:
                    raise
            status = await status_in_service(client, known)


async def _check_last_copies(client: Client, status: ClusterStatus, id: str) -> None:
    """Check that each file has a copy on another node. Raises CommandFailed and StorageFault."""
    answer = await client.ask(status.serving[0], "GET", f"/last-copies?{urlencode({'member': id})}")
    if answer["files"]:
        silent = f" that responded ({', '.join(answer['silent'])} did not)" if answer["silent"] else ""
        raise CommandFailed(
            f"{id}: may have the last copy of {counted(answer['files'], 'file')}, which "
            f"{'is' if answer['files'] == 1 else 'are'} on no other node{silent}; start it and run "
            f"`bleepstore cluster drain {id}`, or abandon these files with --force"
        )
