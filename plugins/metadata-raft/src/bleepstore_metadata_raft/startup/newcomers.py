"""What nodes that are not members yet tell each other, before they found a store."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping, Sequence
from dataclasses import asdict, dataclass
from urllib.parse import urlencode

from bleepstore.metadata import MetadataFailed
from bleepstore.storage import StorageFault, Unavailable

from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.membership.node_identity import id_of
from bleepstore_metadata_raft.membership.old_nodes import old_nodes_message
from bleepstore_metadata_raft.network.internal_http.client import Client
from bleepstore_metadata_raft.network.internal_http.server import Incoming, as_json
from bleepstore_metadata_raft.status.cluster_status import ask_status

SAME_ID = "cluster.node_id: the node at {address} also has the id {id}; give each node its own id"
OTHER_DATA = (
    "this node and the node at {address} have different data, but a cluster must start from one store; "
    "choose one, and on the other node move the data directory elsewhere and keep it: it may be the only "
    "copy of that store"
)


@dataclass(slots=True, kw_only=True)
class Newcomer:
    """The answer to ``GET /newcomer``."""

    name: str
    """``Identity.full``."""
    address: str
    data: str = ""
    """``StoredNode.data``."""
    proposal: str = ""
    """``clustered``, or the name of the keeper. Empty until all of its peers have answered."""
    log_name: str = ""
    """The name that it proposes for the log."""
    peers: Sequence[str] = ()
    """The addresses of the newcomers that have answered it."""


class Newcomers:
    """Asks the other newcomers, and answers them."""

    def __init__(self, client: Client, me: Newcomer, *, is_open: bool) -> None:
        """``is_open``: ``cluster.peers`` may lack nodes, so newcomers learn of each other."""
        self._client = client
        self._me = me
        self._is_open = is_open
        self.is_answering = False
        """Whether this node takes part. Until then, the others count it as silent."""
        self.learned: set[str] = set()
        """The addresses of nodes that have asked this one, or that others have named."""

    async def introduce(self, request: Incoming) -> bytes:
        """Answer ``GET /newcomer``."""
        if not self.is_answering:
            raise Unavailable("this node does not found a store now")
        if address := request.query.get("from"):
            self._learn((address,))
        return as_json(asdict(self._me))

    def _learn(self, addresses: Collection[str]) -> None:
        if self._is_open:
            self.learned |= set(addresses) - {self._me.address}

    async def ask(self, addresses: Sequence[str]) -> dict[str, Newcomer]:
        """The newcomers that answer, by address. Raises MetadataFailed if one is too old."""
        answers = await asyncio.gather(*map(self._ask, addresses))
        peers = {address: peer for address, peer in zip(addresses, answers, strict=True) if peer is not None}
        self._me.peers = sorted({peer.address for peer in peers.values()})
        for peer in peers.values():
            self._learn(peer.peers)
        return peers

    async def _ask(self, address: str) -> Newcomer | None:
        path = "/newcomer"
        if self._is_open:
            path += "?" + urlencode({"from": self._me.address})
        try:
            answer = await ask_status(self._client, Member("", address), path)
        except StorageFault:
            return None
        if "log_name" not in answer:  # every release since 0.8 sends it
            raise MetadataFailed(old_nodes_message([address]))
        return Newcomer(
            name=answer["name"],
            address=answer["address"],
            data=answer["data"],
            proposal=answer["proposal"],
            log_name=answer["log_name"],
            peers=answer["peers"],
        )

    def check(self, peers: Mapping[str, Newcomer]) -> None:
        """Refuse now what the log would refuse later, when it already counts this node for its majority."""
        me = self._me
        for address, peer in peers.items():
            if peer.name != me.name and id_of(peer.name) == id_of(me.name):
                raise MetadataFailed(SAME_ID.format(address=address, id=id_of(me.name)))
            if me.data and peer.data and peer.data != me.data:
                raise MetadataFailed(OTHER_DATA.format(address=address))
