"""The status of a cluster, combined from the answers of its nodes."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from typing import Any

from bleepstore import __version__
from bleepstore.storage import StorageFault, Unavailable

from bleepstore_metadata_raft.log.log_contract import Log, LogUnavailable
from bleepstore_metadata_raft.membership.clock_check import clock
from bleepstore_metadata_raft.membership.members import Member, Membership
from bleepstore_metadata_raft.membership.node_site import DEFAULT_SITE, dump_sites, load_sites
from bleepstore_metadata_raft.membership.old_nodes import is_too_old
from bleepstore_metadata_raft.network.internal_http.client import Client
from bleepstore_metadata_raft.network.internal_http.faults import Mismatch, NoReply, encrypted
from bleepstore_metadata_raft.network.internal_http.tls import uses_tls
from bleepstore_metadata_raft.replication.writer import LogWriter

Answer = Mapping[str, Any]
"""The JSON object that a node returns for ``GET /status``."""
ANSWER_TIMEOUT = 3.0
"""Seconds in which a node must answer. A node that hangs still accepts connections."""


async def own_status(writer: LogWriter, log: Log, membership: Membership) -> Answer:
    """The answer of this node to ``GET /status``."""
    try:
        replicated = asdict(await log.status())
        # During an election the leader has no name, and neither has a server that is new to the others.
        replicated["members"] = [name for name in replicated["members"] if name]
    except LogUnavailable:
        replicated = None
    return {
        **store_status(writer, membership),
        "disk": writer.service.disk,
        "address": membership.me.address,
        "version": __version__,
        "known_level": writer.replica.known_level,
        "in_service": writer.service.is_serving(clock()),
        "applied": writer.service.applied,
        "refusal": writer.refusal or writer.clocks.fault,
        # Not in ``members``: each value there must be a field of the receiver's ``NodeStatus``.
        "draining": sorted(membership.draining),
        "healed": membership.healed,
        "sites": dump_sites(membership.sites),
        "log": replicated,
    }


def store_status(writer: LogWriter, membership: Membership) -> Answer:
    """The part of this node's status that :func:`is_same_store` compares."""
    return {
        "id": membership.me.id,
        "store": writer.replica.store_id,
        "log_name": writer.log_name,
        "members": [
            {"id": member.id, "address": member.address, "in_service": membership.in_service(member.id)}
            for member in membership.members
        ],
    }


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeStatus:
    id: str
    address: str
    in_service: bool
    """The node itself reports this. If it does not answer, the others do."""
    version: str = ""
    """Empty if the node does not answer."""
    known_level: int = 0
    """The highest feature level of its release. 0 if it does not answer, or runs 0.8."""
    applied: int = 0
    """Index of its last applied entry."""
    refusal: str = ""
    """The reason why it refuses writes."""
    draining: bool = False
    """It moves or has moved its files to the other nodes."""
    healed: Sequence[str] = ()
    """The dead members whose copies it has replaced."""
    weight: int = 1
    zone: str = ""
    share: float | None = None
    """This and the suggestion are set only by ``cluster status``: see ``node_shares``."""
    suggested_weight: int | None = None

    @property
    def member(self) -> Member:
        """The member, for requests to it."""
        return Member(self.id, self.address)


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterStatus:
    """The status of all members and of the log."""

    nodes: Sequence[NodeStatus]
    log: Mapping[str, Any] | None
    """The fields of ``LogStatus``, or None if the log does not answer."""
    other_stores: Sequence[str] = ()
    """The addresses of configured nodes that belong to another store. They are not in ``nodes``."""
    too_old: Sequence[str] = ()
    """The addresses of the members that answer with a release before 0.8."""
    mismatches: Mapping[str, str] = field(default_factory=dict)
    """For each address at which a node runs with other settings, such as another secret, what differs."""

    @property
    def serving(self) -> Sequence[Member]:
        """The members that answer and are in service."""
        return [node.member for node in self.nodes if node.version and node.in_service]

    def spare(self, sync: int) -> int:
        """The number of further nodes that may fail without stopping writes.

        ``sync``: copies that a write of a file waits for; 1 if all nodes share the storage.
        """
        spare = len(self.serving) - max(1, min(sync, len(self.nodes)))
        if copies := (self.log or {}).get("copies", 0):
            living = len(self.log["members"]) if self.log else 0
            spare = min(spare, living - (copies // 2 + 1))
        return max(0, spare) if self.log else 0


async def ask_status(client: Client, member: Member, path: str = "/status") -> Answer:
    """Get the status of a node, which includes the other members, or of its log. Raises StorageFault."""
    try:
        async with asyncio.timeout(ANSWER_TIMEOUT):
            answer: Answer = await client.ask(member, "GET", path)
    except TimeoutError:
        raise Unavailable(f"{member} does not answer") from None
    except NoReply:
        if client.tls is None and await uses_tls(member.address):
            raise encrypted(member) from None
        raise
    return answer


async def ask_statuses(client: Client, addresses: Iterable[str]) -> dict[str, Answer]:
    """The statuses of the nodes that answer, by address. A node answers once it has joined a store."""
    answers: dict[str, Answer] = {}

    async def ask(address: str) -> None:
        with contextlib.suppress(StorageFault):
            answers[address] = await ask_status(client, Member("", address))

    await asyncio.gather(*map(ask, addresses))
    return dict(sorted(answers.items()))


def is_same_store(one: Answer, other: Answer) -> bool:
    """Whether the statuses of two nodes show that they follow the same log.

    The ids of their stores do not suffice, because copies of a store have the same id. A node that is too
    old may send neither ``store`` nor ``log_name``, and must still be recognized as a member to be reported.
    """

    def node_ids(answer: Answer) -> set[str]:
        return {answer["id"], *(member["id"] for member in answer["members"])}

    if one.get("log_name", "") != other.get("log_name", ""):
        return False
    store_ids = {answer["store"] for answer in (one, other) if "store" in answer}
    return len(store_ids) <= 1 and not node_ids(one).isdisjoint(node_ids(other))


async def cluster_status(client: Client, known: Sequence[Member]) -> ClusterStatus:
    """Ask all known nodes, and those that they name. Raises StorageFault if none answers.

    The status describes the store of the first node that answers.
    """

    async def ask(member: Member) -> Answer | StorageFault:
        try:
            return await ask_status(client, member)
        except StorageFault as fault:
            return fault

    answers: dict[str, Answer] = {}
    members: dict[str, Answer] = {}
    faults: list[StorageFault] = []
    mismatches: dict[str, str] = {}
    other_stores = []
    asked: set[str] = set()
    while known := [member for member in known if member.address not in asked]:
        asked.update(member.address for member in known)
        for node, answer in zip(known, await asyncio.gather(*map(ask, known)), strict=True):
            if isinstance(answer, Mismatch):
                reason = str(answer).removeprefix(f"{node}: ")
                if reason not in mismatches.values():  # it is long, and usually the same for all nodes
                    faults.insert(0, answer)
                mismatches[node.address] = reason
                continue
            if isinstance(answer, StorageFault):
                faults.append(answer)
                continue
            if not is_same_store(answer, next(iter(answers.values()), answer)):
                other_stores.append(node.address)
                continue
            answers[answer["id"]] = answer
            if answer["in_service"] or not members:
                members = {member["id"]: member for member in answer["members"]}
        known = [Member(member["id"], member["address"]) for member in members.values()]
    if not answers:
        raise Unavailable("; ".join(map(str, faults)) or "no other node is known")
    own = ("id", "address", "in_service", "version", "applied", "refusal")
    current = [answer for answer in answers.values() if answer["in_service"]] or answers.values()
    # All nodes that answer may be too old, and then lack the following fields.
    draining = {id for answer in current for id in answer.get("draining", ())}
    newest = max(current, key=lambda answer: answer["applied"])
    sites = load_sites(newest.get("sites", {}))
    nodes = [
        NodeStatus(
            **{name: answers[id][name] for name in own} if id in answers else members[id],
            known_level=answers.get(id, {}).get("known_level", 0),
            draining=id in draining,
            healed=tuple(newest.get("healed", {}).get(id, ())),
            **asdict(sites.get(id, DEFAULT_SITE)),
        )
        for id in sorted(answers.keys() | members.keys())
    ]
    log = next((answer["log"] for answer in answers.values() if answer["log"]), None)
    too_old = [answer["address"] for answer in answers.values() if is_too_old(answer)]
    return ClusterStatus(
        nodes=nodes, log=log, other_stores=other_stores, too_old=too_old, mismatches=mismatches
    )
