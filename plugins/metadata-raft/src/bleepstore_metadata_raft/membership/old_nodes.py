"""Recognizes nodes of releases before 0.8, which must not run in a cluster with this one.

Such a node deletes its copy of a file after any promise, without having the promised copy verified. So a
node does not start next to it (``start_check``). If it starts later, it gets no promise (``blob_requests``),
its reports are ignored if they lack fields (``node_messages``), and it is a problem (``other_nodes``).
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from bleepstore.problems import Problem

TOO_OLD = "node-too-old"


def is_too_old(status: Mapping[str, Any]) -> bool:
    """Whether an answer to ``GET /status`` lacks ``catching_up``, which every node since 0.8 sends.

    The ``version`` in the answer is that of the core, which may have been upgraded without this plugin.
    """
    return "catching_up" not in status


def old_nodes_message(addresses: Iterable[str]) -> str:
    """The reason why a node does not start, or a command does not run."""
    return (
        f"a release older than 0.8 is running at {', '.join(sorted(addresses))}, and cannot share a cluster "
        "with this release; stop all nodes, then upgrade all of them and start them"
    )


def old_node_problem(node: str) -> Problem:
    return Problem(
        kind=TOO_OLD,
        subject=node,
        severity="critical",
        text=f"Node {node} runs a release older than 0.8, which cannot share a cluster with this release. "
        "Its own problems are unknown, and no upgraded node can start while it runs.",
        remedy="Stop all nodes that run a release older than 0.8. Then upgrade them and start them.",
    )
