"""The name of a log that several NATS servers keep. It keeps the logs of different stores apart.

NATS merges all servers that can sign in to each other, and then keeps only one of their logs. So the founders
of a store choose a name, and it is part of the NATS user. The name is empty for a store that release 0.7 or
earlier has founded, for a standalone server, and for PostgreSQL.
"""

from __future__ import annotations

import secrets
import time
from pathlib import Path

from bleepstore.storage.disk_files import is_present, sync_folder, write_file


def new_log_name() -> str:
    """A unique name. An older name sorts before a newer one."""
    milliseconds = time.time_ns() // 1_000_000
    return f"{milliseconds:012x}{secrets.token_hex(4)}"


def log_name_path(database: Path) -> Path:
    """The file with the name. It is outside of the log's directory, which an operator may move away."""
    return database.with_name(f"{database.name}-name")


def recorded_log_name(database: Path) -> str:
    """The name of the log of the node with this database. Raises OSError."""
    path = log_name_path(database)
    return path.read_text().strip() if is_present(path) else ""


def record_log_name(database: Path, name: str) -> None:
    """Store the name next to the database. Raises OSError."""
    path = log_name_path(database)
    if name:
        write_file(path, f"{name}\n".encode())
    else:
        path.unlink(missing_ok=True)
        sync_folder(path.parent)
