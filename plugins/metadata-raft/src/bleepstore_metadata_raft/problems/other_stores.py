"""Reports peers that belong to another store."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from bleepstore.exchange import Services
from bleepstore.problems import Problem

from bleepstore_metadata_raft.engine import RaftEngine
from bleepstore_metadata_raft.status.cluster_status import ask_statuses, is_same_store, store_status

SEPARATE_STORES = "separate-stores"


def separate_stores(addresses: Sequence[str]) -> Problem:
    """The problem of a node whose peers at these addresses have other stores."""
    return Problem(
        kind=SEPARATE_STORES,
        severity="critical",
        text=f"These peers belong to a different store from this node: {', '.join(addresses)}. Clients see "
        "different data on them, and they have no copy of this node's data.",
        remedy="Send all clients to one store, and import the other stores' objects into it. Then let the "
        'other nodes join it. The manual lists the steps under "Cluster", "Separate stores".',
    )


async def other_store_problems(services: Services) -> Iterable[Problem]:
    """A problem if a peer answers as a member of another store."""
    engine = services.metadata
    if not isinstance(engine, RaftEngine) or (writer := engine.log_writer) is None:
        return ()
    # Members that are out of service may hang, and would delay each round of checks.
    membership = engine.membership
    absent = {member.address for member in membership.members if not membership.in_service(member.id)}
    answers = await ask_statuses(engine.client, await engine.other_addresses() - absent)
    own = store_status(writer, membership)
    addresses = [address for address, answer in answers.items() if not is_same_store(own, answer)]
    return (separate_stores(addresses),) if addresses else ()
