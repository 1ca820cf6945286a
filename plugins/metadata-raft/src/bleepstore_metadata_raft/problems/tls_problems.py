"""The problems of the encryption between nodes: it is missing, differs, or its certificates expire."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from bleepstore.certificate_expiry import LoadedCertificates
from bleepstore.exchange import Services
from bleepstore.plugin import ProblemCheck
from bleepstore.problems import Problem

from bleepstore_metadata_raft.engine import RaftEngine
from bleepstore_metadata_raft.settings import ClusterSettings

SWITCH = (
    "Once all nodes run this release, stop them all. On each, set `cluster.encrypt: true` and a new "
    "`cluster.secret`, because the old one may have been exposed. Then start all nodes."
)


def certificate_check(certificate: Path) -> ProblemCheck:
    """Reports the end of the certificates that the file has when the node starts."""
    loaded = LoadedCertificates(certificate)

    async def run(services: Services) -> Iterable[Problem]:
        return loaded.problems(services.clock(), "cluster.tls", "restart the node", serves_clients=False)

    return ProblemCheck(name="certificate of the cluster", run=run)


async def encryption_problems(services: Services) -> Iterable[Problem]:
    engine = services.metadata
    if not isinstance(engine, RaftEngine):  # a read-only store
        return ()
    return (*_plain_traffic(engine, services.settings.sections["cluster"]), *_log_problems(engine))


def _plain_traffic(engine: RaftEngine, cluster: ClusterSettings) -> Iterable[Problem]:
    exposed = []
    if engine.client.tls is None:
        exposed.append("files and copies of the metadata")
    if not engine.is_encrypted and cluster.log == "nats":
        exposed.append("object keys, small objects and the log's password")
    if exposed:
        text = f"Traffic between the nodes is not encrypted. It contains {', as well as '.join(exposed)}."
        yield Problem(kind="cluster-not-encrypted", severity="warning", text=text, remedy=SWITCH)


def _log_problems(engine: RaftEngine) -> Iterable[Problem]:
    if engine.log is None:
        return
    if servers := engine.log.servers_with_other_tls:
        own, other = ("encrypts", "do not") if engine.is_encrypted else ("does not encrypt", "do")
        yield Problem(
            kind="log-tls-differs",
            severity="critical",
            text=f"This node {own} the Raft log, but the log servers at {', '.join(servers)} {other}. "
            "It cannot share the log with them.",
            remedy=SWITCH,
        )
    if names := engine.log.unresolved_names:
        yield Problem(
            kind="log-name-unknown",
            severity="critical",
            text=f"This node cannot resolve {', '.join(names)}. The other nodes' certificates identify them "
            "only by these names, so this node's log server cannot connect to theirs.",
            remedy="Add the names to DNS or to each node's hosts file. Alternatively, add the nodes' "
            "addresses to the certificates and restart the nodes.",
        )
