"""Runs in nodes under test. Files in a node's directory delay the steps of a join, or fill its disk."""

from __future__ import annotations

import asyncio
import shutil
from pathlib import Path
from typing import Any

from bleepstore_metadata_raft import engine
from bleepstore_metadata_raft.replication import follower, log_holds, log_retention
from bleepstore_metadata_raft.startup import metadata_copy

NEARLY_FULL = "nearly-full"
"""While this file exists, one percent of the node's disk is free."""
NO_SYNC = "no-sync"
"""While this file exists, the node's durable index stands still, so no newer entry is truncated."""


def prelude(directory: Path) -> str:
    """The ``prelude`` for the node with this directory."""
    return f"\nimport {__name__}\n{__name__}.install({str(directory)!r})\n"


def install(directory: str) -> None:
    folder = Path(directory)
    engine.SYNC_INTERVAL = 0.5
    follower.COPY_THRESHOLD = 5
    log_holds.SILENCE = 10.0
    _add_gate(metadata_copy, "check_database", folder / "create")
    _add_gate(metadata_copy, "is_damaged", folder / "check")
    _add_gate(follower.Follower, "_apply", folder / "apply")
    real_usage = shutil.disk_usage

    def disk_usage(path: Any) -> Any:
        percent = 1 if (folder / NEARLY_FULL).exists() else 50
        return real_usage(path)._replace(total=100 << 30, free=percent << 30)

    shutil.disk_usage = disk_usage
    real_sync = log_retention.Retention.sync

    async def sync(retention: log_retention.Retention) -> None:
        if not (folder / NO_SYNC).exists():
            await real_sync(retention)

    log_retention.Retention.sync = sync


def _add_gate(owner: Any, name: str, gate: Path) -> None:
    """Make a function wait while the file ``gate`` exists. It creates ``GATE.reached`` then."""
    function = getattr(owner, name)

    def must_wait() -> bool:
        if not gate.exists():
            return False
        gate.with_suffix(".reached").touch()
        return True

    async def gated(*arguments: Any) -> Any:
        while must_wait():
            await asyncio.sleep(0.05)
        return await function(*arguments)

    setattr(owner, name, gated)
