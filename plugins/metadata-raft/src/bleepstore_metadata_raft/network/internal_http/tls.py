"""TLS between nodes. Each node presents its certificate, and trusts the certificates in its own file.

All nodes can use the same certificate. Or each node has its own, and its file also contains the certificate
of the authority that issued them. Host names are not checked, because the addresses of nodes change: a node
is identified by a certificate of the cluster and by ``cluster.secret``. Only the NATS servers check them:
see ``nats_certificate.py``.
"""

from __future__ import annotations

import re
import ssl
from collections.abc import Sequence
from pathlib import Path

from bleepstore.http.outgoing_tls import UnusableFile, load_certificate, trust
from bleepstore.settings import ConfigError

from bleepstore_metadata_raft.settings import ClusterSettings, TlsSettings

NO_FILES = "cluster.tls.log: needs a certificate; set cluster.tls.certificate and cluster.tls.key"
ENCRYPTED_DSN = re.compile(r"[?&]sslmode=(require|verify-ca|verify-full)(&|$)")
PLAIN_LOG = (
    "does not cover the log, so object keys, small objects and the log's password cross the network in plain "
    "text"
)


def check_tls(cluster: ClusterSettings) -> None:
    """Check that the node can encrypt the log if ``cluster.tls.log`` is set. Raises ConfigError."""
    tls = cluster.tls
    if not tls.log:
        return
    if tls.certificate is None or tls.key is None:
        raise ConfigError(NO_FILES)
    if cluster.log == "postgres":
        if ENCRYPTED_DSN.search(cluster.dsn.reveal()) is None:
            raise ConfigError(
                "cluster.tls.log: with cluster.log: postgres, only cluster.dsn can encrypt the log; add "
                "sslmode=verify-full to it, or remove this setting"
            )
        return
    if not (tls.certificate.exists() and tls.key.exists()):
        return  # CI may check a configuration without its secrets; a node fails when it loads them
    from bleepstore_metadata_raft.network.nats_certificate import NodeCertificate

    server_context(tls)
    NodeCertificate(cluster, tls.certificate, tls.key).check()


def tls_warnings(cluster: ClusterSettings) -> Sequence[str]:
    """The warnings of ``serve`` and ``config check``."""
    if not is_log_exposed(cluster):
        return ()
    return (
        f"cluster.tls: {PLAIN_LOG}; on all nodes at the same time, set cluster.tls.log and a new "
        "cluster.secret",
    )


def server_context(tls: TlsSettings) -> ssl.SSLContext | None:
    """The context for connections from other nodes, or ``None`` without TLS. Raises ConfigError."""
    if tls.certificate is None or tls.key is None:
        return None
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    present_certificate(context, tls.certificate, tls.key)
    return context


def present_certificate(context: ssl.SSLContext, certificate: Path, key: Path) -> None:
    """Load the files of ``cluster.tls`` as the identity of a context. Raises ConfigError."""
    try:
        load_certificate(context, certificate, key)
    except UnusableFile as error:
        name = "certificate" if error.filename == certificate else "key"
        raise ConfigError(f"cluster.tls.{name}: {error}") from error


def client_context(tls: TlsSettings) -> ssl.SSLContext | None:
    """The context for connections to other nodes, or ``None`` without TLS. Raises ConfigError."""
    if tls.certificate is None:
        return None
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.check_hostname = False
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    try:
        trust(context, tls.certificate)
    except UnusableFile as error:
        raise ConfigError(f"cluster.tls.certificate: {error}") from error
    return context


def is_log_exposed(cluster: ClusterSettings) -> bool:
    """Whether the nodes use TLS, but their NATS servers do not."""
    return cluster.tls.certificate is not None and cluster.log == "nats" and not cluster.tls.log
