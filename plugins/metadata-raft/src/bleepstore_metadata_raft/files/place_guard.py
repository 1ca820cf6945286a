"""Notices members that use another storage than this node, and keeps the rows of their objects.

Two places can have a marker of one store: release 0.8 let each founder create one, and a marker can be
copied. So after each start of either node, this node asks each member for objects that it can see itself.
The member is *separate* if the two see different objects. The results are kept in a file, for the other
processes and for the time in which a member is down.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import secrets
from collections.abc import AsyncIterator, Iterable, Sequence
from dataclasses import asdict
from pathlib import Path
from typing import cast

from bleepstore.exchange import Services
from bleepstore.interprocess.status_files import write_status_file
from bleepstore.metadata import BucketRecord, ObjectEntry
from bleepstore.problems import Problem
from bleepstore.settings import Settings
from bleepstore.storage import StorageBackend, StorageFault, Unavailable
from bleepstore.storage._cloud_bucket import cloud_of, is_private
from bleepstore.storage.native import NativeBackend

from bleepstore_metadata_raft.engine import RaftEngine
from bleepstore_metadata_raft.files.storage_founding import StorageStart, read_founding
from bleepstore_metadata_raft.files.storage_place import Place, ask_place, own_place
from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.network.internal_http.server import Answer, Incoming, Routes, as_json

SAMPLE_SIZE = 10
"""Number of objects that are compared if the backend cannot write a test object."""
VISIBLE_AFTER = 2.0
"""Seconds that a service gets to show a new object to its other clients."""


class PlaceGuard:
    """The ``StorageGuard`` of a node."""

    def __init__(self, settings: Settings, engine: RaftEngine, storage: StorageBackend) -> None:
        self._settings = settings
        self._engine = engine
        self._storage = storage
        self._path = Path(settings.sections["metadata.raft"].path).parent / "status" / "storage-places.json"
        self._run = secrets.token_hex(8)
        self._sharing_runs: set[str] = set()
        """The runs of other nodes that are known to share the storage with this run."""
        self._results: dict[str, Place | None] | None = None
        """The results of this process. Writing the file can fail."""

    async def start(self, storage: StorageBackend) -> None:
        """Start the backend, if it is that of the other nodes. Raises ConfigError, StorageFault."""
        await StorageStart(self._engine, storage, await self._place()).run()

    async def _place(self) -> Place:
        return await own_place(self._settings, self._storage)

    async def check_adoption(self, name: str, *, is_missing: bool) -> None:
        """Raise Unavailable if an object may differ from its row only in this node's storage."""
        results = self._read_results()
        if any(results.values()):
            raise Unavailable(f"{name}: may be in another node's storage; see `bleepstore status`")
        if not is_missing:
            return

        # A member may have restarted with other settings since the last comparison, so all are asked.
        engine = self._engine
        founding, _ = await read_founding(engine)
        serving = self._serving_members()
        answers = await asyncio.gather(*(ask_place(engine.client, member, [name]) for member in serving))
        answered = {member.id: answer for member, answer in zip(serving, answers, strict=True) if answer}
        for member in engine.membership.others:
            if member.id in answered:
                if answered[member.id].present:
                    raise Unavailable(f"{name}: is missing in this node's storage, but {member.id} finds it")
            elif founding is None and member.id not in results:
                raise Unavailable(
                    f"{name}: is missing, but node {member.id} has not confirmed that it uses the same "
                    "storage; start, upgrade or remove that node"
                )

    def _serving_members(self) -> list[Member]:
        membership = self._engine.membership
        return [member for member in membership.others if membership.in_service(member.id)]

    # --- requests of other nodes ------------------------------------------------------------------------

    @property
    def routes(self) -> Routes:
        return {("POST", "/place"): self._answer}

    async def _answer(self, incoming: Incoming) -> Answer:
        question = await incoming.question()
        present = await self._present(question["names"])
        return as_json({"place": asdict(await self._place()), "run": self._run, "present": sorted(present)})

    async def _present(self, names: Sequence[str]) -> set[str]:
        """The objects that this node's storage has. Raises StorageFault."""
        if not self._storage.capabilities.shared:
            return set()
        return {name for name in names if await self._has_object(name)}

    async def _has_object(self, name: str) -> bool:
        cloud = cloud_of(self._storage)
        if cloud is not None and is_private(name):  # `stat` finds only the objects of clients
            page = await cloud.read_page(name, "", None, 1, by_folder=False)
            return bool(page.objects)
        return await cast("NativeBackend", self._storage).stat(name) is not None

    # --- comparisons ------------------------------------------------------------------------------------

    async def problems(self) -> Iterable[Problem]:
        """Compare the storage with that of the members, and report those that are separate."""
        if not self._storage.capabilities.shared:
            return ()
        with contextlib.suppress(StorageFault):  # the check of the storage reports it
            await self._compare_members()
        separate = {node: place for node, place in self._read_results().items() if place is not None}
        return (separate_storage(await self._place(), separate),) if separate else ()

    async def _compare_members(self) -> None:
        members = self._serving_members()
        answers = await asyncio.gather(*(ask_place(self._engine.client, member) for member in members))
        for member, answer in zip(members, answers, strict=True):
            if answer is None or answer.run in self._sharing_runs:
                continue
            is_separate = not answer.place.is_shared or await self._is_separate(member)
            if is_separate is None:
                continue
            self._write_results({**self._read_results(), member.id: answer.place if is_separate else None})
            if not is_separate:
                self._sharing_runs.add(answer.run)

    async def _is_separate(self, member: Member) -> bool | None:
        """Whether a member sees other objects than this node. ``None``: this is not known yet."""
        async with self._sample() as names:
            for delay in (0, VISIBLE_AFTER):  # only a difference that lasts counts
                await asyncio.sleep(delay)
                present = await self._present(names)
                answer = await ask_place(self._engine.client, member, names)
                if answer is None or present != await self._present(names):
                    return None
                if answer.present == present:
                    return False if present else None
        return True

    @contextlib.asynccontextmanager
    async def _sample(self) -> AsyncIterator[Sequence[str]]:
        """The names to compare during the block: a new test object, or else some objects of clients."""
        cloud = cloud_of(self._storage)
        if cloud is None:
            yield await self._object_names()
            return
        name = f"{cloud.test_folder}{secrets.token_hex(16)}"
        await cloud.calls.run(cloud.place, cloud.write_test_object, name)
        try:
            yield [name]
        finally:
            await cloud.calls.run(cloud.place, cloud.delete_test_object, name)

    async def _object_names(self) -> list[str]:
        storage = cast("NativeBackend", self._storage)
        names = list[str]()
        for bucket in (await self._engine.all_buckets(after="", limit=1000)).entries:
            assert isinstance(bucket, BucketRecord)
            limit = SAMPLE_SIZE - len(names)
            if not limit:
                break
            page = await self._engine.list_objects(bucket.id, prefix="", delimiter="", after="", limit=limit)
            keys = [entry.key for entry in page.entries if isinstance(entry, ObjectEntry)]
            names += [storage.name_of(bucket.name, key) for key in keys]
        return names

    def _read_results(self) -> dict[str, Place | None]:
        """For each member that was compared: its place if it is separate, and otherwise ``None``."""
        results = self._results
        if results is None:
            try:
                stored = json.loads(self._path.read_bytes())
                results = {node: Place(**place) if place else None for node, place in stored.items()}
            except (OSError, ValueError, TypeError, AttributeError):
                return {}
        members = {member.id for member in self._engine.membership.others}
        return {node: place for node, place in results.items() if node in members}

    def _write_results(self, results: dict[str, Place | None]) -> None:
        if results == self._results:
            return
        self._results = results
        stored = {node: asdict(place) if place else None for node, place in results.items()}
        with contextlib.suppress(OSError):  # the other processes still ask the members
            write_status_file(self._path, json.dumps(stored).encode())


def separate_storage(own: Place, separate: dict[str, Place]) -> Problem:
    others = ", ".join(f"{node} uses {place}" for node, place in sorted(separate.items()))
    setting = own.differing_setting(next(iter(separate.values())))
    return Problem(
        kind="separate-storage",
        severity="critical",
        text=f"The nodes do not share their storage: this node uses {own}, and {others}. Each object can be "
        "read only through the nodes that use the place to which it was written.",
        remedy="Stop the nodes with the wrong setting. Copy their objects to the right place, without "
        "`.bleepstore/`, and keep the newer one if both places have a key. Then correct "
        f"{setting} on these nodes, and start them.",
    )


def place_guard(services: Services) -> PlaceGuard | None:
    return getattr(services.metadata, "storage_guard", None)


def place_routes(services: Services) -> Routes:
    guard = place_guard(services)
    return {} if guard is None else guard.routes


async def place_problems(services: Services) -> Iterable[Problem]:
    guard = place_guard(services)
    return () if guard is None else await guard.problems()
