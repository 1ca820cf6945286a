"""With ``conditions: single_writer``, the late request of a node that hung can destroy a newer object."""

from __future__ import annotations

from collections.abc import Iterable

from bleepstore.config.served_bucket import is_single_writer
from bleepstore.exchange import Services
from bleepstore.problems import Problem
from bleepstore.settings import Settings

REFUSAL = (
    "storage.aws.conditions: is single_writer, with which a cluster can lose acknowledged writes, so no new "
    "cluster starts with it; remove the setting and use a service that honors preconditions, or run a single "
    "server with metadata.engine sqlite"
)


def founding_refusal(settings: Settings) -> str:
    """The reason why a node with these settings must not found a cluster, if there is one."""
    return REFUSAL if is_single_writer(settings) else ""


async def single_writer_problems(services: Services) -> Iterable[Problem]:
    if not is_single_writer(services.settings):
        return ()
    problem = Problem(
        kind="single-writer",
        severity="warning",
        text="The node has `storage.aws.conditions: single_writer`. If a node hangs or loses its connection, "
        "its delayed request can delete or replace an object that another node has since written.",
        remedy="Remove the setting and restart the nodes, one at a time. If the first one then refuses to "
        "start because the service ignores preconditions, move the objects to a service that honors them, or "
        'change to a single server. The manual lists the steps under "Gateways", "Gateways in a cluster".',
    )
    return (problem,)
