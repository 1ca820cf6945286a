"""Finds out whether other nodes use the same storage as this one.

An opaque backend of a third party may be a remote service that several nodes share. Each of them then takes
the one file for its own copy, and deleting a surplus copy would delete the object. Backends do not declare
this. So a node stores a *probe*, a small blob with a random name, and asks the other members for it.

A member that has the probe *shares* the storage. A member is *separate* only if it reports the probe as
missing, some time after it was stored and while this node still has it. Any other result proves nothing.

The backend ``local`` needs no probe, because it locks its folder.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import secrets
from collections.abc import AsyncIterator, Callable

from bleepstore.storage import Blob, BlobMissing, StagedBlob, StorageBackend, StorageFault

from bleepstore_metadata_raft.files.copy_notes import CopyNotes
from bleepstore_metadata_raft.files.spread_reader import RemoteReader, read_to_end
from bleepstore_metadata_raft.files.write_marks import WriteMarks
from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.network.internal_http.client import Client

CONTENT = b"Do other nodes of the cluster use this storage?\n"
VISIBLE_AFTER = 5.0
"""Seconds that a remote service gets to show a new blob to its other clients."""
RETRY = 5.0
"""Seconds between two probes until sharing is ruled out."""

log = logging.getLogger("bleepstore.raft")


class SharedStorage:
    """The results of this node's probes."""

    def __init__(
        self, disk: StorageBackend, client: Client, notes: CopyNotes, marks: WriteMarks, *, is_possible: bool
    ) -> None:
        """Unless ``is_possible``, all members count as separate, and no probe is stored."""
        self._disk = disk
        self._client = client
        self._membership = client.membership
        self._notes = notes
        self._marks = marks
        self.is_possible = is_possible
        """Whether the backend is not ``local``, which locks its folder."""
        self._sharing: set[str] = set()
        """The notes have these members too, for other processes. But writing a note can fail."""
        self._separate: set[str] = set()
        self._has_warned = False

    @property
    def members(self) -> set[str]:
        """The members that had a probe, and have not been found separate since."""
        if not self.is_possible:
            return set()
        found = self._sharing | self._notes.sharing()
        return {member.id for member in self._membership.others if member.id in found}

    @property
    def is_ruled_out(self) -> bool:
        """Whether no member is known to share the storage, and all members in service are separate."""
        if not self.is_possible:
            return True
        serving = {
            member.id for member in self._membership.others if not self._membership.has_left(member.id)
        }
        return serving <= self._separate and not self.members

    async def discard(self, staged: StagedBlob) -> None:
        """Discard this node's failed copy of a write that other nodes may complete."""
        # In shared storage this could delete their file. The next start treats the write as abandoned.
        if not self.members:
            await staged.discard()

    async def watch(self, ruled_out: Callable[[], None]) -> None:
        """Probe now and after each change of the members, until cancelled.

        ``ruled_out`` is called after each probe that rules sharing out.
        """
        while True:
            members = self._membership.members  # a node that joins, leaves or returns replaces this tuple
            async with self.probe() as probe:
                await self.separate(probe)

            if not self.is_ruled_out:
                await asyncio.sleep(RETRY)
                continue
            ruled_out()
            while self._membership.members is members and self.is_ruled_out:  # noqa: ASYNC110
                await asyncio.sleep(RETRY)

    @contextlib.asynccontextmanager
    async def probe(self) -> AsyncIterator[Blob | None]:
        """Keep a probe for :meth:`separate` during the block. ``None``: it cannot or need not be stored."""
        async with contextlib.AsyncExitStack() as cleanup:
            probe = await self._store_probe(cleanup) if self.is_possible else None
            if probe is not None:
                # Most shared storage is found at once. Only the opposite result must wait.
                await asyncio.gather(*(self._lacks(member, probe) for member in self._membership.others))
                await asyncio.sleep(VISIBLE_AFTER)
            yield probe

    async def _store_probe(self, cleanup: contextlib.AsyncExitStack) -> Blob | None:
        # The probe is a write that is never committed. If the process dies, recovery finds it by its mark.
        name = secrets.token_hex(16)
        cleanup.push_async_callback(self._marks.leave_in_thread, name)
        try:
            await self._marks.enter_in_thread(name)
            staged = await self._disk.stage(name, size=len(CONTENT))
            cleanup.push_async_callback(staged.discard)
            await staged.write(CONTENT)
            return await staged.publish()
        except StorageFault as fault:
            self._log_fault(fault)
            return None

    async def separate(self, probe: Blob | None) -> set[str]:
        """Ask all members, and return those that are separate now. It is none if any shares the storage."""
        others = self._membership.others
        if not self.is_possible:
            return {member.id for member in others}
        if probe is None:
            return set()

        answers = await asyncio.gather(*(self._lacks(member, probe) for member in others))
        try:
            await read_to_end(await self._disk.open(probe))
        except StorageFault as fault:  # the others may lack it only because it has vanished
            self._log_fault(fault)
            return set()

        self._has_warned = False
        self._separate = {member.id for member, lacks in zip(others, answers, strict=True) if lacks}
        self._sharing -= self._separate
        for id in self._separate:
            self._notes.note_sharing(id, is_sharing=False)
        return set() if self.members else set(self._separate)

    async def _lacks(self, member: Member, probe: Blob) -> bool:
        """Whether a member reports a probe as missing. If it has it, this is recorded."""
        question = {"members": self._membership.number, "blobs": [(probe.name, probe.size)], "any": True}
        try:
            if not await self._client.ask(member, "POST", "/held", question):
                # That answer also omits a blob if the storage fails. Only a read tells the difference.
                await read_to_end(await RemoteReader.open(self._client, member, probe, 0, probe.size))
        except StorageFault as fault:
            return isinstance(fault, BlobMissing)

        self._sharing.add(member.id)
        self._notes.note_sharing(member.id, is_sharing=True)
        return False

    def _log_fault(self, fault: StorageFault) -> None:
        if not self._has_warned:
            self._has_warned = True
            log.warning(
                "cannot test whether other nodes share the storage, so all copies are kept: %s", fault
            )
