"""TLS between nodes. Each node presents its certificate, and trusts the certificates in its own file.

All nodes can use the same certificate. Or each node has its own, and its file also contains the certificate
of the authority that issued them. Host names are not checked, because the addresses of nodes change: a node
is identified by a certificate of the cluster and by ``cluster.secret``.
"""

from __future__ import annotations

import ssl
from collections.abc import Iterable
from pathlib import Path

from bleepstore.exchange import Services
from bleepstore.http.outgoing_tls import UnusableFile, load_certificate, trust
from bleepstore.plugin import ProblemCheck
from bleepstore.problems import Problem
from bleepstore.settings import ConfigError

from bleepstore_metadata_raft.settings import TlsSettings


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


def certificate_check(certificate: Path) -> ProblemCheck:
    """Reports the end of the certificates that the file has now. A node reads it only when it starts."""
    from bleepstore.certificate_expiry import LoadedCertificates

    loaded = LoadedCertificates(certificate)

    async def run(services: Services) -> Iterable[Problem]:
        return tuple(
            loaded.problems(services.clock(), "cluster.tls", "restart the node", serves_clients=False)
        )

    return ProblemCheck(name="certificate of the cluster", run=run)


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
