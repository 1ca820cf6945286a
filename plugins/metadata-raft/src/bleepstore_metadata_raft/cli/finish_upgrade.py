"""``bleepstore cluster finish-upgrade``: raises the feature level to that of a new cluster."""

from __future__ import annotations

import asyncio
from argparse import ArgumentParser, Namespace

from bleepstore.settings import Settings
from bleepstore.terminal import DONE, CommandFailed, add_json_option, print_outcome

from bleepstore_metadata_raft.cli.cluster_client import client_of, status_in_service
from bleepstore_metadata_raft.membership.roster import BASIS_LEVEL


def configure(parser: ArgumentParser) -> None:
    parser.description = (
        "Run this once all nodes have the new release, if the status reports upgrade-not-finished. From then "
        "on, a write that its client has given up cannot replace a newer one after a node has stalled. "
        "Writes continue. Afterwards you cannot downgrade the cluster."
    )
    add_json_option(parser)


def run(options: Namespace) -> int:
    """Run ``bleepstore cluster finish-upgrade``. Raises CommandFailed."""
    level = asyncio.run(_finish(options.settings))
    print_outcome(
        {"feature_level": level},
        f"the upgrade is finished: the cluster has feature level {level}",
        as_json=options.json,
    )
    return DONE


async def _finish(settings: Settings) -> int:
    """Raise the level, and return it. Raises CommandFailed."""
    with client_of(settings) as (client, known):
        status = await status_in_service(client, known)
        if absent := [node.id for node in status.nodes if not node.version]:
            raise CommandFailed(
                f"all members must agree, but there is no answer from {', '.join(absent)}; start these "
                "nodes, or remove those that will not return"
            )
        if older := [node.id for node in status.nodes if node.known_level < BASIS_LEVEL]:
            raise CommandFailed(
                f"these nodes still run an older release: {', '.join(older)}; upgrade them first"
            )
        return int(await client.ask(status.serving[0], "POST", "/level"))
