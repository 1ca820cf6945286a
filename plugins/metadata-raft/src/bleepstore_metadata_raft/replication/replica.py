"""The *replica*: this node's database, which is the result of all entries of the log, applied in order.

An entry has an *index* in the log. It contains commands, or a *note* about a node, such as a heartbeat.
``seq`` counts the commands that have changed something. Notes change the *roster*, which lists the members
and their progress. The table ``notes`` is something else: the replica stores its own state in it.

All nodes must get the same result. So each keeps a running hash of the entries and of ``seq``, the *chain*,
and compares it with the hashes in the heartbeats of the others. A node that differs from most of them has
*diverged*. It records this and stops, and refuses to start with this database again. A node also stops if it
has the data of another store, or if its release does not know the cluster's feature level.

The replica deletes data on its own in two cases:

- With each heartbeat, it deletes records of garbage whose files all members have deleted.
- :meth:`Replica.replace` overwrites the database with a copy from another node. It refuses a copy that
  belongs to another store, or lacks writes that this node has applied. It refuses any copy if the node has
  data and is not a member, as after a restore.

An operator can restart a broken log. Each restart begins a new *generation* of the log.
"""

from __future__ import annotations

import contextlib
import json
import logging
import sqlite3
import traceback
from collections.abc import Callable, Iterator, Sequence
from dataclasses import asdict, dataclass, field
from hashlib import sha256
from pathlib import Path
from typing import Any, NoReturn

from bleepstore.metadata import MetadataBusy, MetadataFailed, Refused
from bleepstore.metadata.commands import Command, ForgetGarbage
from bleepstore.sqlite.apply.machine import State
from bleepstore.sqlite.checksums.damaged_values import DamagedRow
from bleepstore.sqlite.checksums.row_checksums import checked_rows, maintain_checksums
from bleepstore.sqlite.command_queue import CommandOutdated
from bleepstore.sqlite.disk_reserve import spends
from bleepstore.sqlite.feature_levels import log_level
from bleepstore.sqlite.schema import FEATURE_LEVEL, connect, open_writer
from bleepstore.storage.disk_files import is_present

from bleepstore_metadata_raft.log.log_contract import Generation
from bleepstore_metadata_raft.log.log_entry import Entry, StoreTaskCommand
from bleepstore_metadata_raft.membership.roster import Roster

log = logging.getLogger("bleepstore.cluster")

CLUSTER = "cluster"
"""The row of ``notes`` with the members. It is equal on all nodes."""
NODE = "cluster_node"
"""The row of ``notes`` with this node's id, and the run of its server that created the database."""
CHAIN = "cluster_chain"
"""The row of ``notes`` with the hash of all entries so far."""
LAST_ENTRY = "cluster_entry"
"""The row of ``notes`` with index and hash of the last entry. Up to 0.3, it is missing or stale."""
GENERATION = "cluster_log"
"""The row of ``notes`` with the generation of the log, unless it is the first."""
GENERATION_LEVEL = 11
"""The feature level of a cluster that has started its log again."""
SET_ASIDE = (
    "stop this node, move metadata.db* out of its data directory, and start it: it then copies the metadata "
    "from another node. Keep the moved files, because any writes unique to this node remain only in them"
)
DIVERGED = (
    "this node's metadata differs from that of most other nodes, starting at log entry {index} or earlier; "
    f"if other nodes are in service, {SET_ASIDE}"
)
CHOOSE_DATA = (
    "To run the cluster with this node's data, stop the other nodes and move their data directories "
    "elsewhere (if this node has left the cluster, only their metadata.db*, because it needs their files). "
    "Then start all nodes with a new log: with PostgreSQL, set cluster.dsn to a new, empty database; with "
    "NATS, first run `bleepstore cluster leave DIR` on this node. To join the cluster without this data, "
    "move this node's data directory elsewhere. Keep whatever you move: it may be the only copy"
)
OTHER_STORE = f"this node has the data of store {{own}}, but the cluster is store {{cluster}}. {CHOOSE_DATA}"
OTHER_LOG = (
    "this node's data was restored or comes from a single server, but the cluster's log began without it and "
    f"would replace it. {CHOOSE_DATA}"
)
LATE = "the command did not reach the Raft log in time"
MAX_HASHES = 10_000
"""Number of entries whose hashes are kept for comparison with other nodes."""

GARBAGE_BATCH = 1000
"""Maximum number of garbage records that are deleted with one heartbeat."""


class BaseMissing(Exception):
    """The store had data before its log began, so this node must copy the database of another node."""


class CopyTooOld(Exception):
    """A copy of another node's database lacks entries that this node has applied."""


class Diverged(Exception):
    """The metadata of this node differs from that of most other nodes."""


class ReleaseTooOld(Exception):
    """The other nodes use features of a newer release."""


class OtherStore(Exception):
    """This node's database belongs to another store, or has data with which the log did not begin."""


@dataclass(slots=True)
class Applied:
    """The effect of an entry."""

    entry: Entry
    index: int
    skipped: bool = False
    """The entry was already applied, or a later one of its writer was."""
    valid: bool = False
    """Whether the roster accepted the note."""
    serving: frozenset[str] = frozenset()
    """The nodes that were in service at this entry."""
    results: list[tuple[Any, Exception | None]] = field(default_factory=list)
    """Result or refusal of each command."""


class Replica:
    """The database of one node. Only the log changes its content.

    The follower decides who uses the connection. Two threads would deadlock: one waits for the interpreter
    lock in the SQL function that computes checksums, and the other for the mutex of the connection.
    """

    def __init__(
        self,
        connection: sqlite3.Connection,
        committed: Callable[[int, int], None],
        *,
        name: str,
        run: str,
        known_level: int = FEATURE_LEVEL,
    ) -> None:
        """Load the state of the database. Raises MetadataFailed if it has diverged.

        ``committed`` is called with the new ``seq`` and ``bucket_seq`` after each transaction. ``name``
        becomes the id of the node, if the database has none yet. ``run`` identifies this run of the server.
        ``known_level`` is the highest feature level of this release.
        """
        self.known_level = known_level
        self._connection = connection
        self._committed = committed
        self._state = State(connection)
        self.roster = Roster()

        node = self._read_note(NODE)
        self.joined = node is not None
        """Whether the database belongs to the store of the log."""
        self.name: str = node["name"] if node else name
        if node and "diverged" in node:
            raise MetadataFailed(DIVERGED.format(index=node["diverged"]))
        self._node = node or {"name": self.name, "run": run}
        self.store_id = str(connection.execute("SELECT store_id FROM state").fetchone()[0])
        """The id of the store. After the node has joined, it is the log's id."""

        self._chain = b""
        self._hashes: dict[int, str] = {}
        """The chain after each of the latest entries, by index."""
        self._equal_hashes: dict[str, bool] = {}
        """Whether the last hash of each node was equal to the hash of this node."""
        self.generation = Generation()
        self.last_entry = 0, ""
        """Index and hash of the last entry that is committed. The hash is empty if it is unknown."""
        self._load()

    def _read_note(self, name: str) -> Any:
        return read_note(self._connection, name)

    def _write_note(self, name: str, value: Any) -> None:
        self._connection.execute("INSERT OR REPLACE INTO notes VALUES (?, ?)", (name, json.dumps(value)))

    def _load(self) -> None:
        """Read all values that are also kept in memory, for example after a rollback."""
        self._state.load()
        self._state.bucket_seq = self._state.seq  # an earlier value would make old caches valid again
        if self._read_note(NODE) is None:  # the database may come from a single server
            self.joined = False
            self._state.applied = 0

        self._chain = bytes.fromhex(self._read_note(CHAIN) or "")
        self.roster.load(self._read_note(CLUSTER) or {"members": {}, "number": 0})
        self.generation = _read_generation(self._connection)

        index, digest = self._read_note(LAST_ENTRY) or (0, "")
        if index != self.index:
            digest = ""  # it belongs to another entry
        self.last_entry = self.index, digest

    @property
    def seq(self) -> int:
        """Sequence number of the last command that changed something."""
        return self._state.seq

    @property
    def index(self) -> int:
        """Index of the last entry that was applied."""
        return self._state.applied

    @property
    def level(self) -> int:
        """The feature level that all nodes have agreed on. Commands with a higher one are not proposed."""
        return self._state.level

    def spends(self, command: Command) -> bool:
        """Whether a command needs space on the disk and does not free any."""
        return spends(command, self._state)

    def compare(self, node: str, index: int, other_hash: str) -> None:
        """Compare the chain of another node at ``index``. Raises Diverged if this node is outvoted.

        This happens if the log is damaged and gives different entries to different nodes.
        """
        own_hash = self.hash(index)
        if not own_hash or not other_hash:
            return

        self._equal_hashes[node] = own_hash == other_hash
        agreeing, differing = self._count_votes()
        if differing > agreeing:
            self._diverge(index)
        if own_hash != other_hash:
            log.critical(
                "the metadata of node %s differs from this node's, starting at log entry %d or earlier",
                node,
                index,
            )

    def _count_votes(self) -> tuple[int, int]:
        """The number of members with this node's hash, including itself, and the number with another."""
        votes = [is_equal for name, is_equal in self._equal_hashes.items() if name in self.roster.members]
        return 1 + votes.count(True), votes.count(False)

    def _diverge(self, index: int) -> NoReturn:
        """Mark the database, so that the node does not start with it again, and raise Diverged."""
        self._write_note(NODE, {**self._node, "diverged": index})
        raise Diverged(DIVERGED.format(index=index))

    @property
    def is_contested(self) -> bool:
        """Whether another node has a different hash, and no majority of the members shares this node's."""
        agreeing, differing = self._count_votes()
        has_majority = 2 * agreeing > len(self.roster.members)
        return differing > 0 and not has_majority

    def hash(self, index: int) -> str:
        """The hash of all entries up to ``index``. Empty if it is not kept any more."""
        return self._hashes.get(index, "")

    def apply(self, entries: Sequence[tuple[int, Entry]]) -> list[Applied]:
        """Apply entries, each with its index, in one transaction. After an error nothing has changed."""
        effects = []
        hashes = {}
        level_before = self.level if self.joined else self.known_level  # no upgrade at the first start
        connection = self._connection
        state = self._state

        connection.execute("BEGIN IMMEDIATE")
        try:
            for index, entry in entries:
                is_new = state.admit(index, entry.writer, entry.number)
                applied = Applied(entry, index, skipped=not is_new)
                effects.append(applied)
                if is_new:
                    if entry.note:
                        applied.valid = self._apply_note(index, entry.note)
                    applied.serving = self.roster.serving
                    applied.results = self._execute_all(entry)
                self._chain = sha256(self._chain + entry.digest + b"%d" % state.seq).digest()
                hashes[index] = self._chain.hex()

            index, entry = entries[-1]
            last_entry = index, entry.digest.hex()
            self._write_note(CHAIN, self._chain.hex())
            self._write_note(LAST_ENTRY, last_entry)
            if any(applied.valid for applied in effects):
                self._write_note(CLUSTER, self.roster.dump())
            state.save()
            connection.execute("COMMIT")
        except BaseException as error:
            # The frames may hold unfinished queries, and SQLite replaces no database that is being read.
            traceback.clear_frames(error.__traceback__)
            if connection.in_transaction:
                connection.execute("ROLLBACK")
            self._load()  # the rollback does not restore the values in memory
            raise

        # Publish the new state only after the commit, when it cannot be rolled back any more.
        self.last_entry = last_entry
        self._committed(state.seq, state.bucket_seq)
        if state.level > level_before:
            log_level(state.level)

        self._hashes |= hashes
        while len(self._hashes) > MAX_HASHES:
            oldest = next(iter(self._hashes))
            del self._hashes[oldest]
        return effects

    def _execute_all(self, entry: Entry) -> list[tuple[Any, Exception | None]]:
        if entry.basis is not None and self.roster.is_outdated(*entry.basis):
            return [(None, CommandOutdated(LATE)) for _ in entry.commands]
        return [self._execute(command) for command in entry.commands]

    def _execute(self, command: Command) -> tuple[Any, Exception | None]:
        """Apply a command. Returns its result and ``None``, or ``None`` and the refusal for its client."""
        if isinstance(command, StoreTaskCommand):
            if command.choice != self.roster.choice:
                return None, MetadataBusy("another node runs the tasks of the store now")
            command = command.command
        try:
            return self._state.apply(command), None
        except Refused as refused:
            return None, refused

    def _apply_note(self, index: int, note: Any) -> bool:
        """Apply the note of an entry. Returns whether the roster has accepted it."""
        if note["kind"] == "store":
            # Several nodes may propose their stores. The first entry decides for all.
            if not self.joined:
                self._join_store(note)
            return False

        is_valid = self.roster.apply(index, note, level=self.level)
        if note["kind"] == "beat" and is_valid:
            self._delete_garbage_records()
            if self.roster.level > self.level:
                self._raise_level(self.roster.level)
        return is_valid

    def _join_store(self, note: Any) -> None:
        """Adopt the store that the log begins with. Raises OtherStore, BaseMissing and ReleaseTooOld."""
        has_data = self._state.seq != 0
        if has_data and self.store_id != note["store"]:
            raise OtherStore(OTHER_STORE.format(own=self.store_id, cluster=note["store"]))
        if note["seq"] != self._state.seq:
            self.check_replaceable()
            raise BaseMissing("the store is older than its log")

        self._raise_level(note["level"])
        self._connection.execute("UPDATE state SET store_id = ?", (note["store"],))
        self._write_note(NODE, self._node)
        self.joined = True
        self.store_id = note["store"]

    def check_replaceable(self) -> None:
        """Raise OtherStore if the database has data that has not come from the log."""
        if not self.joined and self._state.seq != 0:
            raise OtherStore(OTHER_LOG)

    def _raise_level(self, level: int) -> None:
        if level > self.known_level:
            raise ReleaseTooOld(
                f"the cluster has feature level {level}, but this release supports only {self.known_level}; "
                "install a newer release"
            )
        self._state.set_level(level)

    def _delete_garbage_records(self) -> None:
        """Delete a batch of the records of blobs whose copies all members have deleted."""
        # Damage is checked before and after. If only this node missed or kept a record, its ``seq`` would
        # differ from that of the others.
        where = f"seq <= ?1 ORDER BY seq, blob LIMIT {GARBAGE_BATCH}"
        rows = checked_rows(self._connection, "seq, blob", "garbage", where, (self.roster.removed,))
        if not rows:
            return

        blobs = tuple(blob for _, blob in rows)
        self._state.apply(ForgetGarbage(id="", at=0, blobs=blobs))

        query = "SELECT 1 FROM garbage WHERE (seq, blob) <= (?, ?)"
        remaining_record = self._connection.execute(query, rows[-1]).fetchone()
        if remaining_record:
            raise DamagedRow("garbage")  # the table's index lacks this record

    def replace(self, copy: Path) -> None:
        """Replace the database by a copy from another node, in one transaction. Readers can continue.

        The old database may be damaged. Raises OtherStore, CopyTooOld, and Diverged if a new generation of
        the log lacks writes of this node. The node then keeps its data.
        """
        with contextlib.closing(open_writer(copy, durable=False, new_store_id=str)) as source:
            store_id, copy_index = source.execute("SELECT store_id, applied_index FROM state").fetchone()
            has_data = self._state.seq != 0
            if has_data and store_id != self.store_id:
                raise OtherStore(OTHER_STORE.format(own=self.store_id, cluster=store_id))
            self.check_replaceable()

            # Reads must never go back in time.
            generation = _read_generation(source)
            own_index, _ = self.last_entry
            if (generation.number, copy_index) < (self.generation.number, own_index):
                raise CopyTooOld("the copy is older than this node's metadata")

            # Writes beyond the state with which the new log began may exist only in this database.
            is_new_log = generation.number > self.generation.number
            if is_new_log and self.joined and self.seq > generation.seq:
                self._diverge(self.index)

            # The copy gets this node's id first. Otherwise a crash could leave the sender's id here.
            source.execute("INSERT OR REPLACE INTO notes VALUES (?, ?)", (NODE, json.dumps(self._node)))
            with self._synced():
                source.backup(self._connection)

        maintain_checksums(self._connection)  # after a start on a full disk, it may have no triggers yet
        self.joined = True
        self.store_id = store_id
        self._reload()

    def begin_generation(self, generation: Generation) -> None:
        """Make this database the state before the first entry of a new log. No node is in service then."""
        self.roster.take_all_out()
        with self._synced(), self._connection:
            self._connection.execute("BEGIN IMMEDIATE")
            self._write_note(GENERATION, asdict(generation))
            self._write_note(CLUSTER, self.roster.dump())
            self._state.set_level(max(self.level, GENERATION_LEVEL))
            self._state.applied = max(self.index, generation.first - 1)
            self._state.save()
        self._reload()

    @contextlib.contextmanager
    def _synced(self) -> Iterator[None]:
        """Sync the commits in the block, which the log cannot repeat after a power cut."""
        self._connection.execute("PRAGMA synchronous = FULL")
        try:
            yield
        finally:
            self._connection.execute("PRAGMA synchronous = NORMAL")

    def _reload(self) -> None:
        """Discard all state in memory, because the database has changed without an entry."""
        self._hashes.clear()
        self._equal_hashes = {}
        self._load()
        self._committed(self.seq, self.seq)

    def execute_here(self, command: Command) -> Any:
        """Run a command that changes only the file of this node."""
        self._connection.execute("BEGIN IMMEDIATE")
        try:
            result = self._state.apply(command)
            self._connection.execute("COMMIT")
        except BaseException:
            if self._connection.in_transaction:
                self._connection.execute("ROLLBACK")
            raise
        self._committed(self.seq, self._state.bucket_seq)  # checkpoints must also run while the log is down
        return result


def stored_generation(database: Path) -> Generation:
    """The generation of the log in a database. The first one if the database is missing or damaged."""
    with contextlib.suppress(sqlite3.Error, OSError, ValueError):
        if is_present(database):
            with contextlib.closing(connect(database, read_only=True)) as connection:
                return _read_generation(connection)
    return Generation()


def _read_generation(connection: sqlite3.Connection) -> Generation:
    fields = read_note(connection, GENERATION) or {}
    return Generation(**fields)


def read_note(connection: sqlite3.Connection, name: str) -> Any:
    """The JSON value in a row of the table ``notes``, or ``None`` if the row is missing."""
    row = connection.execute("SELECT value FROM notes WHERE name = ?", (name,)).fetchone()
    return None if row is None else json.loads(row[0])
