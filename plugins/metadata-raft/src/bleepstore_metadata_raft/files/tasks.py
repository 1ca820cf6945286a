"""The storage wrapper, the background tasks, and the check of files."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Iterable
from pathlib import Path

from bleepstore.exchange import Services
from bleepstore.metadata import MetadataEngine
from bleepstore.plugin import StorageWrapper
from bleepstore.problems import Problem
from bleepstore.settings import ConfigError, Settings
from bleepstore.storage import ForwardingBackend, StorageBackend

from bleepstore_metadata_raft.engine import RaftEngine
from bleepstore_metadata_raft.files.blob_requests import BlobRequests
from bleepstore_metadata_raft.files.copy_notes import CopyNotes
from bleepstore_metadata_raft.files.free_space import FreeSpace
from bleepstore_metadata_raft.files.member_requests import MemberRequests, shared_storage_routes
from bleepstore_metadata_raft.files.place_guard import PlaceGuard, place_routes
from bleepstore_metadata_raft.files.repair.repair_schedule import RepairSchedule
from bleepstore_metadata_raft.files.reports.copy_problems import copy_problems
from bleepstore_metadata_raft.files.spread_backend import SpreadBackend
from bleepstore_metadata_raft.log.log_contract import Generation
from bleepstore_metadata_raft.membership.node_identity import drain_path
from bleepstore_metadata_raft.network.internal_http.server import (
    Answer,
    Incoming,
    InternalServer,
    Routes,
    as_json,
)
from bleepstore_metadata_raft.network.key_requests import key_routes
from bleepstore_metadata_raft.problems.log_rescue import LogRescue
from bleepstore_metadata_raft.problems.single_writer import founding_refusal
from bleepstore_metadata_raft.problems.unfinished_upgrade import upgrade_routes
from bleepstore_metadata_raft.settings import ClusterSettings
from bleepstore_metadata_raft.status.log_gate import LogGate
from bleepstore_metadata_raft.status.other_nodes import problem_routes


def may_be_shared(settings: Settings) -> bool:
    """Whether nodes could use the same storage without knowing it. ``local`` locks its folder."""
    return settings.storage.backend != "local"


def wrapper(settings: Settings) -> StorageWrapper:
    """A wrapper that spreads blobs on local disks over the nodes. Shared storage needs no wrapper."""

    def wrap(storage: StorageBackend, metadata: MetadataEngine) -> StorageBackend:
        if not isinstance(metadata, RaftEngine):
            return storage
        metadata.storage_guard = PlaceGuard(settings, metadata, storage)
        metadata.founding_refusal = founding_refusal(settings)
        if storage.capabilities.shared:
            metadata.shares_storage = True
            return storage
        replicas = settings.storage.replicas
        sync = settings.storage.sync
        if not 1 <= sync <= replicas:
            raise ConfigError("storage.sync: must be between 1 and storage.replicas")
        database = settings.sections["metadata.raft"].path
        notes = CopyNotes(Path(f"{database}-copies"))
        cluster: ClusterSettings = settings.sections["cluster"]
        free_space = FreeSpace(storage, notes.folder.parent, cluster.log_bytes)
        return SpreadBackend(
            storage,
            metadata.client,
            notes,
            free_space,
            replicas=replicas,
            sync=sync,
            may_be_shared=may_be_shared(settings),
        )

    return wrap


def _spread(services: Services) -> SpreadBackend | None:
    """The backend of :func:`wrapper`, which may be inside the wrappers of other plugins."""
    storage = services.storage
    while isinstance(storage, ForwardingBackend) and not isinstance(storage, SpreadBackend):
        storage = storage.backend
    return storage if isinstance(storage, SpreadBackend) else None


def _schedule(services: Services) -> RepairSchedule | None:
    """The rounds of this node, or ``None`` if all nodes use the same storage."""
    if RepairSchedule not in services.shared and (backend := _spread(services)) is not None:
        assert isinstance(services.metadata, RaftEngine)
        cluster: ClusterSettings = services.settings.sections["cluster"]
        heal_after = math.inf if cluster.heal_after == "off" else cluster.heal_after / 1000
        services.shared[RepairSchedule] = RepairSchedule(backend, services.metadata, heal_after=heal_after)
    return services.shared.get(RepairSchedule)


async def serve(services: Services) -> None:
    """Answer requests of other nodes until cancelled."""
    metadata = services.metadata
    schedule = _schedule(services)
    assert isinstance(metadata, RaftEngine)

    async def alive(incoming: Incoming) -> Answer:
        return as_json(await metadata.is_alive_here(incoming.name))

    async def status(_: Incoming) -> Answer:
        return as_json(await metadata.status())

    async def remove(incoming: Incoming) -> Answer:
        await metadata.remove_member(incoming.name)
        return b""

    async def copy(incoming: Incoming) -> Answer:
        return metadata.copy(of_new_log=incoming.name == "new-log")

    async def log_position(_: Incoming) -> Answer:
        return as_json(metadata.recovery.position())

    async def restart_log(incoming: Incoming) -> Answer:
        await metadata.recovery.begin(Generation(**await incoming.question()))
        return b""

    routes: Routes = {
        ("GET", "/alive"): alive,
        ("GET", "/status"): status,
        ("DELETE", "/members"): remove,
        ("GET", "/copy"): copy,
        ("GET", "/log"): log_position,
        ("POST", "/log"): restart_log,
        **LogRescue(services).routes,
        **upgrade_routes(metadata),
        **problem_routes(services.problems),
        **key_routes(services),
        **place_routes(services),
    }
    if schedule is None:
        routes = {**routes, **shared_storage_routes()}
    else:
        members = MemberRequests(
            schedule, metadata, drain_path(services.settings.sections["metadata.raft"].path)
        )
        routes = {**routes, **BlobRequests(schedule.backend).routes, **members.routes}
    assert metadata.log is not None
    log_gate = LogGate(metadata.log, metadata.membership)
    own_files = routes["GET", "/files"]

    async def files(incoming: Incoming) -> Answer:
        return await own_files(incoming) if await log_gate.is_open() else as_json("fetching")

    routes = {**routes, ("GET", "/files"): files}
    cluster: ClusterSettings = services.settings.sections["cluster"]
    tls = metadata.tls.http
    membership = metadata.membership
    secret = metadata.client.secret
    server = InternalServer(membership.me.id, secret, routes, tls, is_in_service=membership.in_service)
    async with server.listen(cluster.bind_addr):
        await asyncio.Event().wait()


async def repair(services: Services) -> None:
    """Repair copies until cancelled."""
    if (schedule := _schedule(services)) is not None:
        await schedule.run()


async def probe_storage(services: Services) -> None:
    """Test whether other nodes use the same storage, until cancelled."""
    if (schedule := _schedule(services)) is not None:
        await schedule.backend.copies.sharing.watch(ruled_out=schedule.repeat)


async def file_problems(services: Services) -> Iterable[Problem]:
    """The problems of the copies on this node."""
    schedule = _schedule(services)
    return () if schedule is None else await copy_problems(schedule)
