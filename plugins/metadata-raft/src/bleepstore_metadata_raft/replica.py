"""The copy of the metadata on this node: the result of all log entries, applied in order."""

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
from bleepstore.sqlite.disk_reserve import spends
from bleepstore.sqlite.feature_levels import log_level
from bleepstore.sqlite.schema import FEATURE_LEVEL, connect, open_writer
from bleepstore.storage.disk_files import is_present

from bleepstore_metadata_raft.log import Generation
from bleepstore_metadata_raft.log_entry import Entry, StoreTaskCommand
from bleepstore_metadata_raft.node_site import SITE_LEVEL
from bleepstore_metadata_raft.roster import Roster

log = logging.getLogger("bleepstore.cluster")

CLUSTER = "cluster"
"""Name of the note with the members. It is equal on all nodes."""
NODE = "cluster_node"
"""Name of the note with this node's id, and the run of its server that created the database."""
CHAIN = "cluster_chain"
"""Name of the note with the hash of all entries so far."""
LAST_ENTRY = "cluster_entry"
"""Name of the note with index and hash of the last entry. Earlier releases do not update it."""
GENERATION = "cluster_log"
"""Name of the note with the generation of the log, unless it is the first."""
GENERATION_LEVEL = 11
"""The feature level of a cluster that has started its log again."""
DIVERGED = (
    "the metadata of this node differs from that of most other nodes since entry {index} of the log or "
    "earlier; stop the node, delete metadata.db*, and start it: it then copies the metadata of another node"
)
OTHER_STORE = (
    "this node has the data of store {own}, and the cluster is store {cluster}; to join the cluster, start "
    "with an empty data directory"
)
REMEMBERED = 10_000
"""Number of entries whose hashes are kept for comparison with other nodes."""

ENDED = 1000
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
    """This node's database belongs to another store."""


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
    """The database. Only the log changes it.

    The follower decides who uses the connection. Two threads would deadlock: one waits in ``seal`` for the
    interpreter lock, and the other for the mutex of the connection.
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
        """``committed``: called with the new ``seq`` and ``bucket_seq`` after each transaction.

        ``name``: id for the node, if the database has none yet. ``run``: id of this run of the server.
        ``known_level``: the highest feature level of this release.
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
        self.last_entry = self.index, digest if index == self.index else ""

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

    def compare(self, node: str, index: int, hashed: str) -> None:
        """Compare the hash of another node. Raises Diverged if that of most nodes differs.

        This happens if the log is damaged and gives different entries to different nodes.
        """
        own = self.hash(index)
        if not own or not hashed:
            return
        self._equal_hashes[node] = own == hashed
        others = self._agreements()
        if others.count(False) > others.count(True) + 1:
            self._diverge(index)
        if own != hashed:
            log.critical(
                "the metadata of node %s differs from that of this node since entry %d of the log or earlier",
                node,
                index,
            )

    def _agreements(self) -> list[bool]:
        return [agrees for name, agrees in self._equal_hashes.items() if name in self.roster.members]

    def _diverge(self, index: int) -> NoReturn:
        self._write_note(NODE, {**self._node, "diverged": index})
        raise Diverged(DIVERGED.format(index=index))

    @property
    def is_contested(self) -> bool:
        """Whether the hash of another node differs, and that of this node is not that of most members."""
        others = self._agreements()
        return not all(others) and 2 * (1 + others.count(True)) <= len(self.roster.members)

    def hash(self, index: int) -> str:
        """The hash of all entries up to ``index``. Empty if it is not kept any more."""
        return self._hashes.get(index, "")

    def apply(self, entries: Sequence[tuple[int, Entry]]) -> list[Applied]:
        """Apply entries in one transaction. After an error nothing has changed."""
        done = []
        hashes = {}
        level = self.level
        connection = self._connection
        state = self._state
        connection.execute("BEGIN IMMEDIATE")
        try:
            for index, entry in entries:
                applied = Applied(entry, index, skipped=not state.admit(index, entry.writer, entry.number))
                done.append(applied)
                if not applied.skipped:
                    applied.valid = bool(entry.note) and self._apply_note(index, entry.note)
                    applied.serving = self.roster.serving
                    applied.results = [self._execute(command) for command in entry.commands]
                self._chain = sha256(self._chain + entry.digest + b"%d" % state.seq).digest()
                hashes[index] = self._chain.hex()
            last_entry = entries[-1][0], entries[-1][1].digest.hex()
            self._write_note(CHAIN, self._chain.hex())
            self._write_note(LAST_ENTRY, last_entry)
            if any(applied.valid for applied in done):
                self._write_note(CLUSTER, self.roster.dump())
            state.save()
            connection.execute("COMMIT")
        except BaseException as error:
            # The frames may hold unfinished queries, and SQLite replaces no database that is being read.
            traceback.clear_frames(error.__traceback__)
            if connection.in_transaction:
                connection.execute("ROLLBACK")
            self._load()
            raise
        self.last_entry = last_entry
        self._committed(state.seq, state.bucket_seq)
        if state.level > level:
            log_level(state.level)
        self._hashes |= hashes
        while len(self._hashes) > REMEMBERED:
            del self._hashes[next(iter(self._hashes))]
        return done

    def _execute(self, command: Command) -> tuple[Any, Exception | None]:
        if isinstance(command, StoreTaskCommand):
            if command.choice != self.roster.choice:
                return None, MetadataBusy("another node runs the tasks of the store now")
            command = command.command
        try:
            return self._state.apply(command), None
        except Refused as refused:
            return None, refused

    def _apply_note(self, index: int, note: Any) -> bool:
        if note["kind"] != "store":
            valid = self.roster.apply(index, note, has_sites=self.level >= SITE_LEVEL)
            if note["kind"] == "beat" and valid:
                self._delete_garbage_records()
                if self.roster.level > self.level:
                    self._raise_level(self.roster.level)
            return valid
        if not self.joined:  # the first entry contains the store id for all nodes
            if self.store_id != note["store"] and self._state.seq:
                raise OtherStore(OTHER_STORE.format(own=self.store_id, cluster=note["store"]))
            if note["seq"] != self._state.seq:
                raise BaseMissing("the store is older than its log")
            self._raise_level(note["level"])
            self._connection.execute("UPDATE state SET store_id = ?", (note["store"],))
            self._write_note(NODE, self._node)
            self.joined, self.store_id = True, note["store"]
        return False

    def _raise_level(self, level: int) -> None:
        if level > self.known_level:
            raise ReleaseTooOld(
                f"the cluster has feature level {level}, and this release has {self.known_level}; install a "
                "newer one"
            )
        self._state.set_level(level)

    def _delete_garbage_records(self) -> None:
        """Delete records of blobs whose copies all nodes have deleted, some with each heartbeat."""
        # A record that only this node misses or keeps would make its ``seq`` differ from that of the others.
        where = f"seq <= ?1 ORDER BY seq, blob LIMIT {ENDED}"
        if rows := checked_rows(self._connection, "seq, blob", "garbage", where, (self.roster.removed,)):
            self._state.apply(ForgetGarbage(id="", at=0, blobs=tuple(blob for _, blob in rows)))
            if self._connection.execute(
                "SELECT 1 FROM garbage WHERE (seq, blob) <= (?, ?)", rows[-1]
            ).fetchone():
                raise DamagedRow("garbage")  # its index lacks a record

    def replace(self, copy: Path) -> None:
        """Replace the database by a copy from another node, in one transaction. Readers can continue.

        The database may be damaged. Raises CopyTooOld, and Diverged if a new log lacks writes of this node.
        """
        with contextlib.closing(open_writer(copy, durable=False, new_store_id=str)) as source:
            store, applied = source.execute("SELECT store_id, applied_index FROM state").fetchone()
            if self._state.seq and store != self.store_id:
                raise OtherStore(OTHER_STORE.format(own=self.store_id, cluster=store))
            generation = _read_generation(source)
            if (generation.number, applied) < (self.generation.number, self.last_entry[0]):
                raise CopyTooOld("the copy of the metadata is older than the metadata of this node")
            is_new_log = generation.number > self.generation.number
            if is_new_log and self.joined and self.seq > generation.seq:
                self._diverge(self.index)
            source.execute("INSERT OR REPLACE INTO notes VALUES (?, ?)", (NODE, json.dumps(self._node)))
            with self._synced():
                source.backup(self._connection)
        maintain_checksums(self._connection)  # after a start on a full disk, it may have no triggers yet
        self.joined = True
        self.store_id = store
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
    return Generation(**read_note(connection, GENERATION) or {})


def read_note(connection: sqlite3.Connection, name: str) -> Any:
    row = connection.execute("SELECT value FROM notes WHERE name = ?", (name,)).fetchone()
    return None if row is None else json.loads(row[0])
