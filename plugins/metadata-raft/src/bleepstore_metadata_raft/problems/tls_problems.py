"""The problems of a node with ``cluster.tls``: expiring certificates, and a log without matching TLS."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from pathlib import Path

from bleepstore.certificate_expiry import LoadedCertificates
from bleepstore.exchange import Services
from bleepstore.plugin import ProblemCheck
from bleepstore.problems import Problem

from bleepstore_metadata_raft.log.log_contract import Log
from bleepstore_metadata_raft.network.internal_http.tls import PLAIN_LOG, is_log_exposed
from bleepstore_metadata_raft.settings import ClusterSettings

SWITCH = (
    "Stop all nodes. On each, set `cluster.tls.log: true` and a new `cluster.secret`, because the log's "
    "password is derived from it. Then start all nodes. A node refuses a certificate that the log cannot "
    "use."
)


def certificate_check(certificate: Path) -> ProblemCheck:
    """Reports a log without TLS, and the end of the certificates that the file has when the node starts."""
    loaded = LoadedCertificates(certificate)

    async def run(services: Services) -> Iterable[Problem]:
        ending = loaded.problems(services.clock(), "cluster.tls", "restart the node", serves_clients=False)
        return (*ending, *_log_tls_problems(services))

    return ProblemCheck(name="certificate of the cluster", run=run)


def _log_tls_problems(services: Services) -> Iterator[Problem]:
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
            text=f"This node {own} `cluster.tls.log`, but the log servers at {', '.join(servers)} {other}. "
            "It cannot share the log with them.",
            remedy=SWITCH,
        )
    if log is not None and (names := log.unresolved_names):
        yield Problem(
            kind="log-name-unknown",
            severity="critical",
            text=f"This node cannot resolve {', '.join(names)}. The other nodes' certificates identify them "
            "only by these names, so this node's log server cannot connect to theirs.",
            remedy="Add the names to DNS or to each node's hosts file. Alternatively, add the nodes' "
            "addresses to the certificates and restart the nodes.",
        )
