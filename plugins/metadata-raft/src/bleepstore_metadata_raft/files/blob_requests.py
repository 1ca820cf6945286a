"""Requests of other nodes for blobs on this node's disk.

| request | effect |
|---|---|
| `PUT /blobs/NAME?size=&label=&last=` | store a copy durably. With `last` it may use the emergency space |
| `PUT /blobs/NAME?size=&label=&healing=` | the same, unless a disk would become nearly full |
| `GET /room` | return the bytes available for files: usually, with the emergency space, and for healing |
| `GET /labels/NAME` | return the label of a copy in hex, or nothing |
| `GET /blobs/NAME?size=&start=&length=` | return a range, after checking all of its blocks |
| `DELETE /blobs/NAME` | delete a copy that belongs to no object |
| `POST /held` with `any` | return which of these blobs this node has now |
| `POST /held` with `verify` | return those that it promises. If true, read them first. See ``copy_search`` |
| `GET /in-flight` | return the names of writes that are not committed yet |
| `GET /at-work` | return those of them that a living process writes |
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Sequence

from bleepstore.storage import Blob, BlobReader, StorageFault, Unavailable
from bleepstore.turns import in_turns

from bleepstore_metadata_raft.files.blob_names import NAME
from bleepstore_metadata_raft.files.slow_answers import with_spaces
from bleepstore_metadata_raft.files.spread_backend import SpreadBackend
from bleepstore_metadata_raft.network.internal_http.server import Answer, Incoming, Routes, as_json

VERIFY_TIMEOUT = 60.0
"""Seconds after which a disk counts as hanging, in addition to those for the size of the copy."""
SLOWEST_READ = 1024 * 1024
"""Bytes a second."""


class BlobRequests:
    """The handlers. They use the disk below a :class:`SpreadBackend`."""

    def __init__(self, backend: SpreadBackend) -> None:
        self._backend = backend
        self._disk = backend.backend
        self.routes: Routes = {
            ("PUT", "/blobs"): self._put,
            ("GET", "/blobs"): self._get,
            ("DELETE", "/blobs"): self._delete,
            ("GET", "/labels"): self._label,
            ("GET", "/room"): self._free_space,
            ("POST", "/held"): self._held,
            ("GET", "/in-flight"): self._in_flight,
            ("GET", "/at-work"): self._at_work,
        }

    async def _put(self, incoming: Incoming) -> Answer:
        label = bytes.fromhex(incoming.query.get("label", ""))
        size = max(int(incoming.query["size"]), 0) if "size" in incoming.query else None
        is_emergency = "last" in incoming.query
        is_healing = "healing" in incoming.query
        await self._backend.store_copy(
            _name(incoming.name), incoming.body, label, size, is_emergency=is_emergency, is_healing=is_healing
        )
        return b""

    async def _free_space(self, incoming: Incoming) -> Answer:
        free_space = self._backend.copies.free_space
        return as_json(
            {
                "bytes": await free_space.available(),
                "last": await free_space.available(is_emergency=True),
                "healing": await free_space.available_for_healing(),
            }
        )

    async def _label(self, incoming: Incoming) -> Answer:
        return as_json((await self._disk.read_label(_name(incoming.name)) or b"").hex())

    async def _get(self, incoming: Incoming) -> Answer:
        size, start, length = (int(incoming.query[name]) for name in ("size", "start", "length"))
        if min(size, start, length) < 0:
            raise ValueError("negative byte range")
        blob = Blob(name=_name(incoming.name), size=size)
        return _pieces(await self._backend.own_copies.open(blob, start, length))

    async def _delete(self, incoming: Incoming) -> Answer:
        async with self._backend.locked(_name(incoming.name)):  # its PUT may still be under way
            await self._backend.delete_copy(incoming.name)
        return b""

    async def _held(self, incoming: Incoming) -> Answer:
        question = await incoming.question()
        is_promise = not question.get("any")
        if is_promise and "verify" not in question:
            # Only releases before 0.8 omit `verify`. They delete their copies after any promise.
            raise Unavailable("this node promises no copies to a release older than 0.8; upgrade that node")
        if is_promise and question["members"] != self._backend.membership.number:
            raise Unavailable("this node has a different member list")
        if is_promise and not self._backend.copies.sharing.is_ruled_out:
            raise Unavailable("other nodes may use the same storage as this one")
        blobs = [Blob(name=_name(name), size=int(size)) for name, size in question["blobs"]]

        if not is_promise or not question["verify"]:
            return as_json(await self._present(blobs, is_promise=is_promise))

        async def verified() -> bytes:
            staying = [blob for blob in blobs if blob.name not in self._backend.being_deleted]
            intact = [blob async for blob in in_turns(staying) if await self._is_intact(blob)]
            names = await self._present(intact, is_promise=True)
            return as_json({"verified": names})

        return with_spaces(verified)

    async def _is_intact(self, blob: Blob) -> bool:
        """Raises Unavailable if the disk hangs, because the repair of the other node waits for this."""
        try:
            async with asyncio.timeout(VERIFY_TIMEOUT + blob.size / SLOWEST_READ):
                await self._backend.own_copies.verify(blob)
        except TimeoutError:
            raise Unavailable(f"the disk does not return blob {blob.name}") from None
        except StorageFault:
            return False
        return True

    async def _present(self, blobs: Sequence[Blob], *, is_promise: bool) -> list[str]:
        # Checked before and after: this node may begin or finish to delete a copy while it opens the files.
        leaving = self._backend.being_deleted if is_promise else set()
        held = [
            blob.name
            async for blob in in_turns(blobs)
            if blob.name not in leaving and await self._backend.has(blob)
        ]
        return [name for name in held if name not in leaving]

    async def _in_flight(self, incoming: Incoming) -> Answer:
        return as_json(sorted(await self._backend.in_flight_here()))

    async def _at_work(self, incoming: Incoming) -> Answer:
        return as_json(sorted(await self._backend.in_flight_here() - await self._backend.abandoned_here()))


def _name(name: str) -> str:
    """Check the name of a blob, because it becomes a path on the disk. Raises ValueError."""
    if NAME.fullmatch(name) is None:
        raise ValueError("invalid blob name")
    return name


async def _pieces(reader: BlobReader) -> AsyncIterator[bytes]:
    try:
        async for piece in reader:
            yield piece
    finally:
        await reader.close()
