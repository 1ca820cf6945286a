"""Lets one node create the store marker. All other nodes must find that marker, or they do not start.

A document in the metadata, the *founding*, decides. It changes only by compare-and-swap through the log:

1. In a store without any change, each node tries to write a founding with its name and place. One succeeds.
2. That node creates the marker. The others wait, and write nothing to their storage.
3. That node records that the founding is complete. Only then does any node serve.

If the node of step 1 leaves service before step 3, another one replaces it. The former may have created its
marker, or may still do so. So its place is recorded as *abandoned*, and no node starts there.

A node with its own disks has no marker, and completes the founding in step 1. A store that had data before it
became a cluster has no founding, because its marker exists.
"""

from __future__ import annotations

import asyncio
import json
import secrets
import time
from dataclasses import asdict, dataclass, replace

from bleepstore.metadata import MetadataBusy, MetadataOutage, Refused
from bleepstore.metadata.commands import PutIamDocuments
from bleepstore.settings import ConfigError
from bleepstore.storage import StorageBackend, StoreMismatch

from bleepstore_metadata_raft.engine import RaftEngine
from bleepstore_metadata_raft.files.storage_place import Place, ask_place
from bleepstore_metadata_raft.network.start_wait import StartWait
from bleepstore_metadata_raft.replication.writer import FOUNDING_LEVEL

DOCUMENT = "storage-founding"
OTHER_PLACE_DELAY = 10.0
"""Seconds for which a node leaves an interrupted founding to the nodes that have the same place."""
PEER_TIMEOUT = 10.0
"""Seconds for which a refused node waits for the place of another node, which may still be starting."""
POLL_INTERVAL = 0.5
START_AGAIN = (
    "correct it, and start all nodes with empty data directories (with PostgreSQL, also an empty database)"
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Founding:
    node: str
    place: Place
    is_complete: bool
    abandoned: tuple[Place, ...] = ()


async def read_founding(engine: RaftEngine) -> tuple[Founding | None, int]:
    """The founding, and the seq of its document."""
    document = await engine.iam_document(DOCUMENT)
    if document is None:
        return None, 0
    fields = json.loads(document.body)
    fields["place"] = Place(**fields["place"])
    fields["abandoned"] = tuple(Place(**place) for place in fields["abandoned"])
    return Founding(**fields), document.seq


class StorageStart:
    """The start of the storage backend in one process."""

    def __init__(self, engine: RaftEngine, storage: StorageBackend, place: Place) -> None:
        self._engine = engine
        self._storage = storage
        self._place = place
        self._me = engine.membership.me.id
        self._wait = StartWait()
        self._has_started = False
        self._absent_since: dict[int, float] = {}
        """For the seq of a founding, the time since which its node has been out of service."""

    async def run(self) -> None:
        """Start the backend. Raises ConfigError, StorageFault."""
        while True:
            founding, seq = await read_founding(self._engine)
            if founding is None and not self._engine.is_unchanged:
                # The first change may be a founding that was written just now.
                founding, seq = await read_founding(self._engine)
                if founding is None:
                    break
            if founding is not None and founding.is_complete:
                break
            if self._engine.founding_refusal and self._engine.level >= FOUNDING_LEVEL:
                # The setting was changed after the first start had failed. An older cluster may keep it.
                raise ConfigError(self._engine.founding_refusal)
            self._engine.fresh = True  # the founding is not a change by a client
            try:
                await self._advance(founding, seq)
            except Refused:
                continue  # another node or worker has changed the founding
            except (MetadataBusy, MetadataOutage) as error:
                await self._wait.pause(f"it cannot record the storage of the new cluster: {error}")

        if self._place.is_shared:
            await self._start_shared(founding)
        else:
            await self._start_own_disks(founding)

    # --- founding ---------------------------------------------------------------------------------------

    async def _advance(self, founding: Founding | None, seq: int) -> None:
        """Take the next step of a founding, or wait for a moment. Raises Refused, MetadataBusy."""
        if founding is None:
            await self._begin(seq, abandoned=())
        elif (founding.node, founding.place) == (self._me, self._place):
            if not self._has_started:
                await self._storage.start(self._engine.store_id, fresh=True)
                self._has_started = True
            await self._write(replace(founding, is_complete=True), seq)
        elif self._may_replace(founding, seq):
            abandoned = (place for place in (*founding.abandoned, founding.place) if place != self._place)
            await self._begin(seq, abandoned=tuple(abandoned))
        else:
            await self._wait.pause(f"node {founding.node} is creating the store marker in {founding.place}")

    async def _begin(self, seq: int, *, abandoned: tuple[Place, ...]) -> None:
        is_complete = not self._place.is_shared
        founding = Founding(node=self._me, place=self._place, is_complete=is_complete, abandoned=abandoned)
        await self._write(founding, seq)

    def _may_replace(self, founding: Founding, seq: int) -> bool:
        if founding.node == self._me:  # it has restarted with other settings
            return True
        if self._engine.nodes.get(founding.node):
            self._absent_since.pop(seq, None)
            return False
        now = time.monotonic()
        absence = now - self._absent_since.setdefault(seq, now)
        return founding.place == self._place or absence > OTHER_PLACE_DELAY

    async def _write(self, founding: Founding, seq: int) -> None:
        command = PutIamDocuments(
            id=secrets.token_hex(16),
            at=time.time_ns() // 1_000_000,
            documents={DOCUMENT: json.dumps(asdict(founding)).encode()},
            unchanged={DOCUMENT: seq},
        )
        await self._engine.apply(command)

    # --- starting ---------------------------------------------------------------------------------------

    async def _start_own_disks(self, founding: Founding | None) -> None:
        if founding is not None and founding.place.is_shared:
            raise self._refusal(founding.node, founding.place)
        if founding is None and self._engine.fresh:
            other = await self._running_node(timeout=0)
            if other is not None and other[1].is_shared:
                raise self._refusal(*other)
        await self._storage.start(self._engine.store_id, fresh=self._engine.fresh)

    async def _start_shared(self, founding: Founding | None) -> None:
        if founding is not None and self._place in founding.abandoned:
            raise self._refusal(founding.node, founding.place, may_move=False)
        if self._has_started:
            return
        try:
            await self._storage.start(self._engine.store_id, fresh=False)
        except StoreMismatch as error:
            # A running node knows the current place, even if the objects were moved after the founding.
            other = await self._running_node(timeout=PEER_TIMEOUT if founding is None else 0)
            if other is None and founding is not None:
                other = founding.node, founding.place
            if other is not None and other[1] != self._place:
                raise self._refusal(*other) from error
            # The marker may really be lost, or the backend may not describe its place.
            like = "the other nodes" if other is None or other[0] == self._me else f"node {other[0]}"
            raise ConfigError(
                f"storage.{self._place.backend}: this node, {self._me}, does not find the cluster's store in "
                f"{self._place}; first check that it uses the same storage as {like}. The backend reports: "
                f"{error}"
            ) from error

    async def _running_node(self, *, timeout: float) -> tuple[str, Place] | None:  # noqa: ASYNC109
        """The name and the place of a node that has started its storage."""
        engine = self._engine
        deadline = time.monotonic() + timeout
        while True:
            others = [member for member in engine.membership.others if engine.nodes.get(member.id)]
            answers = await asyncio.gather(*(ask_place(engine.client, member) for member in others))
            for member, answer in zip(others, answers, strict=True):
                if answer is not None:
                    return member.id, answer.place
            if not others or time.monotonic() >= deadline:
                return None
            await asyncio.sleep(POLL_INTERVAL)

    def _refusal(self, node: str, place: Place, *, may_move: bool = True) -> ConfigError:
        setting = self._place.differing_setting(place)
        text = (
            f"{setting}: this node, {self._me}, uses {self._place}, but the cluster's store is in {place}, "
            f"where node {node} started it; use the same storage on all nodes. If that node's setting was "
            f"the wrong one and the cluster has no data yet, {START_AGAIN}"
        )
        if may_move and place.is_shared and place.backend == self._place.backend:
            text += (
                ". To keep its data, stop all nodes, move everything from there to the right place, "
                "including .bleepstore/, and start all nodes with the corrected setting"
            )
        return ConfigError(text)
