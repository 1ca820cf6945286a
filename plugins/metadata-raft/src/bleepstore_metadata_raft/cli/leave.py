"""``bleepstore cluster leave``: turns the data of a stopped node into those of a single server.

It needs no other node.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import sqlite3
from argparse import ArgumentParser, Namespace
from collections.abc import Iterator
from pathlib import Path

from bleepstore.config.data_directory import left_cluster_path
from bleepstore.settings import Settings
from bleepstore.sqlite import directory_locks
from bleepstore.sqlite.after_restore import after_restore
from bleepstore.sqlite.copying import leave_cluster
from bleepstore.sqlite.wal_damage import DamagedLog, check_log
from bleepstore.terminal import DONE, NO_STORE, CommandFailed, add_json_option, print_outcome

from bleepstore_metadata_raft.cli.cluster_client import check_engine
from bleepstore_metadata_raft.log.log_name import log_name_path
from bleepstore_metadata_raft.membership.node_identity import drain_path, identity_path, removal_path
from bleepstore_metadata_raft.replication.log_role import log_folder, role_path
from bleepstore_metadata_raft.replication.stored_node import stored_node
from bleepstore_metadata_raft.startup.encryption_mode import record_path
from bleepstore_metadata_raft.startup.node_tls import certificate_path

OTHER_FILES = (
    "Some files may exist only on the other nodes. Keep their objects/ directories until `bleepstore scrub`, "
    "with metadata.engine: sqlite or in the new cluster, finds no missing file."
)


def configure(parser: ArgumentParser) -> None:
    parser.description = (
        "Use this if a majority of the nodes is permanently lost and the rest refuse writes. It converts a "
        "stopped node's data for use by a single server (`metadata.engine: sqlite`) or by the first node of "
        "a new cluster. The result contains all metadata that this node has applied, all small objects, and "
        "the files stored on this node. If a majority still works, use `bleepstore cluster export` instead."
    )
    add_json_option(parser)


def run(options: Namespace) -> int:
    """Run ``bleepstore cluster leave``. Raises CommandFailed."""
    settings: Settings = options.settings
    check_engine(settings)
    database: Path = settings.sections["metadata.raft"].path
    sqlite_path: Path = settings.sections["metadata.sqlite"].path
    # A single server with this configuration would create an empty database at metadata.sqlite.path.
    needs_path = os.path.realpath(sqlite_path) != os.path.realpath(database)
    uses_postgres = settings.sections["cluster"].log == "postgres"
    leave(database, needs_path=needs_path, uses_postgres=uses_postgres, as_json=options.json)
    return DONE


def leave(
    database: Path, *, needs_path: bool = False, uses_postgres: bool = False, as_json: bool = False
) -> None:
    """Remove all data about the cluster from a database. Raises CommandFailed.

    ``needs_path``: the database is not at ``metadata.sqlite.path``, where a single server looks for it.
    """
    if not database.exists():
        raise CommandFailed(f"{database}: {NO_STORE}")
    with stopped_node(database):
        notes = [OTHER_FILES] if len(stored_node(database).members) > 1 else []
        try:
            # A node does not sync its commits, but no cluster will send it the dropped ones again.
            check_log(database, durable=True)
            with contextlib.closing(sqlite3.connect(database)) as connection:
                leave_cluster(connection)
                precautions = after_restore(connection)  # the node may lack the last writes
        except DamagedLog as error:
            raise CommandFailed(str(error)) from error
        except (sqlite3.Error, OSError) as error:
            raise CommandFailed(f"{database}: {error}") from error
        if needs_path:
            left_cluster_path(database).touch(mode=0o600)
        identity_path(database).unlink(missing_ok=True)
        role_path(database).unlink(missing_ok=True)
        log_name_path(database).unlink(missing_ok=True)
        record_path(database).unlink(missing_ok=True)
        certificate_path(database).unlink(missing_ok=True)
    text = f"{database.parent}: ready for a single server with metadata.engine: sqlite"
    if needs_path:
        text += f" and metadata.sqlite.path: {database.absolute()}"
    text += ", or as the first node of a new cluster"
    if uses_postgres:
        text += ", whose cluster.dsn must name a new, empty database"
    print_outcome({"directory": str(database.parent)}, text, *notes, *precautions.lines(), as_json=as_json)


@contextlib.contextmanager
def stopped_node(database: Path) -> Iterator[None]:
    """Change a node's data while no server uses it, then remove what ties it to its old membership.

    That is its copy of the log, and the files that mark it as removed or drained. Raises CommandFailed
    while a server runs.
    """
    role = directory_locks.take_store(database.with_name(f"{database.name}-server"))
    if role is None:
        raise CommandFailed(f"{database.parent}: is in use by a server; stop it first")
    try:
        yield
        shutil.rmtree(log_folder(database), ignore_errors=True)
        removal_path(database).unlink(missing_ok=True)
        drain_path(database).unlink(missing_ok=True)
    finally:
        directory_locks.release(role)
