"""The *place* of a node is the storage to which its settings lead, such as a bucket and a prefix."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from bleepstore.config.served_bucket import cloud_url
from bleepstore.settings import Settings
from bleepstore.storage import StorageBackend, StorageFault
from bleepstore.storage._cloud_bucket import cloud_of

from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.network.internal_http.client import Client
from bleepstore_metadata_raft.status.cluster_status import ANSWER_TIMEOUT


@dataclass(frozen=True, slots=True, kw_only=True)
class Place:
    """A description without secrets. It proves nothing: two addresses can lead to one service."""

    backend: str
    is_shared: bool
    url: str = ""
    """The bucket and the prefix. This and ``service`` are known only for our three clouds."""
    service: str = ""

    def __str__(self) -> str:
        if self.url:
            return f"{self.url} at {self.service}"
        return f"the backend {self.backend}"

    def differing_setting(self, other: Place) -> str:
        """The setting that most likely differs between two nodes."""
        section = f"storage.{self.backend}"
        if self.backend != other.backend:
            return "storage.backend"
        if self.url.split("/")[:3] != other.url.split("/")[:3]:
            return f"{section}.{'container' if self.backend == 'azure' else 'bucket'}"
        if self.url != other.url:
            return f"{section}.prefix"
        if self.service == other.service:
            return section
        if self.backend == "azure":
            return f"{section}.account or {section}.endpoint"
        return f"{section}.{'endpoint_url' if self.backend == 'aws' else 'endpoint'}"


async def own_place(settings: Settings, storage: StorageBackend) -> Place:
    """The place of this node. Raises StorageFault."""
    backend = settings.storage.backend
    cloud = cloud_of(storage)
    if cloud is None:
        return Place(backend=backend, is_shared=storage.capabilities.shared)
    return Place(
        backend=backend, is_shared=True, url=cloud_url(settings) or "", service=await cloud.service()
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class PlaceAnswer:
    place: Place
    run: str
    """Changes when the node restarts, and so with each change of its settings."""
    present: frozenset[str]
    """The requested objects that its storage has."""


async def ask_place(client: Client, member: Member, names: Sequence[str] = ()) -> PlaceAnswer | None:
    """Ask a member for its place. ``None``: it does not answer, or runs release 0.8."""
    try:
        async with asyncio.timeout(ANSWER_TIMEOUT + len(names)):
            answer: dict[str, Any] = await client.ask(member, "POST", "/place", {"names": names})
    except (StorageFault, TimeoutError):
        return None
    return PlaceAnswer(
        place=Place(**answer["place"]), run=answer["run"], present=frozenset(answer["present"])
    )
