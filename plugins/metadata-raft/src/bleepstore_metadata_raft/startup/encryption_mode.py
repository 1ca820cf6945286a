"""Decides whether a node or a command encrypts all traffic, and records that a member does.

================================ ========= ========= =========
``cluster.encrypt``              unset     true      false
================================ ========= ========= =========
a member with the record         encrypts  encrypts  refused
a member without it              does not  encrypts  does not
anything else, such as a command encrypts  encrypts  does not
================================ ========= ========= =========

A node that does not encrypt all traffic still uses ``cluster.tls.certificate`` for internal HTTP.
"""

from __future__ import annotations

import asyncio
import logging
import os
from collections.abc import Callable
from pathlib import Path

from bleepstore.settings import ConfigError
from bleepstore.storage.disk_files import sync_folder, write_file

from bleepstore_metadata_raft.membership.node_identity import identity_path
from bleepstore_metadata_raft.network.internal_http.client import Client
from bleepstore_metadata_raft.replication.stored_node import stored_node
from bleepstore_metadata_raft.settings import ClusterSettings
from bleepstore_metadata_raft.startup.damaged_database import damaged_path
from bleepstore_metadata_raft.status.cluster_status import ask_statuses

NO_FALLBACK = (
    "cluster.encrypt: is false, but the node in {directory} is a member of an encrypted cluster and never "
    "returns to plain text; remove the setting"
)
INTERVAL = 0.5
"""Seconds between two checks whether the cluster works with encryption."""

log = logging.getLogger("bleepstore.cluster")


def record_path(database: Path) -> Path:
    """The file that marks a member as encrypted. It means nothing for a node that has not joined."""
    return database.with_name(f"{database.name}-encrypted")


def has_joined(database: Path) -> bool:
    """Whether the files are those of a member. A backup has the database of one, but not its identity."""
    return _exists(identity_path(database)) and may_be_of_member(database)


def may_be_of_member(database: Path) -> bool:
    """Whether a database is that of a member, or too damaged to tell."""
    node = stored_node(database)
    return node.is_member or node.is_damaged or _exists(damaged_path(database))


def encrypts(cluster: ClusterSettings, database: Path) -> bool:
    """Whether the node with this database, or a command next to it, encrypts. Raises ConfigError."""
    if cluster.demands_encryption:
        return True
    # Another process may be joining. It writes the record first, so this reads the record last.
    if not has_joined(database):
        return cluster.encrypt is None
    is_recorded = _exists(record_path(database))
    if is_recorded and cluster.encrypt is False:
        raise ConfigError(NO_FALLBACK.format(directory=database.parent))
    return is_recorded


def record_mode(database: Path, *, is_encrypted: bool) -> None:
    """Store the mode next to the database, if it has changed. Raises OSError."""
    path = record_path(database)
    if is_encrypted == _exists(path):
        return
    if is_encrypted:
        write_file(path, b"")
    else:
        path.unlink()
        sync_folder(path.parent)


async def record_when_proven(database: Path, client: Client, is_serving: Callable[[], bool]) -> None:
    """Record a member as encrypted once most members are in service that way.

    Until then, the operator can take the setting back. The log alone proves nothing: a single node can use
    PostgreSQL, or the only copy of the log.
    """
    while not _exists(record_path(database)):
        if is_serving() and await _is_majority_serving(client):
            try:
                record_mode(database, is_encrypted=True)
            except OSError as error:
                log.debug("cannot record that this node encrypts; retrying: %s", error)
        await asyncio.sleep(INTERVAL)


async def _is_majority_serving(client: Client) -> bool:
    membership = client.membership
    answers = await ask_statuses(client, [member.address for member in membership.others])
    serving = 1 + sum(answer["in_service"] for answer in answers.values())
    return 2 * serving > len(membership.members)


def _exists(path: Path) -> bool:
    return os.path.exists(path)  # noqa: PTH110 - Path.exists raises PermissionError for a command
