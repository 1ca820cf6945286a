"""TLS for the NATS servers and their clients.

Authority: https://docs.nats.io/running-a-nats-service/configuration/securing_nats/tls
"""

from __future__ import annotations

import ssl
from pathlib import Path

from bleepstore_metadata_raft.network.internal_http.tls import client_context, present_certificate
from bleepstore_metadata_raft.settings import TlsSettings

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

    def __init__(self, tls: TlsSettings, own_host: str, *, is_derived: bool = False) -> None:
        """Load a certificate and its key. Raises ConfigError."""
        assert tls.certificate is not None
        assert tls.key is not None
        context = client_context(tls)
        assert context is not None
        present_certificate(context, tls.certificate, tls.key)
        self.context: ssl.SSLContext = context
        """For connections to a server. It accepts the certificates that internal HTTP accepts."""
        self.own_host = own_host
        """The host in the certificate under which other servers dial this one."""
        self.is_derived = is_derived
        """Whether the authority comes from ``cluster.secret``."""
        self._files = {"certificate": _quoted(tls.certificate), "key": _quoted(tls.key)}

    def for_clients(self) -> str:
        """The section in the configuration of the server for its client port."""
        handshake = f'handshake_first: "{PLAIN_GREETING_DELAY}s"'
        return SECTION.format(**self._files, timeout=HANDSHAKE_TIMEOUT, more=handshake)

    def for_routes(self) -> str:
        """The section in the configuration of the server for its connections with other servers."""
        return SECTION.format(**self._files, timeout=HANDSHAKE_TIMEOUT, more="")


def _quoted(path: Path) -> str:
    """A path as a string in the configuration of NATS."""
    escaped = str(path.absolute()).replace("\\", "\\\\").replace('"', '\\"')
    return f'"{escaped}"'
