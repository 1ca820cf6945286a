"""The problems of a log in PostgreSQL that works, but can expose or lose data."""

from __future__ import annotations

from collections.abc import Iterable

from bleepstore.exchange import Services
from bleepstore.problems import Problem

from bleepstore_metadata_raft.log.log_contract import Log, LogRisk

PROBLEMS = {
    LogRisk.NOT_ENCRYPTED: Problem(
        kind="postgres-not-encrypted",
        severity="warning",
        text="This node's connection to PostgreSQL is not encrypted, so object names, small objects and "
        "other metadata cross the network in plain text.",
        remedy="Enable TLS on the server or pooler at `cluster.dsn`. Set `sslmode=verify-full` in "
        "`cluster.dsn`, and `sslrootcert` to the file of the server's authority, or to `system`. Then "
        "restart the nodes one at a time.",
    ),
    LogRisk.NO_SYNCHRONOUS_STANDBY: Problem(
        kind="postgres-no-sync-standby",
        severity="warning",
        text="`cluster.dsn` lists several hosts, but the PostgreSQL primary has no synchronous standby. A "
        "failover can lose acknowledged writes.",
        remedy="Start the standbys that can take over. On each server, name them in "
        "`synchronous_standby_names`, and run `SELECT pg_reload_conf()`. If no standby may take over, list "
        "only the primary in `cluster.dsn`.",
    ),
}


async def postgres_problems(services: Services) -> Iterable[Problem]:
    log: Log | None = getattr(services.metadata, "log", None)  # a read-only store has none
    return [] if log is None else [PROBLEMS[risk] for risk in await log.risks()]
