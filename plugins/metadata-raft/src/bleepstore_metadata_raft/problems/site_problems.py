"""The checks of weights and zones."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator

from bleepstore.exchange import Services
from bleepstore.problems import Problem

from bleepstore_metadata_raft.engine import RaftEngine
from bleepstore_metadata_raft.log.log_contract import LogStatus, LogUnavailable
from bleepstore_metadata_raft.membership.members import Membership
from bleepstore_metadata_raft.replication.log_zones import can_spread, crowded_zone
from bleepstore_metadata_raft.replication.site_announcement import SiteAnnouncement


async def site_problems(services: Services) -> Iterable[Problem]:
    """Whether this node's settings have no effect, or the zones cannot protect the log."""
    engine = services.metadata
    if not isinstance(engine, RaftEngine) or (writer := engine.log_writer) is None:
        return ()
    problems = list(_waiting(writer.announcement))
    if engine.membership.sites and engine.runs_store_tasks and engine.log is not None:
        with contextlib.suppress(LogUnavailable):  # ``node_problems`` reports an outage
            problems += zone_problems(await engine.log.status(), engine.membership)
    return problems


def _waiting(announcement: SiteAnnouncement) -> Iterator[Problem]:
    if announcement.is_waiting:
        awaited = ", ".join(announcement.awaited)
        reason = f"these nodes are down: {awaited}" if awaited else ""
        yield Problem(
            kind="placement-waiting",
            severity="warning",
            text="The node's `cluster.weight` and `cluster.zone` settings have no effect yet, because "
            f"{reason or 'the nodes are still agreeing on them'}.",
            remedy="Start all nodes, or remove those that will not return. The settings then take "
            "effect automatically.",
        )


def zone_problems(status: LogStatus, membership: Membership) -> Iterator[Problem]:
    """A problem if the failure of one zone would stop the log."""
    members = [member.id for member in membership.members]
    if not (zone := crowded_zone(status, members, membership.sites)):
        return
    if can_spread(status.copies, members, membership.sites):
        remedy = (
            "Keep all nodes running while they move a copy to another zone. If this persists for several "
            "minutes, check this node's server log and restart it."
        )
    else:
        remedy = "Spread the nodes evenly over at least three zones, or use `cluster.log: postgres`."
    yield Problem(
        kind="log-in-one-zone",
        subject=zone,
        severity="warning",
        text=f"Zone {zone} has most of the {status.copies} copies of the Raft log. If it fails, writes stop "
        "on all nodes.",
        remedy=remedy,
    )
