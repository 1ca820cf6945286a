"""The problems of ``cluster.tls.log``."""

from __future__ import annotations

from collections.abc import Iterator

from bleepstore.exchange import Services
from bleepstore.problems import Problem

from bleepstore_metadata_raft.log import Log
from bleepstore_metadata_raft.settings import ClusterSettings

PLAIN_LOG = (
    "does not cover the log, so keys, small objects and the log's password cross the network in plain text"
)
SWITCH = (
    "Stop all nodes. On each, set `cluster.tls.log: true` and a new `cluster.secret`, because the password "
    "of the log derives from it. Then start all nodes. A node refuses a certificate that the log cannot use."
)


def is_log_exposed(cluster: ClusterSettings) -> bool:
    """Whether the nodes use TLS, but their NATS servers do not."""
    return cluster.tls.certificate is not None and cluster.log == "nats" and not cluster.tls.log


def log_tls_problems(services: Services) -> Iterator[Problem]:
    """The problems of a node with ``cluster.tls``."""
    cluster: ClusterSettings = services.settings.sections["cluster"]
    if is_log_exposed(cluster):
        text = f"`cluster.tls` {PLAIN_LOG}."
        yield Problem(kind="log-not-encrypted", severity="warning", text=text, remedy=SWITCH)
    log: Log | None = getattr(services.metadata, "log", None)  # a read-only store has none
    if log is not None and (servers := log.servers_with_other_tls):
        own, other = ("uses", "do not") if cluster.tls.log else ("does not use", "do")
        yield Problem(
            kind="log-tls-differs",
            severity="critical",
            text=f"This node {own} `cluster.tls.log`, and the log servers at {', '.join(servers)} {other}. "
            "It cannot share the log with them.",
            remedy=SWITCH,
        )
    if log is not None and (names := log.unresolved_names):
        yield Problem(
            kind="log-name-unknown",
            severity="critical",
            text=f"This node cannot resolve {', '.join(names)}. The certificates of other nodes have only "
            "these names for them, so the log server of this node cannot connect to theirs.",
            remedy="Add the names to DNS or to the hosts file of each node. Or add the addresses of the "
            "nodes to the certificates, and restart the nodes.",
        )
