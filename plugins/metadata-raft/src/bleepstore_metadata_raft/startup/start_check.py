"""Asks the running nodes whether this node may start, before it writes anything to the log."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping

from bleepstore.metadata import MetadataFailed
from bleepstore.storage import StorageFault

from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.membership.node_identity import Identity
from bleepstore_metadata_raft.membership.old_nodes import is_too_old, old_nodes_message
from bleepstore_metadata_raft.network.internal_http.client import Client
from bleepstore_metadata_raft.network.internal_http.faults import Mismatch, OtherMode, OtherSecret
from bleepstore_metadata_raft.status.cluster_status import Answer, ask_status

OTHER_SECRET = (
    "cluster.secret: differs from that of the nodes at {addresses}; set the same secret on all nodes, and "  # noqa: S105 - a sentence
    "cluster.tls on all or on none"
)
OTHER_MODE = (
    "cluster.encrypt: differs from that of the nodes at {addresses}; to encrypt a cluster, stop all nodes, "
    "and start them with cluster.encrypt: true and a new secret"
)
COPIED = (
    "another server is running at {address} with a copy of this node's disk; only one of them can be the "
    "member, so stop the one with the older data, and move its data directory elsewhere"
)
INTERVAL = 2.0
"""Seconds between two checks while a node waits for the log."""

log = logging.getLogger("bleepstore.cluster")


class StartCheck:
    """The check of one node."""

    def __init__(
        self,
        client: Client,
        identity: Identity,
        others: Callable[[], Awaitable[Iterable[str]]],
        log_mismatch: Callable[[str], Awaitable[Mismatch | None]],
        has_old_log_server: Callable[[str], Awaitable[bool]],
        *,
        stored_members: Collection[str] = (),
    ) -> None:
        """Prepare the check of a starting node.

        ``others``: addresses of the other nodes that are known. ``log_mismatch``: how the NATS server of a
        node differs in secret or encryption; that server answers before the node does.
        ``has_old_log_server``: whether a release before 0.8 has started that server. ``stored_members``: the
        addresses of the other members in this node's database.
        """
        self._client = client
        self._identity = identity
        self._others = others
        self._log_mismatch = log_mismatch
        self._stored_members = set(stored_members)
        self._has_old_log_server = has_old_log_server
        self._reported: set[str] = set()
        self.is_member = False
        """Whether another node has answered, and has named this one as a member."""

    async def check(self, *, asks_itself: bool, is_starting: bool = True) -> None:
        """Ask all known nodes, and those that they name. Raises MetadataFailed if this node may not start.

        ``asks_itself``: also ask at this node's own address. This node does not answer there yet, so an
        answer comes from another server. ``is_starting``: a node that already serves continues next to a
        node that is too old.
        """
        me = self._client.membership.me.address
        known = {me, *await self._others()}
        others = known - {me}
        mismatches: dict[str, Mismatch] = {}
        silent = set[str]()
        too_old = set[str]()
        asked = set[str]() if asks_itself else {me}
        while addresses := sorted(known - asked):
            asked.update(addresses)
            for address, answer in zip(
                addresses, await asyncio.gather(*map(self._ask, addresses)), strict=True
            ):
                if isinstance(answer, Mismatch):
                    mismatches[address] = answer
                elif answer is None:
                    silent.add(address)
                else:
                    if is_too_old(answer):
                        too_old.add(address)
                    has_own_disk = (answer["id"], answer.get("disk")) == (
                        self._identity.id,
                        self._identity.disk,
                    )
                    # A peer's entry may lead back to this node, which answers there once it has started.
                    if has_own_disk and (asks_itself or answer["address"] != me):
                        raise MetadataFailed(COPIED.format(address=address))
                    self.is_member |= any(
                        member.get("id") == self._identity.id for member in answer["members"]
                    )
                    known.update(member["address"] for member in answer["members"])
        if is_starting:
            too_old |= await self._with_old_log_server(silent - {me})
            if too_old:
                raise MetadataFailed(old_nodes_message(too_old))
        self._check_mismatches(mismatches, others)

    def _check_mismatches(self, mismatches: Mapping[str, Mismatch], others: set[str]) -> None:
        """If only a few nodes differ, their settings are wrong and not those of this node."""
        # The peers may include addresses without a node, so the members are also counted alone.
        members = {member.address for member in self._client.membership.others} & others
        refused = {address for address, mismatch in mismatches.items() if isinstance(mismatch, OtherSecret)}
        if _is_majority(refused, others) or _is_majority(refused, members):
            raise MetadataFailed(OTHER_SECRET.format(addresses=", ".join(sorted(refused))))

        # Empty peers may have founded an encrypted store while all members were down, so they do not count.
        # A new node knows no members. It waits, so that ``cluster status`` can ask it why.
        differing = {address for address, mismatch in mismatches.items() if isinstance(mismatch, OtherMode)}
        if _is_majority(differing, self._stored_members):
            raise MetadataFailed(OTHER_MODE.format(addresses=", ".join(sorted(differing))))

        for address in sorted(mismatches.keys() - self._reported):
            if address in refused:
                log.error("the node at %s has a different cluster.secret and cannot join", address)
            elif address not in differing:
                log.error("%s", mismatches[address])
            elif self._stored_members:
                log.error(OTHER_MODE.format(addresses=address))
        self._reported |= mismatches.keys()

    async def _with_old_log_server(self, addresses: Collection[str]) -> set[str]:
        """A node that hangs or is still starting does not answer, but its NATS server does."""
        results = await asyncio.gather(*map(self._has_old_log_server, addresses))
        return {address for address, is_old in zip(addresses, results, strict=True) if is_old}

    async def _ask(self, address: str) -> Answer | Mismatch | None:
        """The status of a node, or ``None`` if it does not answer."""
        try:
            return await ask_status(self._client, Member("", address))
        except Mismatch as fault:
            return fault
        except StorageFault:
            is_other = address != self._client.membership.me.address
            return await self._log_mismatch(address) if is_other else None


def _is_majority(addresses: set[str], group: set[str]) -> bool:
    return 2 * len(addresses & group) > len(group)
