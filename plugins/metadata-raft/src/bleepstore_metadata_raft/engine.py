"""The metadata engine of a cluster. It reads from this node's copy, and writes through the log."""

# Each node has all metadata in its own SQLite database, its *replica*. A write is a command in the *log*,
# which NATS or PostgreSQL keeps, and all nodes apply its entries in the same order. Each process of a node
# has an engine, but only the process with the *writer role* follows the log and writes the database. It
# shares the node's state with the other processes through `_horizon`.
#
# - The *members* are the nodes that have joined. The *roster* is their state according to the log.
#   `membership` is the view of it that is used to reach other nodes and to place files.
# - A member is *in service* while its *heartbeats* reach the log. Each one renews its *lease* for a few
#   seconds. A write is acknowledged after all nodes in service have applied it. So a node with a lease can
#   read from its replica alone. A *strong* read first waits for the log.
# - A node has *contact* if it is known to have had all writes a short time ago.
# - From its start until its first lease, a node is *catching up*. A power cut takes the last entries from
#   the replicas of all nodes, so only the log can tell what this one lacks.
# - *Store tasks* are background tasks that one node runs for the whole cluster. The log chooses this node.
# - *Garbage* is files that no object uses any more. This module lists them when no node in service can still
#   read them. The caller deletes this node's copies.
#
# A node refuses to start if it was removed, or if the running nodes object or are too old (`StartCheck`). It
# reports that it is not ready (`check`) if it cannot follow the log, if it is out of service while others
# serve, if it is catching up, or if it has no contact and `cluster.cut_off` is "refuse".

from __future__ import annotations

import asyncio
import contextlib
import json
import logging
import re
import sqlite3
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from contextvars import ContextVar
from functools import partial
from pathlib import Path
from time import monotonic
from typing import Any

from bleepstore.metadata import Garbage, MetadataBusy, MetadataFailed, MetadataUnavailable
from bleepstore.metadata.commands import Barrier, Command, ForgetGarbage
from bleepstore.metadata.encryption import DataKey, KeyAnswer
from bleepstore.objects.checksums import checksummer
from bleepstore.objects.storage_guard import StorageGuard
from bleepstore.sqlite.checkpoints import Checkpoints
from bleepstore.sqlite.command_queue import CommandQueue
from bleepstore.sqlite.disk_reserve import DiskReserve
from bleepstore.sqlite.engine import NO_WRITER, SqliteEngine
from bleepstore.sqlite.schema import FEATURE_LEVEL
from bleepstore.storage import Measure, Unavailable

from bleepstore_metadata_raft.log.log_contract import Log, LogUnavailable
from bleepstore_metadata_raft.log.log_entry import store_task_command
from bleepstore_metadata_raft.membership.clock_check import clock
from bleepstore_metadata_raft.membership.members import Member, Membership
from bleepstore_metadata_raft.membership.node_identity import (
    REMOVED,
    Identity,
    drain_path,
    identity,
    identity_path,
    removal_path,
)
from bleepstore_metadata_raft.membership.node_site import Site
from bleepstore_metadata_raft.membership.roster import Roster
from bleepstore_metadata_raft.network.internal_http.client import cluster_client
from bleepstore_metadata_raft.network.key_requests import ask_to_unwrap
from bleepstore_metadata_raft.network.node_discovery import Discovery
from bleepstore_metadata_raft.network.remote_processes import RemoteProcesses
from bleepstore_metadata_raft.replication.garbage import GarbageProgress
from bleepstore_metadata_raft.replication.log_hold_limit import HoldLimit
from bleepstore_metadata_raft.replication.log_holds import CopyProgress
from bleepstore_metadata_raft.replication.log_retention import Retention
from bleepstore_metadata_raft.replication.log_role import LogPlan, LogRole
from bleepstore_metadata_raft.replication.log_zones import LogZones
from bleepstore_metadata_raft.replication.reader_report import ReaderReport
from bleepstore_metadata_raft.replication.renewal import apply_while_awaited
from bleepstore_metadata_raft.replication.replica import CLUSTER, DIVERGED, NODE, Replica
from bleepstore_metadata_raft.replication.stall_watch import StallWatch
from bleepstore_metadata_raft.replication.stored_node import is_own_store, stored_node
from bleepstore_metadata_raft.replication.writer import LogWriter
from bleepstore_metadata_raft.settings import ClusterSettings
from bleepstore_metadata_raft.startup.damaged_database import DatabaseRepair, open_or_set_aside
from bleepstore_metadata_raft.startup.encryption_mode import (
    encrypts,
    has_joined,
    may_be_of_member,
    record_mode,
    record_when_proven,
)
from bleepstore_metadata_raft.startup.joining import Joining
from bleepstore_metadata_raft.startup.log_kinds import has_old_log_server, log_mismatch
from bleepstore_metadata_raft.startup.log_recovery import LogRecovery
from bleepstore_metadata_raft.startup.log_start import LogStart, starting_identity
from bleepstore_metadata_raft.startup.metadata_copy import fetch_copy, read_copy, remove_copies
from bleepstore_metadata_raft.startup.node_tls import NodeTls, load_tls
from bleepstore_metadata_raft.startup.start_check import StartCheck
from bleepstore_metadata_raft.status.cluster_status import Answer, own_status
from bleepstore_metadata_raft.status.last_contact import Contact, is_recent

SYNC_INTERVAL = 10.0
"""Seconds between two checks of the length of the log, and of the nodes that keep it."""
POLL_INTERVAL = 1.0
"""Seconds between two checks of the members, in a process that does not follow the log."""
REMOVAL_ATTEMPTS = 8
"""Number of times that the removal of a member is proposed, every :data:`POLL_INTERVAL`."""
CUT_OFF = "this node has no contact with the other nodes and may be missing their writes; check the network"
CATCHING_UP = "this node has not caught up with the Raft log since its start, and may be missing writes"
STOPPED = "this node cannot follow the Raft log; `bleepstore status` shows the cause and the fix"
PROCESS = re.compile(r"\d+-[0-9a-f]+")
"""The name of a process within its node."""

_IN_STORE_TASK = ContextVar("bleepstore_runs_once_a_store", default=False)
"""Whether the current task runs on one node for the whole store."""

log = logging.getLogger("bleepstore.cluster")


class RaftEngine(SqliteEngine):
    """The engine of one node. The process with the writer role runs the NATS server and follows the log."""

    replicated = True
    feature_level = FEATURE_LEVEL
    shares_storage = False
    """Whether all nodes use the same blobs. The storage wrapper sets this before the start."""
    storage_guard: StorageGuard | None = None
    founding_refusal = ""
    """The reason why this node must not found a cluster. The storage wrapper also sets these two."""

    def __init__(self, path: Path, cluster: ClusterSettings) -> None:
        # The log is durable. After a power cut the node applies again the entries that its database has lost.
        super().__init__(path, durable=False)
        self.inline_limit = cluster.inline_limit
        self.inline = cluster.inline_limit > 0
        self._stalls = StallWatch()
        self._cluster = cluster
        self._site = Site(cluster.weight, cluster.zone)
        self._discovery = Discovery(cluster)
        self.membership = Membership.from_peers(cluster.bind_addr, cluster.peers)
        """The configured nodes, until the log says who has joined."""
        self._identity: Identity | None = None
        self._log: Log | None = None
        self._log_plan: LogPlan | None = None
        self._roster = Roster()
        """The roster of the replica. If another process follows the log, it is read from the database."""
        self._last_roster_number: int | None = None
        self._last_roster_state: tuple[object, ...] | None = None
        """The parts of the roster from which ``membership`` was last updated."""
        self._garbage: GarbageProgress | None = None
        self._retention: Retention | None = None
        self._copy_progress: CopyProgress | None = None
        self._reserve: DiskReserve | None = None
        self._next_sync = 0.0
        self._log_zones = LogZones()
        self._polling: asyncio.Task[None] | None = None
        self.is_encrypted = encrypts(cluster, path)
        """Whether this node encrypts all traffic with the others."""
        self.tls: NodeTls
        """Only the process with the writer role has this attribute."""
        self.client = cluster_client(self.membership, cluster, is_encrypted=self.is_encrypted)
        """The client for requests to other nodes."""
        self._contact = Contact(self.client)
        self._start_check: StartCheck | None = None
        self.recovery: LogRecovery
        """Only the process with the writer role has this attribute."""
        self.hold_limit: HoldLimit
        """Only the process with the writer role has this attribute."""
        self._refusal = ""
        """The reason why the other nodes refuse this one, if it has no contact with them."""
        self._processes = RemoteProcesses(self.client, self.membership)

    async def start(self) -> None:
        """Open or create this node's copy of the metadata. A new node waits for the log."""
        # Load a library now that the first file would load otherwise. This takes up to a second on a busy
        # machine and blocks the event loop, and all nodes would wait for this one after it has entered
        # service.
        checksummer("CRC32C")

        address = await self._discovery.own_address(lambda: stored_node(self._path).members.values())
        me = Member(self.membership.me.id, address)
        self.membership.introduce(me)
        await super().start()

        node = json.loads(await self._read_note(NODE))
        is_new_database = node["run"] == self._token
        if is_new_database and not self.shares_storage:
            # The directory of the objects may also be empty, even if the cluster has objects. Shared storage
            # must not be empty, or the node would treat all objects as deleted and remove their rows.
            self.fresh = True
        self.membership.introduce(Member(node["name"], me.address))
        # `holder` names this process. With the address, `is_alive` on other nodes knows which node to ask.
        self.holder = f"{self.membership.me.address}/{self.holder}"
        self._reader_report = ReaderReport(self._reader, self._horizon)
        self._garbage = GarbageProgress(self._reader)

        if not self.is_writer:
            await self._read_members()
        await self._share_last_contact()
        self._polling = asyncio.create_task(self._poll(), name="members")
        self._stalls.start()

    @property
    def _is_starting(self) -> bool:
        """Whether :meth:`start` has not finished. The writer can also be opened later, after a failure."""
        return self._polling is None

    async def _find_writer(self) -> None:
        """At the start, wait for as long as the process with the writer role waits for the other nodes."""
        while True:
            try:
                return await super()._find_writer()
            except MetadataBusy as error:
                if not self._is_starting or str(error) != NO_WRITER:
                    raise

    async def _share_last_contact(self) -> None:
        """Share with all processes of this node the time since which it may lack writes."""
        writer = self.log_writer
        if writer is None:
            return
        current_at = await self._contact.current_at(writer.service, self.log_role)
        if current_at:  # 0 means unknown
            self._horizon.current_at = current_at

    async def _find_refusal(self) -> None:
        """Find out why this node has no contact: others that started later may refuse it."""
        refusal = ""
        if self._start_check is not None and not is_recent(self._horizon.current_at):
            try:
                await self._start_check.check(asks_itself=False, is_starting=False)
            except MetadataFailed as error:
                refusal = str(error)
        if refusal and not self._refusal:
            log.critical("this node has no contact with the other nodes: %s", refusal)
        self._refusal = refusal

    @property
    def is_cut_off(self) -> bool:
        """Whether this node may lack writes, and must refuse answers for that reason."""
        return self._horizon.is_catching_up or self._refuses_without_contact

    @property
    def may_miss_revocations(self) -> bool:
        """Whether this node must not trust its copy of the users, keys, policies and ACLs."""
        # A node that has stopped applying entries may still count as having contact.
        return self._cluster.cut_off == "refuse" and (self.is_cut_off or self._horizon.writer_failed)

    @property
    def _refuses_without_contact(self) -> bool:
        return self._cluster.cut_off == "refuse" and not is_recent(self._horizon.current_at)

    @property
    def has_lease(self) -> bool:  # type: ignore[override]  # only the log changes it
        # Read the clock, because a process that was suspended has not noticed the end of its lease.
        return clock() < self._horizon.lease_end

    @property
    def strong(self) -> bool:  # type: ignore[override]  # it depends on the state of the node
        """Whether every request must wait for the log."""
        # A node that has stopped applying entries refuses strong reads. Otherwise it would return old or
        # wrong data forever.
        if self._cluster.consistency == "strong" or self._horizon.writer_failed:
            return True
        # The others may have written without this node while it was suspended, as in a paused VM.
        return not self.has_lease and self._stalls.has_stalled and self._cluster.cut_off == "refuse"

    @property
    def has_contact(self) -> bool:
        """Whether this node had all writes of the others a short time ago."""
        return is_recent(self._horizon.current_at)

    @property
    def level(self) -> int:
        """The feature level of the cluster."""
        return self._reader.feature_level()

    @property
    def log_writer(self) -> LogWriter | None:
        """The writer, in the process with the writer role."""
        return self._writer if isinstance(self._writer, LogWriter) else None

    @property
    def log(self) -> Log | None:
        """The log, in the process with the writer role."""
        return self._log

    @property
    def log_role(self) -> LogRole | None:
        """The role of this node if NATS keeps the log, in the process with the writer role."""
        return None if self._log_plan is None else self._log_plan.role

    async def other_addresses(self) -> set[str]:
        """The addresses of the other members and of the configured peers."""
        return await self._discovery.others(self.membership)

    @property
    def disk_fault(self) -> str:
        """The reason why this node cannot write its database or its copy of the log, if there is one."""
        if self._reserve is not None and not self._reserve.keep():
            return "the disk is full"
        return "" if self._log is None else self._log.fault

    async def _read_note(self, name: str) -> str:
        """Read the JSON in which the replica stores the state of this node or of the cluster."""
        return await self._reader.long(
            lambda db: str(db.execute("SELECT value FROM notes WHERE name = ?", (name,)).fetchone()[0])
        )

    async def _poll(self) -> None:
        """Check the members regularly. The process that follows the log also limits its length."""
        while True:
            await asyncio.sleep(POLL_INTERVAL)
            if isinstance(self._writer, LogWriter):
                self._horizon.lag = self._writer.service.lag
            try:
                await self._share_last_contact()
                if not self.is_writer:
                    await self._read_members()
                elif self._log is not None and self._retention is not None and monotonic() > self._next_sync:
                    # Set this first, so that a failed attempt also waits for the whole interval.
                    self._next_sync = monotonic() + SYNC_INTERVAL
                    await self._find_refusal()
                    await self._retention.sync()
                    if self.runs_store_tasks:
                        await self._retention.cut()
                        servers = [f"{id}-{member.disk}" for id, member in self._roster.members.items()]
                        await self._log.adapt_copies(servers)
                        await self._log_zones.spread(self._log, self._roster)
            except LogUnavailable as error:
                log.debug("cannot truncate the Raft log right now: %s", error)
            except Exception:
                log.exception("cannot check the membership or length of the Raft log; retrying")

    async def _read_members(self) -> None:
        self._roster.load(json.loads(await self._read_note(CLUSTER)))
        self._update_membership(self._roster)

    def _update_membership(self, roster: Roster) -> None:
        self.membership.healed = roster.healed

        # If a node returns before it was taken out of service, maybe only its address has changed.
        addresses = [member.address for member in roster.members.values()]
        state = (roster.number, roster.serving, roster.draining, addresses)
        if state == self._last_roster_state:
            return

        have_members_changed = roster.number != self._last_roster_number
        if have_members_changed:
            # Adapt the log at the next poll. The NATS server of a removed member counts for the majority
            # until it is removed itself.
            self._next_sync = 0.0
        self._last_roster_number = roster.number
        self._last_roster_state = state

        members = [Member(name, member.address) for name, member in roster.members.items()]
        out_of_service = roster.members.keys() - roster.serving
        self.membership.update(members, roster.number, out_of_service, roster.draining, roster.sites)
        self._processes.set_out_of_service(
            member.address for member in members if member.id in out_of_service
        )

    async def check(self) -> None:
        """Check that this node is ready. Raises MetadataUnavailable if clients should use another node."""
        if isinstance(self._writer, LogWriter) and self._writer.halt and not self._writer.has_failed:
            raise MetadataUnavailable(self._writer.halt)
        if self._horizon.writer_failed:
            node = json.loads(await self._read_note(NODE))
            diverged_at = node.get("diverged")
            if diverged_at is not None:
                raise MetadataUnavailable(DIVERGED.format(index=diverged_at))
            raise MetadataUnavailable(STOPPED)

        await super().check()
        if self._horizon.is_apart:
            raise MetadataUnavailable("this node is out of service, and other nodes are in service")
        if self._refuses_without_contact:
            raise MetadataUnavailable(self._refusal or CUT_OFF)
        if self._horizon.is_catching_up:
            raise MetadataUnavailable(CATCHING_UP)

    @property
    def node(self) -> str:
        """The id of the node, as in ``bleepstore cluster status``."""
        return identity(identity_path(self._path), self._cluster.node_id).id

    @property
    def nodes(self) -> Mapping[str, bool]:
        """Whether each member is in service, according to the log."""
        return {name: member.in_service for name, member in sorted(self._roster.members.items())}

    async def measures(self) -> Sequence[Measure]:
        """Measures of the node's database and of the cluster."""
        members = self._roster.members
        serving = self._roster.serving
        return (
            *await super().measures(),
            Measure(name="members", value=len(members), help="Nodes in the cluster."),
            Measure(name="members_in_service", value=len(serving), help="Nodes that are in service."),
            Measure(
                name="lag_entries",
                value=self._horizon.lag,
                help="Raft log entries that other nodes have applied and this node has not.",
            ),
        )

    async def _open_writer(self) -> CommandQueue:
        """Start the log, open the database, and join the cluster. Raises MetadataFailed."""
        if removal_path(self._path).exists():
            raise MetadataFailed(f"this node cannot start: {REMOVED}")

        remove_copies(self._path)  # left over from transfers of the database between nodes
        if self._is_starting:
            # The other nodes may have written since the last run of this node.
            self._horizon.current_at = 0
            self._horizon.lease_end = 0
            self._horizon.is_catching_up = True

        is_new = not has_joined(self._path)
        if is_new and may_be_of_member(self._path):
            # With an identity, this node could not be told from a member that does not encrypt.
            record_mode(self._path, is_encrypted=self.is_encrypted)

        # Ask the running nodes first, so that a node that they refuse writes nothing to the log.
        self._identity = starting_identity(self._path, self._cluster.node_id)
        await self._discovery.find_own_entries()
        others = self.other_addresses
        if self._start_check is None:
            address = self.membership.me.address
            self.tls = await load_tls(self._cluster, self._path, address, is_encrypted=self.is_encrypted)
            mismatch = partial(log_mismatch, self._cluster, self.tls.nats)
            is_old = partial(has_old_log_server, self._cluster, self.tls.nats)
            stored = stored_node(self._path).members
            members = [address for name, address in stored.items() if name != self._identity.full]
            self._start_check = StartCheck(
                self.client, self._identity, others, mismatch, is_old, stored_members=members
            )
        await self._start_check.check(asks_itself=self._is_starting, is_starting=self._is_starting)

        if self._log is None:
            self._log, self._log_plan = await LogStart(
                cluster=self._cluster,
                identity=self._identity,
                database=self._path,
                client=self.client,
                tls=self.tls,
                discovery=self._discovery,
                start_check=self._start_check,
                founding_refusal=self.founding_refusal,
            ).make_log()
            await self._log.start()
        if is_new:
            # The writer makes this node a member, and a member without a record would use plain text.
            record_mode(self._path, is_encrypted=self.is_encrypted)

        if self._is_starting:
            # A damaged database is replaced by an empty one, if another node confirms that this is a member.
            writer = await open_or_set_aside(self._path, super()._open_writer, self._start_check)
        else:
            writer = await super()._open_writer()
        assert isinstance(writer, LogWriter)

        try:
            self.recovery = LogRecovery(writer, self._log, self.client, self._path, others, self._report_halt)
            repair = DatabaseRepair(writer, self._path, self._fetch)
            writer.run_until_stop(self.recovery.run(), repair.run(), self.hold_limit.run())
            if self.is_encrypted:
                writer.run_until_stop(record_when_proven(self._path, self.client, lambda: self.has_lease))
            await Joining(
                cluster=self._cluster,
                tls=self.tls.http,
                log=self._log,
                role=self.log_role,
                may_found=self._may_found,
                start_check=self._start_check,
                other_addresses=others,
            ).wait(writer, is_starting=self._is_starting)
            await repair.before_start()
        except BaseException:
            await self._close_writer(writer)
            raise
        return writer

    def _report_halt(self, is_halted: bool) -> None:
        self._horizon.writer_failed = is_halted

    @property
    def _may_found(self) -> bool:
        return self._log_plan is None or self._log_plan.may_found

    def _make_writer(
        self, connection: sqlite3.Connection, reserve: DiskReserve, checkpoints: Checkpoints
    ) -> CommandQueue:
        assert self._log is not None
        assert self._identity is not None
        replica = Replica(
            connection,
            self._committed,
            name=self._identity.id,
            run=self._token,
            known_level=self.feature_level,
        )

        def share_state() -> None:
            self._horizon.absent_at = writer.absences.absent_at
            self._horizon.lease_end = max(writer.service.lease_end, 0)
            if self._horizon.is_catching_up and writer.service.is_serving(clock()):
                self._horizon.current_at = writer.service.read_back  # the next poll may be a second away
                self._horizon.is_catching_up = False
            is_apart = writer.service.is_apart(clock())  # others are in service, and this node is not
            if is_apart != self._horizon.is_apart:
                self._horizon.is_apart = is_apart
            self._update_membership(replica.roster)

        def record_failure() -> None:
            if writer.service.is_removed:
                # This file makes `_open_writer` refuse, even after a restart.
                removal_path(self._path).touch(mode=0o600)
            self._writer_failed()

        self._roster = replica.roster
        self._reserve = reserve
        self._retention = Retention(self._log, replica, self._path, self._cluster.log_bytes)

        writer = LogWriter(
            connection,
            reserve,
            self._log,
            replica,
            address=self.membership.me.address,
            disk=self._identity.disk,
            site=self._site,
            report=self._report,
            fetch=self._fetch,
            changed=share_state,
            empty_log=checkpoints.empty_log,
            failed=record_failure,
            may_found=self._may_found,
        )
        self._copy_progress = writer.holds.own_copy
        self.hold_limit = HoldLimit(writer.holds, self._log, self.client, self._path, self._cluster.log_bytes)
        writer.service.earlier_runs.update(
            name for (name,) in connection.execute("SELECT name FROM log_writers")
        )
        return writer

    async def _fetch(self, *, wait: bool) -> Path:
        """Download a copy of another node's database."""
        addresses = await self.other_addresses()
        is_source = partial(is_own_store, self._path)  # the peers may include nodes of another store
        return await fetch_copy(
            self.client, addresses, self._path, wait=wait, progress=self._copy_progress, is_source=is_source
        )

    def copy(self, *, of_new_log: bool = False) -> AsyncIterator[bytes]:
        """A copy of this node's database for another node. Raises Unavailable if it may be old.

        ``of_new_log``: the other node has an earlier generation of the log, so any copy is newer.
        """
        writer = self._writer
        is_current = isinstance(writer, LogWriter) and (of_new_log or writer.service.is_serving(clock()))
        if not is_current:
            raise Unavailable("this node is not in service")
        return read_copy(self._path)

    def _report(self) -> Mapping[str, Any]:
        """The progress of this node for its heartbeat. It limits what the other nodes may delete."""
        flags = {"draining": 1} if drain_path(self._path).exists() else {}
        if self.client.tls is not None:
            flags["tls"] = 1  # see ``first_start``
        if self._garbage is None:  # the engine is still starting
            return flags

        durable = 0
        if self._retention is not None:
            durable = self.hold_limit.limit(self._retention.durable)
        return {
            **self._reader_report.heartbeat_values(),
            "removed": self._garbage.seq,
            "durable": durable,
            "healed": sorted(self.membership.healed_here),
            **flags,
        }

    async def garbage(self, limit: int, *, after: tuple[int, str] = (0, "")) -> Sequence[Garbage]:
        """Garbage that no node reads any more, and whose copies this node has not deleted yet."""
        assert self._garbage is not None
        # A request on another node may read this node's copy, so the readers of that node count as well.
        oldest_read_here = self._horizon.oldest()
        oldest_read_elsewhere, kept_elsewhere = self._roster.unread_garbage(besides=self.membership.me.id)
        oldest = min(oldest_read_here, oldest_read_elsewhere)

        def without_kept(records: Sequence[Garbage]) -> Sequence[Garbage]:
            return [record for record in self._without_kept(records) if record.seq not in kept_elsewhere]

        return await self._garbage.page(oldest, limit, after, without_kept)

    async def forget_garbage(self, command: ForgetGarbage, *, everywhere: bool) -> None:
        """Report deleted copies with the next heartbeat.

        When all nodes have deleted their copies, the replicas delete the records. ``everywhere``: this is
        already the case, and the records are deleted now.
        """
        assert self._garbage is not None
        if everywhere:
            with self.for_store_tasks():
                await self.apply(command)
        else:
            await self._garbage.removed(command.blobs, self._horizon.seq)

    @property
    def runs_store_tasks(self) -> bool:
        """Whether this process is the writer of the chosen node: the first in service, by name."""
        if not self.is_writer or self._horizon.is_catching_up:
            # An old replica may still have a lifecycle rule that was deleted, or lack a member.
            return False
        return self._roster.chosen == self.membership.me.id

    @contextlib.contextmanager
    def for_store_tasks(self) -> Iterator[None]:
        """Mark the commands in the block, so that they apply only while this node runs the store tasks."""
        token = _IN_STORE_TASK.set(True)
        try:
            yield
        finally:
            _IN_STORE_TASK.reset(token)

    async def apply(self, command: Command) -> Any:
        """Run one command on all nodes."""
        if _IN_STORE_TASK.get():
            if not self.runs_store_tasks:
                raise MetadataBusy("another node runs the tasks of the store now")
            # The log may choose another node before the command arrives. So the command names the entry that
            # chose this node, and the replicas refuse it if that choice is outdated.
            command = store_task_command(self._roster.choice, command)
        return await self._apply_while_awaited(command)

    async def _apply_while_awaited(self, command: Command) -> Any:
        return await apply_while_awaited(command, self._submit, self._horizon)

    async def _release(self) -> None:
        self._stalls.stop()
        if self._polling is not None:
            self._polling.cancel()
            await asyncio.wait((self._polling,))
        await super()._release()
        self.client.close()
        if self._log is not None:
            await self._log.stop()

    async def current(self) -> None:
        """Wait until this node has all writes that were acknowledged before this call."""
        # The barrier is an empty entry that is proposed after this call. All waiting calls share one entry.
        await self._apply_while_awaited(Barrier(id="", at=0))

    async def status(self) -> Answer:
        """The status of this node and its log. Only for the process with the writer role."""
        assert isinstance(self._writer, LogWriter)
        assert self._log is not None
        status = await own_status(self._writer, self._log, self.membership)
        # Other nodes also recognize the release by this field: see `old_nodes`.
        return {**status, "catching_up": self._horizon.is_catching_up}

    async def remove_member(self, node: str) -> None:
        """Remove a node that will not return. Raises Unavailable if it is in service."""
        assert isinstance(self._writer, LogWriter)
        for _ in range(REMOVAL_ATTEMPTS):
            if node not in self._roster.members:
                return
            self._writer.remove(node)
            await asyncio.sleep(POLL_INTERVAL)

        if self.membership.in_service(node):
            raise Unavailable("the node is in service: stop it first")
        raise Unavailable("the Raft log is not accepting entries; try again later")

    async def is_alive(self, holder: str) -> bool:
        """Whether a process of any node is alive."""
        address, _, process = holder.rpartition("/")
        if address == self.membership.me.address:
            return await self.is_alive_here(process)
        return await self._processes.is_alive(address, process)

    async def ask_nodes_to_unwrap(self, key: DataKey) -> Sequence[KeyAnswer]:
        """Ask all members to decrypt a data key. Omits this node if only a CLI command runs on it."""
        own_id = self.membership.me.id
        members = [member for member in self.membership.members if self.attached or member.id != own_id]
        return await ask_to_unwrap(self.client, members, key)

    async def is_alive_here(self, process: str) -> bool:
        """Whether a process of this node is alive. Raises ValueError if the name is invalid."""
        if PROCESS.fullmatch(process) is None:
            raise ValueError("invalid process name")
        return await super().is_alive(process)
