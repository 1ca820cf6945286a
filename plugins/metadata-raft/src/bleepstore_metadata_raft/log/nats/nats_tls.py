"""TLS for the NATS servers and their clients, with ``cluster.tls.log``.

Authority: https://docs.nats.io/running-a-nats-service/configuration/securing_nats/tls
"""

from __future__ import annotations

import ssl
from pathlib import Path

from bleepstore.settings import ConfigError

from bleepstore_metadata_raft.network.internal_http.tls import NO_FILES, client_context, present_certificate
from bleepstore_metadata_raft.settings import ClusterSettings

# NATS would verify a client with the authorities of the system if it had no ca_file.
SECTION = """tls {{
  cert_file: {certificate}
  key_file: {key}
  ca_file: {certificate}
  verify: true
  timeout: {timeout}
  {more}
}}
"""
HANDSHAKE_TIMEOUT = 5
"""Seconds in which a server must complete a handshake."""
PLAIN_GREETING_DELAY = 2
"""Seconds for which a server waits for a client to begin the handshake. Then it says in plain text that it
requires TLS."""


class NatsTls:
    """The certificate of a node, as its NATS server and its connections to all servers use it."""

    def __init__(self, cluster: ClusterSettings) -> None:
        """Load the files of ``cluster.tls``. Raises ConfigError."""
        tls = cluster.tls
        if tls.certificate is None or tls.key is None:
            raise ConfigError(NO_FILES)
        context = client_context(tls)
        assert context is not None
        present_certificate(context, tls.certificate, tls.key)
        self.context: ssl.SSLContext = context
        """For connections to a server. It accepts the certificates that internal HTTP accepts."""
        self._cluster = cluster
        self._certificate = tls.certificate
        self._key = tls.key
        self._files = {"certificate": _quoted(tls.certificate), "key": _quoted(tls.key)}

    def own_host(self) -> str:
        """The host under which other servers can verify this one. It may block. Raises ConfigError."""
        from bleepstore_metadata_raft.network.nats_certificate import NodeCertificate

        certificate = NodeCertificate(self._cluster, self._certificate, self._key)
        certificate.check()
        return certificate.own_host()

    def for_clients(self) -> str:
        """The section in the configuration of the server for its client port."""
        handshake = f'handshake_first: "{PLAIN_GREETING_DELAY}s"'
        return SECTION.format(**self._files, timeout=HANDSHAKE_TIMEOUT, more=handshake)

    def for_routes(self) -> str:
        """The section in the configuration of the server for its connections with other servers."""
        return SECTION.format(**self._files, timeout=HANDSHAKE_TIMEOUT, more="")


def nats_tls(cluster: ClusterSettings) -> NatsTls | None:
    """The TLS setup for NATS, or ``None`` without ``cluster.tls.log``. Raises ConfigError."""
    return NatsTls(cluster) if cluster.tls.log else None


def _quoted(path: Path) -> str:
    """A path as a string in the configuration of NATS."""
    escaped = str(path.absolute()).replace("\\", "\\\\").replace('"', '\\"')
    return f'"{escaped}"'
