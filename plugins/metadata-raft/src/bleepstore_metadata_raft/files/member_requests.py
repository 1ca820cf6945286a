"""Requests that prepare and follow a change of the members.

| request | effect |
|---|---|
| `POST /recount?later=` | start a round of repair. Without `later`, a file may have too few copies |
| `POST /surplus` | delete this node's copies of these new blobs, if their holders confirm theirs |
| `GET /last-copies?member=` | count the files of which only this member may have a copy |
| `PUT /drain`, `DELETE /drain` | begin or end to move all files away from this node |
| `GET /drain` | return the progress of that |
| `GET /files` | return whether this node has its files. The processes of the node ask this themselves |
| `GET /own-files` | the same, but a new node does not wait for the others |
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from pathlib import Path
from time import monotonic

from bleepstore.metadata import MetadataBusy, MetadataEngine, MetadataUnavailable
from bleepstore.storage import BackendFailed, Blob, Unavailable

from bleepstore_metadata_raft.files.blob_names import NAME
from bleepstore_metadata_raft.files.repair.copy_search import CopySearch
from bleepstore_metadata_raft.files.repair.repair_schedule import RepairSchedule
from bleepstore_metadata_raft.files.reports.copy_problems import ROUND_WAIT
from bleepstore_metadata_raft.files.reports.file_gate import file_state, gate_state
from bleepstore_metadata_raft.files.slow_answers import with_spaces
from bleepstore_metadata_raft.network.internal_http.server import Answer, Incoming, Routes, as_json


class MemberRequests:
    """The handlers of a node with files on its disk."""

    def __init__(self, schedule: RepairSchedule, metadata: MetadataEngine, drain_path: Path) -> None:
        self._schedule = schedule
        self._metadata = metadata
        self._drain_path = drain_path
        self.routes: Routes = {
            ("POST", "/recount"): self._recount,
            ("POST", "/surplus"): self._surplus,
            ("GET", "/last-copies"): self._last_copies,
            ("PUT", "/drain"): self._begin_drain,
            ("DELETE", "/drain"): self._end_drain,
            ("GET", "/drain"): self._drain,
            ("GET", "/files"): self._files,
            ("GET", "/own-files"): self._own_files,
        }

    async def _recount(self, incoming: Incoming) -> Answer:
        if "later" in incoming.query:
            self._schedule.repeat()
        else:
            self._schedule.recount()
        return b""

    async def _files(self, _: Incoming) -> Answer:
        return as_json(await gate_state(self._schedule))

    async def _own_files(self, _: Incoming) -> Answer:
        return as_json(await file_state(self._schedule))

    async def _surplus(self, incoming: Incoming) -> Answer:
        sizes = await incoming.question()
        reported = [Blob(name=name, size=int(size)) for name, size in sizes if NAME.fullmatch(name)]
        return with_spaces(partial(self._delete_surplus, reported))

    async def _delete_surplus(self, reported: Sequence[Blob]) -> bytes:
        schedule = self._schedule
        blobs = [blob for blob in reported if await schedule.backend.has(blob)]
        result = await schedule.repair.delete_surplus(blobs, CopySearch(schedule.backend))
        if result.deleted + result.substitutes < len(blobs):
            schedule.repeat()
        return as_json(None)

    async def _last_copies(self, incoming: Incoming) -> Answer:
        return with_spaces(partial(self._search, incoming.query["member"]))

    async def _search(self, member: str) -> bytes:
        search = CopySearch(self._schedule.backend)
        try:
            await self._metadata.current()
            files = await search.last_copies(self._metadata, member)
        except (MetadataBusy, MetadataUnavailable) as fault:
            raise Unavailable(str(fault)) from fault
        return as_json({"files": files, "silent": sorted(search.silent)})

    async def _begin_drain(self, _: Incoming) -> Answer:
        try:
            self._drain_path.touch(mode=0o600)
        except OSError as error:
            raise BackendFailed(f"{self._drain_path}: {error.strerror}") from error
        return b""

    async def _end_drain(self, _: Incoming) -> Answer:
        self._drain_path.unlink(missing_ok=True)
        return b""

    async def _drain(self, incoming: Incoming) -> Answer:
        schedule = self._schedule
        if "wait" in incoming.query:
            await schedule.settle(ROUND_WAIT)
        state = {
            "is_requested": self._drain_path.exists(),
            "is_draining": schedule.is_draining,
            "is_possible": schedule.backend.copies.is_leaving,
            "files": schedule.repair.count.surplus if schedule.is_current else None,
            "progress": schedule.draining.describe(monotonic()),
        }
        return as_json(state)


def shared_storage_routes() -> Routes:
    """The handlers of a node that has no files, because all nodes use the same storage."""

    async def last_copies(_: Incoming) -> Answer:
        return as_json({"files": 0, "silent": []})

    async def drain(_: Incoming) -> Answer:
        raise BackendFailed("has no files to drain, because all nodes use the same storage")

    async def files(_: Incoming) -> Answer:
        return as_json("complete")

    return {("GET", "/last-copies"): last_copies, ("GET", "/drain"): drain, ("GET", "/files"): files}
