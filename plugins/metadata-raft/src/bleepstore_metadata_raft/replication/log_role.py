"""The role of a node in a log that NATS keeps.

The nodes choose their roles at their first start (``first_start``), and keep them whatever the configuration
says later. A stream does not survive a change of its server from standalone to clustered
(https://github.com/nats-io/nats-server/issues/5467), and a second standalone server would be a second log.
"""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from pathlib import Path

from bleepstore.storage.disk_files import write_file

from bleepstore_metadata_raft.network.node_discovery import ANY, split_address
from bleepstore_metadata_raft.replication.stored_node import StoredNode
from bleepstore_metadata_raft.settings import ClusterSettings

MIN_CLUSTERED = 3
"""With fewer nodes, Raft would not survive the loss of any, so only one of them keeps the log."""


class LogRole(StrEnum):
    CLUSTERED = "clustered"
    """The node runs one of the NATS servers that replicate the log."""
    KEEPER = "keeper"
    """The node runs a standalone NATS server, which has the only copy of the log."""
    CLIENT = "client"
    """The node runs no NATS server, and uses that of the keeper, or PostgreSQL."""


@dataclass(frozen=True, slots=True)
class LogPlan:
    """How a starting node uses the log."""

    role: LogRole
    keepers: Mapping[str, str] = field(default_factory=dict, kw_only=True)
    """For a client: the addresses of the nodes that may be the keeper, by ``Identity.full``."""
    name: str = field(default="", kw_only=True)
    """See ``log_name``."""
    founders: Sequence[str] = field(default=(), kw_only=True)
    """The addresses of the other nodes that found the store, if ``cluster.peers`` does not list them."""
    may_found: bool = field(default=False, kw_only=True)
    """Whether the node may propose its own store to an empty log."""


def log_folder(database: Path) -> Path:
    """The directory for the files of the log on the node with this database."""
    return database.with_name(f"{database.name}-log")


def role_path(database: Path) -> Path:
    """The file with the role. It is outside of the log's directory, which an operator may delete."""
    return database.with_name(f"{database.name}-role")


def record_role(database: Path, role: LogRole) -> None:
    """Store the role next to the database, if it has changed. Raises OSError."""
    if _recorded_role(database) is not role:  # a member must start on a full disk
        write_file(role_path(database), f"{role}\n".encode())


def _recorded_role(database: Path) -> LogRole | None:
    with contextlib.suppress(FileNotFoundError, ValueError):
        return LogRole(role_path(database).read_text().strip())
    return None


def known_role(database: Path, node: StoredNode, cluster: ClusterSettings) -> LogRole | None:
    """The role that the files of a node prove. ``None``: it must ask the other nodes."""
    has_joined = node.is_member or node.is_damaged
    if has_joined and (role := _recorded_role(database)):
        return role
    # Up to release 0.6, nodes did not record their roles.
    folder = log_folder(database)
    if any(folder.glob("alone*")):
        return LogRole.KEEPER
    if has_joined and folder.exists() and not _was_counted_as_small(cluster):
        return LogRole.CLUSTERED
    return None


def _was_counted_as_small(cluster: ClusterSettings) -> bool:
    """Whether release 0.6 ran no clustered server with these settings, so that its files are leftovers."""
    nodes = set(cluster.peers)
    if split_address(cluster.bind_addr)[0] not in ANY:
        nodes.add(cluster.bind_addr)
    return cluster.discovery == "static" and len(nodes) < MIN_CLUSTERED
