"""The identity of a node, which belongs to its disk.

A new container with the old disk is the same member. A node with a new disk is a new member.
"""

from __future__ import annotations

import re
import secrets
import socket
from dataclasses import dataclass
from pathlib import Path

from bleepstore.storage.disk_files import is_present, write_file

_UNFIT = re.compile(r"[^A-Za-z0-9_.-]+")
ID_TAKEN = (
    "cluster.node_id: the node at {address} already has the id {id}; run `bleepstore cluster remove {id}` if "
    "the other node will not return, or else set a different id, and move this node's data directory "
    "elsewhere: it may have the only copies of some files"
)


REMOVED = "it was removed from the cluster; run `bleepstore cluster join` to add it again"


class Removed(Exception):
    """This node was removed from the cluster."""


class IdTaken(Exception):
    """A node with another disk is already a member with this id."""


@dataclass(frozen=True, slots=True)
class Identity:
    """The identity is created at the first start, and stored next to the database."""

    id: str
    """Name for operators: ``cluster.node_id``, or the host name and six digits."""
    disk: str
    """Random text that distinguishes disks whose nodes have the same id."""

    @property
    def full(self) -> str:
        return f"{self.id}-{self.disk}"


def id_of(name: str) -> str:
    """The id in a value of :attr:`Identity.full`."""
    return name.rpartition("-")[0]


def identity_path(database: Path) -> Path:
    """The file with the identity of the node that has this database."""
    return database.with_name(f"{database.name}-node")


def removal_path(database: Path) -> Path:
    """The file that marks a node as removed from the cluster. While it exists, the node does not start."""
    return database.with_name(f"{database.name}-removed")


def drain_path(database: Path) -> Path:
    """The file that marks a node as drained. While it exists, the heartbeats of the node say so."""
    return database.with_name(f"{database.name}-draining")


def identity(path: Path, node_id: str) -> Identity:
    """The identity in the file ``path``, which the first call creates. Raises OSError."""
    if not is_present(path):
        host = _UNFIT.sub("-", socket.gethostname())
        _keep(path, node_id or f"{host}-{secrets.randbelow(1_000_000):06}")
    return Identity(*path.read_text().split())


def renew(path: Path) -> Identity:
    """Give a removed node a new identity with the same id. Old entries of the log do not concern it."""
    _keep(path, Identity(*path.read_text().split()).id)
    return Identity(*path.read_text().split())


def _keep(path: Path, id: str) -> None:
    write_file(path, f"{id} {secrets.token_hex(4)}\n".encode())
