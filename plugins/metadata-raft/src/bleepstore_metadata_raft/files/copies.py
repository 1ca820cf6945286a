"""Finds the right nodes for the copies of a blob, and sends and deletes copies on other nodes.

For each blob, ``placement`` puts the members in an order. The first ``storage.replicas`` are its *holders*,
which should keep it. A member is *in service* while it keeps up with the cluster's log, and is *drained* if
it hands its files over to the others. A *label* is data about the object that a backend stores with the file.

:class:`Copy` is one transfer. It counts as durable only after the receiver has synced the file and answered.
:class:`Copies` has what writes, reads and repair share. It deletes copies only in :meth:`Copies.drop`, whose
caller must know that no object uses the blob.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Collection, Coroutine, Iterable, Iterator
from typing import Any, TypeVar
from urllib.parse import urlencode

from bleepstore.storage import (
    BackendFailed,
    Blob,
    BlobMissing,
    BlobReader,
    Buffer,
    OutOfSpace,
    StorageBackend,
    StorageFault,
    Unavailable,
)

from bleepstore_metadata_raft.files.blob_names import checked_name, is_blob_name
from bleepstore_metadata_raft.files.copy_notes import CopyNotes
from bleepstore_metadata_raft.files.free_space import FreeSpace
from bleepstore_metadata_raft.files.own_copies import OwnCopies
from bleepstore_metadata_raft.files.peer_space import PeerSpace
from bleepstore_metadata_raft.files.placement import Placement
from bleepstore_metadata_raft.files.shared_storage import SharedStorage
from bleepstore_metadata_raft.files.spread_reader import RemoteReader
from bleepstore_metadata_raft.files.temporary_copies import SurplusReporter
from bleepstore_metadata_raft.files.write_marks import WriteMarks
from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.network.internal_http.client import Call, Client

T = TypeVar("T")

log = logging.getLogger("bleepstore.raft")


class Copy:
    """A copy that is being sent to another node.

    A failure is stored in :attr:`fault` and not raised, because the write can still succeed.
    """

    def __init__(self, client: Client, member: Member, path: str, peer_space: PeerSpace) -> None:
        self.member = member
        self._client = client
        self._path = path
        self._peer_space = peer_space
        self._call: Call | None = None
        self.fault: StorageFault | None = None
        self.is_durable = False

    async def write(self, data: Buffer) -> None:
        """Send a piece. Waits if the node is slower."""
        if self.fault is not None:
            return
        try:
            if self._call is None:
                self._call = await self._client.call(self.member, "PUT", self._path, body=True)
            await self._call.write(data)
        except StorageFault as fault:
            self.fault = fault

    async def write_from(self, reader: BlobReader) -> None:
        """Send all pieces of a reader, and close it. If reading fails, the copy has failed."""
        try:
            async for piece in reader:
                await self.write(piece)
        except BaseException as error:
            self.fault = Unavailable(f"the copy for {self.member} cannot be read: {error}")
            self.close()
            if not isinstance(error, StorageFault):
                raise
        finally:
            await reader.close()

    async def finish(self) -> bool:
        """Wait until the copy is durable or has failed. Returns whether it is durable."""
        await self.write(b"")  # begins the request if there was no piece
        if self.fault is None:
            assert self._call is not None
            try:
                await self._call.answer()
                async for _ in self._call:  # read the reply to its end
                    pass
            except StorageFault as fault:
                self.fault = fault

        if isinstance(self.fault, OutOfSpace):
            self._peer_space.note_refusal(self.member)
        self.is_durable = self.fault is None
        return self.is_durable

    def close(self) -> None:
        """Cancel the transfer if it is not finished."""
        if self._call is not None:
            self._call.close()


class Copies:
    """The copies of this node's blobs on the present members."""

    def __init__(
        self,
        disk: StorageBackend,
        client: Client,
        notes: CopyNotes,
        free_space: FreeSpace,
        own_copies: OwnCopies,
        *,
        replicas: int,
        sync: int,
        may_be_shared: bool,
    ) -> None:
        """Keep ``replicas`` copies of each blob, of which a write waits for ``sync``."""
        self.membership = client.membership
        self.disk = disk
        self._own_copies = own_copies
        self.free_space = free_space
        self.peer_space = PeerSpace(client)
        self.marks = WriteMarks(notes.folder / "writing")
        self.sharing = SharedStorage(disk, client, notes, self.marks, is_possible=may_be_shared)
        self._client = client
        self.notes = notes
        self.replicas = replicas
        self._sync = sync
        self.surplus = SurplusReporter(client)
        self._placement: Placement | None = None
        self._placement_members: tuple[Member, ...] = ()
        self._placement_inputs: object = None
        self._background: set[asyncio.Task[Any]] = set()

    @property
    def placement(self) -> Placement:
        """The holders of all blobs, for the present members."""
        membership = self.membership
        # Each change of the membership replaces the tuple of members.
        if self._placement is not None and self._placement_members is membership.members:
            return self._placement

        # A placement is costly, and stays the same if a node has only left or entered service.
        ids = [member.id for member in membership.members]
        inputs = ids, membership.draining, membership.sites
        if self._placement is None or inputs != self._placement_inputs:
            self._placement = Placement(ids, self.replicas, membership.draining, membership.sites)
            self._placement_inputs = inputs
        self._placement_members = membership.members
        return self._placement

    @property
    def needed(self) -> int:
        """Durable copies that a write needs: ``sync``, or one on each member if there are fewer members."""
        return min(self._sync, len(self.membership.members))

    @property
    def is_leaving(self) -> bool:
        """Whether this node is drained and holds no slice. Its copy of a new file then does not count."""
        me = self.membership.me.id
        return me in self.membership.draining and not self.placement.slices(me)

    def writes_for_others(self, name: str) -> bool:
        """Whether this node writes a blob for other holders. Its own copy then does not count."""
        if self.is_leaving:
            return True
        # With even shares, a node chooses names of which it is a holder.
        return not self.placement.is_even and not self.is_holder(name)

    def others(self, name: str) -> list[Member]:
        """The other members in order of preference for a blob: holders first, those out of service last."""
        members = {member.id: member for member in self.membership.members}
        by_preference = [members[id] for id in self.placement.order(name) if id != self.membership.me.id]
        return sorted(by_preference, key=lambda member: not self.membership.in_service(member.id))

    def in_service(self, name: str) -> Iterator[Member]:
        """The other members in service, the holders of a blob first."""
        return (member for member in self.others(name) if self.membership.in_service(member.id))

    async def answering_out_of_service(self, wanted: int) -> list[Member]:
        """The other members that are out of service and answer. ``wanted``: the number that a write lacks.

        Their metadata may be old, but a copy on their disks is as durable as any other.
        """
        out = [member for member in self.membership.others if self.membership.has_left(member.id)]
        return await self.peer_space.answering(out, wanted)

    def preferred(self, name: str, members: Collection[str], having: Collection[str] = ()) -> list[str]:
        """Sort members for further copies of a blob. ``having``: the members with a copy.

        Holders come first, then the members whose zones have the fewest copies, and drained members last.
        """
        placement = self.placement
        ordered = [id for id in placement.order(name) if id in members]
        if not self.membership.sites:
            return ordered

        holders = [id for id in placement.holders(name) if id in members]
        non_holders = ordered[len(holders) :]
        others = placement.across_zones(non_holders, [*having, *holders])
        return holders + sorted(others, key=lambda id: id in self.membership.draining)

    def is_holder(self, name: str) -> bool:
        """Whether this node is a holder of a blob."""
        return self.membership.me.id in self.placement.holders(name)

    def out_of_space(self) -> OutOfSpace:
        """The error for a file that does not fit on this node."""
        return OutOfSpace(f"node {self.membership.me.id} has no space for the file")

    def new(
        self,
        member: Member,
        name: str,
        size: int | None,
        label: bytes | None,
        *,
        is_emergency: bool = False,
        is_healing: bool = False,
    ) -> Copy:
        """Prepare a copy for another node. Its transfer begins with the first piece.

        The receiver allows more space with ``is_emergency``, and less with ``is_healing``: see
        ``free_space``.
        """
        query: dict[str, int | str] = {}
        if size:
            query["size"] = size
        if label:
            query["label"] = label.hex()
        if is_emergency:
            query["last"] = 1
        if is_healing:
            query["healing"] = 1

        path = f"/blobs/{checked_name(name, BackendFailed)}"
        if query:
            path += f"?{urlencode(query)}"
        return Copy(self._client, member, path, self.peer_space)

    async def open_at(self, source: Member | None, blob: Blob) -> BlobReader:
        """Open the copy of a member, or with ``None`` that of this node. Raises StorageFault."""
        if source is None:
            return await self._own_copies.open(blob)
        return await RemoteReader.open(self._client, source, blob, 0, blob.size)

    async def read_label(self, name: str) -> bytes | None:
        """The label of this node's copy, or else of another one. ``None`` if no node returns one."""
        if not is_blob_name(name):
            return None
        own_label = await self.disk.read_label(name)
        if own_label:
            return own_label

        for member in self.in_service(name):
            with contextlib.suppress(StorageFault):
                hex_label = await self._client.ask(member, "GET", f"/labels/{name}")
                if hex_label:
                    return bytes.fromhex(hex_label)
        return None

    async def send(
        self, blob: Blob, member: Member, *, source: Member | None = None, is_healing: bool = False
    ) -> Copy:
        """Send the copy of ``source``, or of this node, to another node.

        Raises StorageFault if that copy cannot be opened. After a later failure the result has a ``fault``.
        """
        label = await self.read_label(blob.name) if self.disk.keeps_labels else None
        copy = self.new(member, blob.name, blob.size, label, is_healing=is_healing)
        try:
            reader = await self.open_at(source, blob)
            await copy.write_from(reader)
            await copy.finish()
        finally:
            copy.close()
        return copy

    async def drop(self, name: str, members: Iterable[Member]) -> None:
        """Delete copies that belong to no object. If a node does not answer, ``repair`` does it later."""
        for member in members:
            try:
                await self._client.ask(member, "DELETE", f"/blobs/{checked_name(name, BlobMissing)}")
            except StorageFault as fault:
                log.info("cannot delete a copy of blob %s; the next repair will delete it: %s", name, fault)

    def in_background(self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Run work for which no request waits."""
        task = asyncio.create_task(work)
        self._background.add(task)
        task.add_done_callback(self._background.discard)
        return task

    async def stop(self) -> None:
        """Cancel the work in the background."""
        for task in self._background:
            task.cancel()
        if self._background:
            await asyncio.wait(self._background)
        await self.peer_space.stop()
        await self.free_space.stop()
        await self.marks.stop()
