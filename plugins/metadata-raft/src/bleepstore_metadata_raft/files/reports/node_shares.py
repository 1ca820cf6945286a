"""Adds each node's share of the files to its status, and suggests weights that fit the disks."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import lru_cache

from bleepstore.interprocess import system
from bleepstore.problems import NodeStatus

from bleepstore_metadata_raft.files.placement import Placement
from bleepstore_metadata_raft.files.reports.silent_nodes import with_file_problems
from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.membership.node_site import DEFAULT_SITE, Site, Sites
from bleepstore_metadata_raft.network.internal_http.client import Client
from bleepstore_metadata_raft.network.ip_addresses import is_local
from bleepstore_metadata_raft.network.node_discovery import split_address
from bleepstore_metadata_raft.network.node_hosts import normal_host, resolve
from bleepstore_metadata_raft.settings import MAX_WEIGHT
from bleepstore_metadata_raft.status.other_nodes import ANSWER_TIMEOUT, OtherMembers, ask_problems

GAIN = 1.25
"""Weights are suggested if the disks differ by this factor, and the cluster could store as much more."""
TOLERANCE = 0.06
"""A suggested weight may differ by this part from the exact one, so that the numbers are small."""


@dataclass(frozen=True, slots=True)
class NodeShares:
    """The shares of one list of members."""

    members: Sequence[Member]
    sites: Sites
    draining: Collection[str]
    replicas: int
    """0 if all nodes use the same storage, and so have no shares."""
    healed: Mapping[str, Collection[str]] = field(default_factory=dict)
    """See :attr:`Roster.healed`."""

    def add_to(self, nodes: Sequence[NodeStatus]) -> list[NodeStatus]:
        """The statuses with weight, zone, share and suggested weight."""
        shares = self._shares(self.sites)
        whole = [node for node in nodes if not any(disk.fault for disk in node.disks)]
        suggested = self._suggest({node.node: node.storage_bytes or 0 for node in whole}) if shares else {}
        return [
            replace(
                node,
                weight=self._site(node.node).weight,
                zone=self._site(node.node).zone,
                share=shares.get(node.node),
                suggested_weight=suggested.get(node.node),
            )
            for node in nodes
        ]

    def with_problems(self, nodes: Sequence[NodeStatus]) -> Sequence[NodeStatus]:
        """The statuses with the state of the files of nodes that do not answer: see ``silent_nodes``."""
        if not self.replicas or all(node.answers for node in nodes):
            return nodes
        return with_file_problems(nodes, self._placement(self.sites), self.draining, self.healed)

    def _site(self, member: str) -> Site:
        return self.sites.get(member, DEFAULT_SITE)

    def _shares(self, sites: Sites) -> Mapping[str, float]:
        if not self.replicas:
            return {}
        placement = self._placement(sites)
        return {member.id: placement.share(member.id) for member in self.members}

    def _placement(self, sites: Sites) -> Placement:
        members = tuple((member.id, sites.get(member.id, DEFAULT_SITE)) for member in self.members)
        return _placement(members, self.replicas, frozenset(self.draining))

    def _suggest(self, disks: Mapping[str, int]) -> Mapping[str, int]:
        sizes = {node.id: disks.get(node.id, 0) for node in self.members if node.id not in self.draining}
        # Nodes on one machine may share a disk. Its size then says nothing about their space.
        hosts = {split_address(member.address)[0] for member in self.members}
        if not sizes or not all(sizes.values()) or len(hosts) < len(self.members):
            return {}
        if max(sizes.values()) < GAIN * min(sizes.values()):
            return {}
        weights = _small_weights(sizes)
        sites = {id: Site(weight, self._site(id).zone) for id, weight in weights.items()}
        before = _capacity(sizes, self._shares(self.sites))
        after = _capacity(sizes, self._shares(sites))
        return weights if after >= GAIN * before else {}


class MembersWithShares(OtherMembers):
    """The other nodes for ``bleepstore status``."""

    def __init__(self, client: Client, replicas: int) -> None:
        """Reach the nodes through ``client``. For ``replicas``, see :class:`NodeShares`."""
        super().__init__(client)
        self._replicas = replicas
        self._machines: dict[Member, str] = {}
        """The last known machine of each member."""

    async def statuses(self) -> Sequence[NodeStatus]:
        """The statuses, each with a machine."""
        return await asyncio.gather(*map(self._status, self._client.membership.others))

    async def _status(self, member: Member) -> NodeStatus:
        status, machine = await asyncio.gather(ask_problems(self._client, member), self._machine(member))
        self._machines[member] = status.machine or machine
        return replace(status, machine=self._machines[member])

    async def _machine(self, member: Member) -> str:
        """The machine of a member that does not answer."""
        if member in self._machines:
            return self._machines[member]
        host = normal_host(member.address.rpartition(":")[0])
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(ANSWER_TIMEOUT):
                if any(map(is_local, await asyncio.to_thread(resolve, host))):
                    return system.this_machine()
        return host

    def with_shares(self, nodes: Sequence[NodeStatus]) -> Sequence[NodeStatus]:
        known = self._client.membership
        shares = NodeShares(known.members, known.sites, known.draining, self._replicas, known.healed)
        return shares.with_problems(shares.add_to(nodes))


@lru_cache(maxsize=4)
def _placement(members: tuple[tuple[str, Site], ...], replicas: int, draining: frozenset[str]) -> Placement:
    sites = dict(members)
    return Placement(list(sites), replicas, draining, sites)


def _capacity(sizes: Mapping[str, int], shares: Mapping[str, float]) -> float:
    """The bytes of all copies at which the first node is full."""
    return min(size / shares[member] for member, size in sizes.items() if shares[member])


def _small_weights(sizes: Mapping[str, int]) -> dict[str, int]:
    """The lowest whole numbers that are nearly proportional to the sizes."""
    smallest = min(sizes.values())
    for lowest in range(1, 10):
        exact = {member: size * lowest / smallest for member, size in sizes.items()}
        if all(abs(round(weight) - weight) <= TOLERANCE * weight for weight in exact.values()):
            break
    return {member: min(round(weight), MAX_WEIGHT) for member, weight in exact.items()}
