"""What the database of a node says about its cluster, read before the node opens it for writing."""

from __future__ import annotations

import contextlib
import sqlite3
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from bleepstore.sqlite.schema import connect
from bleepstore.storage.disk_files import is_present

from bleepstore_metadata_raft.log.log_name import recorded_log_name
from bleepstore_metadata_raft.replication.replica import CLUSTER, NODE, read_note


@dataclass(frozen=True, slots=True, kw_only=True)
class StoredNode:
    """The default values describe a node without a database."""

    is_member: bool = False
    """Whether it has joined a cluster."""
    is_damaged: bool = False
    """Whether the database cannot be read, so that the other values are unknown."""
    store: str = ""
    """The id of the store."""
    seq: int = 0
    """The number of changes in the store."""
    members: Mapping[str, str] = field(default_factory=dict)
    """The addresses of the members, by ``Identity.full``."""

    @property
    def data(self) -> str:
        """A text that is equal for equal databases. Empty if the node has nothing to lose."""
        if self.is_damaged:
            return "damaged"
        return f"{self.store}:{self.seq}" if self.seq else ""


def is_own_store(database: Path, answer: Mapping[str, Any]) -> bool:
    """Whether the status of another node may be of the store of this database, as far as that is known."""
    if answer["log_name"] != recorded_log_name(database):
        return False
    node = stored_node(database)
    return not node.is_member or answer["store"] == node.store


def stored_node(database: Path) -> StoredNode:
    try:
        if not is_present(database):
            return StoredNode()
        with contextlib.closing(connect(database, read_only=True)) as connection:
            store, seq = connection.execute("SELECT store_id, seq FROM state").fetchone()
            is_member = read_note(connection, NODE) is not None
            roster = read_note(connection, CLUSTER) or {"members": {}}
        members = {f"{id}-{member['disk']}": member["address"] for id, member in roster["members"].items()}
    except (sqlite3.Error, OSError, LookupError, TypeError, ValueError):
        return StoredNode(is_damaged=True)
    return StoredNode(is_member=is_member, store=store, seq=seq, members=members)
