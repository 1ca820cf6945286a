"""Asks the three ports of a running node whether they use TLS."""

from __future__ import annotations

import socket
import ssl

from tests.support.waiting import PATIENCE


def is_encrypted(host: str, port: int) -> bool:
    """Whether internal HTTP at ``port``, and the NATS server after it, use TLS. All ports must agree."""
    answers = {
        "internal HTTP": _presents_certificate(host, port),
        "clients of the log": _presents_certificate(host, port + 1),
        "servers of the log": _presents_certificate(host, port + 2),
    }
    assert len(set(answers.values())) == 1, answers
    return answers["internal HTTP"]


def _presents_certificate(host: str, port: int) -> bool:
    trusting_nothing = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    with socket.create_connection((host, port), PATIENCE) as connection:
        try:
            trusting_nothing.wrap_socket(connection, server_hostname=host).close()
        except (ssl.SSLError, ConnectionResetError) as error:
            return isinstance(error, ssl.SSLCertVerificationError)
    raise AssertionError(f"{host}:{port} has completed a handshake without a certificate")
