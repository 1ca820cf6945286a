"""TLS between nodes. Each node presents its certificate, and trusts the certificates in its own file.

All nodes can use the same certificate. Or each node has its own, and its file also contains the certificate
of the authority that issued them. Host names are not checked, because the addresses of nodes change: a node
is identified by a certificate of the cluster and by ``cluster.secret``. Only the NATS servers check them:
see ``nats_certificate.py``. Without ``cluster.tls``, ``derived_certificates.py`` provides the certificates.
"""

from __future__ import annotations

import asyncio
import re
import ssl
from pathlib import Path

from bleepstore.http.outgoing_tls import UnusableFile, load_certificate, trust
from bleepstore.settings import ConfigError

from bleepstore_metadata_raft.settings import ClusterSettings, TlsSettings

ENCRYPTED_DSN = re.compile(r"[?&]sslmode=(require|verify-ca|verify-full)(&|$)")
HANDSHAKE_TIMEOUT = 1.0
"""Seconds in which a server must show that it uses TLS."""


def check_tls(cluster: ClusterSettings) -> None:
    """Check that the node can encrypt, if the settings demand it. Raises ConfigError."""
    tls = cluster.tls
    if not cluster.demands_encryption:
        return
    check_files(tls)
    if cluster.log == "postgres":
        if tls.log and ENCRYPTED_DSN.search(cluster.dsn.reveal()) is None:
            raise ConfigError(
                "cluster.tls.log: with cluster.log: postgres, only cluster.dsn can encrypt the log; add "
                "sslmode=verify-full to it, or remove this setting"
            )
        return
    if tls.certificate is None or tls.key is None:
        return
    if not (tls.certificate.exists() and tls.key.exists()):
        return  # CI may check a configuration without its secrets; a node fails when it loads them
    from bleepstore_metadata_raft.network.nats_certificate import NodeCertificate

    server_context(tls)
    NodeCertificate(cluster, tls.certificate, tls.key).check()


def check_files(tls: TlsSettings) -> None:
    """Check that a node has both files or none. A command needs no key. Raises ConfigError."""
    if tls.certificate is not None and tls.key is None:
        raise ConfigError("cluster.tls.key: must be set, because cluster.tls.certificate is")
    if tls.certificate is None and tls.key is not None:
        raise ConfigError("cluster.tls.certificate: must be set, because cluster.tls.key is")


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
    """The context that trusts the certificates of ``cluster.tls``, if there are any. Raises ConfigError."""
    if tls.certificate is None:
        return None
    context = _trusting_nothing()
    try:
        trust(context, tls.certificate)
    except UnusableFile as error:
        raise ConfigError(f"cluster.tls.certificate: {error}") from error
    return context


def derived_context(secret: str) -> ssl.SSLContext:
    """The context that trusts the nodes with this secret. The first call blocks for a moment."""
    from bleepstore_metadata_raft.network.derived_certificates import authority_certificate

    context = _trusting_nothing()
    context.load_verify_locations(cadata=authority_certificate(secret).decode())
    return context


def _trusting_nothing() -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.check_hostname = False
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    return context


async def uses_tls(address: str) -> bool:
    """Whether the server at ``host:port`` presents a certificate. It gets nothing but a handshake."""
    host, _, port = address.rpartition(":")
    try:
        async with asyncio.timeout(HANDSHAKE_TIMEOUT):
            _, writer = await asyncio.open_connection(host.strip("[]"), int(port), ssl=_trusting_nothing())
    except (OSError, ValueError) as error:
        return isinstance(error, ssl.SSLCertVerificationError)
    writer.close()
    return True
