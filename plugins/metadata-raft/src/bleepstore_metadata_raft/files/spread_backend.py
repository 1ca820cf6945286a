"""The storage backend of a cluster: this node's disk, and copies on other nodes.

The last two hex digits of a blob's name select its *slice*. The slice and the list of members determine its
*holders*, the nodes that should keep it (``placement``). No row stores where a blob is.

- A write goes to this disk and to other nodes at once (``spread_blob``). It is refused if too few nodes
  answer or have space for ``storage.sync`` copies.
- A read uses this disk if it can, and otherwise another node (``spread_reader``). A blob is reported as
  missing only if all members have answered that they lack it.
- A damaged copy is moved to quarantine and replaced, but only after another node's copy has been read.
- A deletion removes only this node's copy, because each node deletes its own garbage.

A write is *in flight* until it is committed or discarded, and is *abandoned* if its process has died before
that. Recovery asks for the abandoned writes, and deletes those that the metadata does not know.
Only for such a write does ``delete`` remove the copies on all nodes. While any node does not answer, no write
counts as abandoned.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import AsyncIterable, AsyncIterator, Collection, Iterable, Sequence

from bleepstore.storage import (
    Aside,
    BackendFailed,
    Blob,
    BlobMissing,
    BlobReader,
    Damaged,
    ForwardingBackend,
    Measure,
    OutOfSpace,
    StagedBlob,
    StorageBackend,
    StorageFault,
    Target,
    Unavailable,
)

from bleepstore_metadata_raft.files.blob_names import checked_name, is_blob_name
from bleepstore_metadata_raft.files.copies import Copies
from bleepstore_metadata_raft.files.copy_notes import CopyNotes
from bleepstore_metadata_raft.files.free_space import Claim, FreeSpace
from bleepstore_metadata_raft.files.one_piece_blob import OnePieceBlob
from bleepstore_metadata_raft.files.own_copies import OwnCopies
from bleepstore_metadata_raft.files.spread_blob import SpreadBlob
from bleepstore_metadata_raft.files.spread_reader import RemoteReader, SpreadReader, read_to_end
from bleepstore_metadata_raft.network.internal_http.client import Client

SAMPLES = 8
"""Number of files by which a node notices that its disk was emptied."""

log = logging.getLogger("bleepstore.raft")


class SpreadBackend(ForwardingBackend):
    """A storage backend that spreads blobs over several nodes."""

    def __init__(
        self,
        disk: StorageBackend,
        client: Client,
        notes: CopyNotes,
        free_space: FreeSpace,
        *,
        replicas: int,
        sync: int,
        may_be_shared: bool = False,
    ) -> None:
        """Wrap ``disk``. Each blob gets ``replicas`` copies, of which a write waits for ``sync``.

        ``may_be_shared``: other nodes could use the same storage as ``disk``. See ``shared_storage``.
        """
        super().__init__(disk)
        self.membership = client.membership
        self.client = client
        self.own_copies = OwnCopies(disk, self.replace)
        """Reads the copies on this node, and replaces those that turn out to be damaged."""
        self.copies = Copies(
            disk,
            client,
            notes,
            free_space,
            self.own_copies,
            replicas=replicas,
            sync=sync,
            may_be_shared=may_be_shared,
        )
        """The copies on other nodes."""
        self._abandoned: set[str] = set()
        """The last result of :meth:`abandoned`."""
        self._copy_locks: dict[str, asyncio.Future[None]] = {}
        self._samples: dict[str, Blob] = {}
        self.being_deleted: set[str] = set()
        """Copies that ``repair`` deletes as soon as all holders have confirmed theirs."""

    # --- blobs ------------------------------------------------------------------------------------------

    def new_name(self, proposed: str) -> str:
        """Move a name into a slice that this node holds, so that one copy is written without the network."""
        placement = self.copies.placement
        if not placement.is_even:
            # The weights must decide how many files a node gets, and not the clients' choice of a node.
            return proposed
        own_slices = placement.slices(self.membership.me.id)
        if not own_slices:
            return proposed

        random_number = int(proposed[-6:], 16)
        ending = own_slices[random_number % len(own_slices)]
        return f"{proposed[:-2]}{ending:02x}"

    async def stage(self, name: str, *, size: int | None = None, target: Target | None = None) -> StagedBlob:
        """Start a write. Raises Unavailable or OutOfSpace if too few nodes answer or have space."""
        membership = self.membership
        needed = self.copies.needed
        others_in_service = [member for member in membership.others if not membership.has_left(member.id)]
        serving = 1 + len(others_in_service)
        if serving < needed:
            answering = await self.copies.answering_out_of_service(needed - serving)
            if serving + len(answering) < needed:
                raise Unavailable(
                    f"storage.sync: needs {needed} copies, but only {serving} nodes are in service"
                )

        checked_name(name, BackendFailed)
        label = None if target is None else target.label
        staged = SpreadBlob(name, self.copies, size, label)
        try:
            await staged.begin(target)
        except BaseException:
            await staged.discard()
            raise
        return staged

    async def read_label(self, name: str) -> bytes | None:
        """The label of this node's copy, or else that of another one."""
        return await self.copies.read_label(name)

    async def open(self, blob: Blob, start: int = 0, length: int | None = None) -> BlobReader:
        """Open a range of a blob on this node, or else on another one."""
        try:
            return await self._open_anywhere(blob, start, length)
        except BlobMissing:  # repair may have moved the blob to a node that was asked before
            return await self._open_anywhere(blob, start, length)

    async def _open_anywhere(self, blob: Blob, start: int, length: int | None) -> BlobReader:
        end = blob.size if length is None else min(start + length, blob.size)
        try:
            reader = await self.backend.open(blob, start, length)
        except StorageFault as fault:
            self.own_copies.report(fault, blob)
            reader = await self.open_elsewhere(blob, start, end, fault)
        return self._resumable(blob, start, end, reader)

    def _resumable(self, blob: Blob, start: int, end: int, reader: BlobReader) -> SpreadReader:
        """Wrap a reader, so that it continues on another node after a fault."""
        return SpreadReader(
            blob, start, end, reader, elsewhere=self.open_elsewhere, failed_here=self.own_copies.report
        )

    async def open_elsewhere(
        self, blob: Blob, start: int, end: int, fault: StorageFault, passed: Collection[str] = ()
    ) -> RemoteReader:
        """Open a range of a blob on another node after a fault. ``passed``: members to skip.

        Raises BlobMissing or Damaged only if every member has answered that it has no intact copy.
        """
        for member in self.copies.others(checked_name(blob.name, BlobMissing)):
            if member.id in passed:
                continue
            try:
                return await RemoteReader.open(self.client, member, blob, start, end)
            except StorageFault as other:
                if not isinstance(other, BlobMissing):
                    # A node that is down or lacks a disk is a problem in the status, and affects many reads.
                    level = logging.DEBUG if isinstance(other, Unavailable) else logging.WARNING
                    log.log(level, "blob %s cannot be read from another node: %s", blob.name, other)

                # Unavailable outranks all faults, because that node may have an intact copy. BlobMissing
                # ranks last.
                if isinstance(fault, BlobMissing) or isinstance(other, Unavailable):
                    fault = other
        raise fault

    async def delete(self, name: str, *, token: str | None = None) -> None:
        """Delete this node's copy. If the blob belongs to an abandoned write, delete all copies."""
        if name in self._abandoned and is_blob_name(name):
            await self.copies.drop(name, self.copies.others(name))
        await self.delete_copy(name)

    async def set_aside(self, name: str, where: Aside) -> str | None:
        """Move this node's copy away, unless other nodes are known to use the same file."""
        if self.copies.sharing.members:
            return None
        return await self.backend.set_aside(name, where)

    async def measures(self) -> Sequence[Measure]:
        """The measures of the disk, and the counts of ``repair``."""
        return (*await self.backend.measures(), *self.copies.notes.measures())

    # --- writes in flight -------------------------------------------------------------------------------

    async def in_flight(self) -> Collection[str]:
        """Names that are in flight on any node. Raises Unavailable if a node does not answer."""
        here = await self.in_flight_here()
        elsewhere = await self._names_from_others("/in-flight")
        return here | elsewhere

    async def in_flight_here(self) -> set[str]:
        """Names that are in flight on this node: in the marks, or in the disk's journal."""
        # A write can move from the marks to the journal, but never back. The other order could miss it.
        marked = self.copies.marks.all()
        if not self.capabilities.scrub:
            return marked  # such a backend has no journal, so its writes keep their marks
        return {*marked, *await self.backend.in_flight()}

    async def abandoned_here(self) -> set[str]:
        """The names in flight on this node whose processes are dead."""
        return {*await self.backend.abandoned(), *self.copies.marks.dead()}

    async def _names_from_others(self, path: str) -> set[str]:
        others = self.membership.others
        answers = await asyncio.gather(*(self.client.ask(member, "GET", path) for member in others))
        return {name for answer in answers for name in answer}

    async def abandoned(self) -> Iterable[str]:
        """Names in flight whose processes are dead.

        Copies that a living process of another node has sent to this one are left out. The result is empty
        while a node does not answer.
        """
        names = await self.abandoned_here()
        try:
            if names:
                still_written = await self._names_from_others("/at-work")
                names = names - still_written
            self._abandoned = names
        except StorageFault as fault:
            log.info("files from interrupted writes are kept until all nodes respond: %s", fault)
            self._abandoned = set()
        return self._abandoned

    async def resolve(self, names: Iterable[str]) -> None:
        """Forget these names from :meth:`abandoned`."""
        decided = set(names)
        self.copies.marks.forget(decided & self.copies.marks.dead())
        await self.backend.resolve(decided)

    # --- copies -----------------------------------------------------------------------------------------

    async def has(self, blob: Blob) -> bool:
        """Whether this node has a complete copy. Its bytes are not read."""
        try:
            reader = await self.own_copies.open(blob, 0, 0)
            await reader.close()
        except StorageFault:
            return False
        return True

    async def missing_disks(self) -> list[str]:
        """The paths of this node's disks that may have files and cannot be read."""
        return [disk.path for disk in await self.backend.disks() if disk.fault and disk.state != "drained"]

    async def delete_copy(self, name: str) -> None:
        """Delete only this node's copy."""
        self._samples.pop(name, None)  # first, or the deletion could look like a loss
        await self.backend.delete(name)

    def add_sample(self, blob: Blob) -> None:
        """Remember a copy that :meth:`has_lost_sample` checks from now on, in place of the oldest one."""
        self._samples[blob.name] = blob
        if len(self._samples) > SAMPLES:
            oldest = next(iter(self._samples))
            del self._samples[oldest]

    async def has_lost_sample(self) -> bool:
        """Whether a copy has vanished that this process has not deleted. It is then no longer a sample."""
        absent = {blob.name for blob in list(self._samples.values()) if not await self.has(blob)}
        lost = absent & self._samples.keys()  # without those that were deleted during the check
        for name in lost:
            del self._samples[name]
        return bool(lost)

    async def verify(self, blob: Blob) -> None:
        """Check this node's copy, and replace it if it is damaged or missing."""
        try:
            await self.backend.verify(blob)
        except (Damaged, BlobMissing) as fault:
            try:
                await self.replace(blob, fault)
            except OutOfSpace:
                pass  # another node has a copy, and repair creates a further one
            except Unavailable:
                if isinstance(fault, Damaged):
                    self.own_copies.report(fault, blob)
                    raise fault from None  # this copy is damaged, whatever the silent node has
                raise

    async def replace(self, blob: Blob, fault: StorageFault) -> None:
        """Replace this node's copy by that of another node. Raises StorageFault.

        A damaged copy is moved to quarantine.
        """
        is_damaged = isinstance(fault, Damaged)
        if is_damaged:
            # Read the other copy first. If none is intact, the damaged copy stays in its place.
            await read_to_end(await self._open_other_copy(blob, fault))

        reader = await self._open_other_copy(blob, fault)
        is_set_aside = False
        try:
            label = await self.read_label(blob.name) if self.keeps_labels else None
            if is_damaged:
                is_set_aside = await self._quarantine(blob)
                if not is_set_aside:
                    return
            await self.store_copy(blob.name, reader, label, blob.size)
        except StorageFault:
            if is_set_aside:
                # The blob has lost a copy. The rounds of its holders create one, here or on another node.
                for holder in self.copies.placement.holders(blob.name):
                    self.copies.notes.owe(holder, has_too_few=True)
            raise
        finally:
            await reader.close()

    async def _open_other_copy(self, blob: Blob, fault: StorageFault) -> BlobReader:
        source = await self.open_elsewhere(blob, 0, blob.size, fault)
        return self._resumable(blob, 0, blob.size, source)

    async def _quarantine(self, blob: Blob) -> bool:
        """Move this node's copy to quarantine if it is still damaged. Returns whether it did."""
        # The copy may have been replaced since the damage was found, and another node may rely on it now.
        async with self.locked(blob.name):
            try:
                await self.backend.verify(blob)
            except BlobMissing:
                return False
            except Damaged as fault:
                await self.backend.set_aside(blob.name, Aside.QUARANTINE)
                log.warning("%s; it is being replaced by a copy from another node", fault)
                return True
        return False

    async def store_copy(
        self,
        name: str,
        pieces: AsyncIterable[bytes],
        label: bytes | None = None,
        size: int | None = None,
        *,
        is_emergency: bool = False,
        is_healing: bool = False,
    ) -> None:
        """Durably store a copy of a blob from another node. Raises OutOfSpace if it does not fit.

        The copy does not stay in flight here: only the node that writes the blob waits for the commit. For
        ``is_emergency`` and ``is_healing``, see ``free_space``.
        """
        target = None
        if label and self.keeps_labels:
            target = Target(bucket="", key="", label=label)

        async with self.locked(name):
            claim = await self.copies.free_space.claim(size, is_emergency=is_emergency, is_healing=is_healing)
            if claim is None:
                raise self.copies.out_of_space()
            try:
                staged = await self.backend.stage(name, size=size, target=target)
                is_stored = await self._store(OnePieceBlob(staged, size), pieces, claim)
            except OutOfSpace:
                self.copies.free_space.note_refusal()
                raise
            finally:
                claim.release()

        # This is raised outside of the block above, because the disk itself has not refused anything.
        if not is_stored:
            raise self.copies.out_of_space()

    async def _store(self, staged: StagedBlob, pieces: AsyncIterable[bytes], claim: Claim) -> bool:
        """Write a copy on this node. Returns ``False`` if the disk space runs out before the last piece."""
        try:
            async for piece in pieces:
                if not await claim.use(len(piece)):
                    await self.copies.sharing.discard(staged)
                    return False
                await staged.write(piece)
            blob = await staged.publish()
            self.add_sample(blob)
        except BaseException:
            await self.copies.sharing.discard(staged)
            raise
        await staged.settle()
        return True

    @contextlib.asynccontextmanager
    async def locked(self, name: str) -> AsyncIterator[None]:
        """Lock this node's copy: in the block no other task creates or deletes it."""
        while name in self._copy_locks:
            await asyncio.wait((self._copy_locks[name],))

        released = asyncio.get_running_loop().create_future()
        self._copy_locks[name] = released
        try:
            yield
        finally:
            del self._copy_locks[name]
            released.set_result(None)

    async def stop(self) -> None:
        """Cancel background work, and stop the disk."""
        await self.own_copies.stop()
        await self.copies.stop()
        self.client.close()
        await super().stop()
