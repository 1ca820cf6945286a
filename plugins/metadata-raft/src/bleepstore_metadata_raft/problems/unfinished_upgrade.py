"""A cluster that an older release has created keeps its feature level until the operator raises it."""

from __future__ import annotations

from collections.abc import Iterable

from bleepstore.exchange import Services
from bleepstore.metadata import MetadataBusy
from bleepstore.problems import Problem
from bleepstore.storage import Unavailable

from bleepstore_metadata_raft.engine import RaftEngine
from bleepstore_metadata_raft.membership.roster import BASIS_LEVEL
from bleepstore_metadata_raft.network.internal_http.server import Answer, Incoming, Routes, as_json

UNFINISHED = Problem(
    kind="upgrade-not-finished",
    severity="warning",
    text="The cluster still has the feature level of an older release. If a node stalls, a write that its "
    "client has given up can later replace a newer, acknowledged one.",
    remedy="When all nodes run this release, run `bleepstore cluster finish-upgrade` on one of them. "
    "Afterwards you cannot downgrade the cluster.",
)


async def upgrade_problems(services: Services) -> Iterable[Problem]:
    """Whether the nodes still apply outdated commands."""
    engine = services.metadata
    if not isinstance(engine, RaftEngine) or (writer := engine.log_writer) is None:
        return ()
    return (UNFINISHED,) if writer.replica.level < BASIS_LEVEL else ()


def upgrade_routes(engine: RaftEngine) -> Routes:
    """The request of ``bleepstore cluster finish-upgrade``. It returns the new feature level."""

    async def raise_level(_: Incoming) -> Answer:
        writer = engine.log_writer
        assert writer is not None
        try:
            await writer.reach_level(BASIS_LEVEL)
        except MetadataBusy as error:
            raise Unavailable(str(error)) from error
        return as_json(writer.replica.level)

    return {("POST", "/level"): raise_level}
