"""``bleepstore cluster join``: prepares a machine to join a running cluster."""

from __future__ import annotations

import asyncio
from argparse import ArgumentParser, Namespace
from collections.abc import Sequence
from pathlib import Path

from bleepstore.settings import Settings
from bleepstore.storage.disk_files import make_folder
from bleepstore.terminal import DONE, CommandFailed, Line, add_json_option, print_outcome

from bleepstore_metadata_raft.cli.cluster_client import client_of, status_in_service
from bleepstore_metadata_raft.cli.leave import stopped_node
from bleepstore_metadata_raft.cli.remove import FORCE, remove
from bleepstore_metadata_raft.membership.node_identity import identity, identity_path, renew
from bleepstore_metadata_raft.status.cluster_status import NodeStatus


def configure(parser: ArgumentParser) -> None:
    parser.description = (
        "Run this on the new machine, with its configuration. It checks that the cluster is reachable and "
        "accepts the node, and creates the node's id. Then run `bleepstore serve` with the same arguments to "
        "join. A removed node can rejoin in the same way and keeps its data."
    )
    text = "also remove the node OLD, which must be stopped and must not return"
    parser.add_argument("--replace", metavar="OLD", help=text)
    parser.add_argument("--force", action="store_true", help=f"with --replace: {FORCE}")
    add_json_option(parser)


def run(options: Namespace) -> int:
    """Run ``bleepstore cluster join``. Raises CommandFailed."""
    settings: Settings = options.settings
    asyncio.run(_check(settings, options.replace))
    path = settings.sections["metadata.raft"].path
    removed = None
    if options.replace is not None:
        removed = asyncio.run(remove(settings, options.replace, force=options.force))
        Line(as_json=options.json).say(f"{removed}: removed")
    if path.exists():
        with stopped_node(path):
            created = renew(identity_path(path))
    else:
        make_folder(path.parent)
        created = identity(identity_path(path), settings.sections["cluster"].node_id)
    text = options.complete(f"{created.id}: can join; start it with `bleepstore serve`")
    print_outcome({"node": created.id, "removed": removed}, text, as_json=options.json)
    return DONE


async def _check(settings: Settings, replaced: str | None) -> None:
    """Check that the node can join. Raises CommandFailed."""
    cluster = settings.sections["cluster"]
    path = settings.sections["metadata.raft"].path
    with client_of(settings) as (client, known):
        nodes = (await status_in_service(client, known)).nodes
    if path.exists():
        _check_removed(path, nodes)
    for node in nodes:
        if node.address == cluster.bind_addr and node.version:
            raise CommandFailed(f"cluster.bind_addr: node {node.id} is already running at this address")
        if node.id == cluster.node_id and replaced not in (node.id, node.address):
            raise CommandFailed(
                f"cluster.node_id: {node.id} is already a member; if it will not return, use --replace "
                f"{node.id}"
            )


def _check_removed(database: Path, nodes: Sequence[NodeStatus]) -> None:
    """Check that the store belongs to a node that was removed. Raises CommandFailed."""
    kept = identity_path(database)
    if not kept.exists() or identity(kept, "").id in {node.id for node in nodes}:
        raise CommandFailed(
            f"{database}: a store already exists, and this may be its only copy; give the new node another, "
            "empty directory"
        )
