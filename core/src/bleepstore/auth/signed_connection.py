"""A connection to a server for the command line. Requests are signed with Signature Version 4."""

from __future__ import annotations

import hashlib
import http.client
import os
from collections.abc import Mapping
from pathlib import Path
from ssl import SSLContext, SSLError, VerifyFlags, create_default_context
from urllib.parse import urlsplit

from bleepstore.auth.signed_headers import signed_headers
from bleepstore.http.strict_certificates import certificate_fault
from bleepstore.secret import Secret
from bleepstore.terminal import CommandFailed

TIMEOUT = 30.0
WRONG_KEYS = ("InvalidAccessKeyId", "InvalidClientTokenId", "SignatureDoesNotMatch")
"""Error codes of a server that does not know the access key, or has another secret key for it."""

NOT_TLS = ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE", "PACKET_LENGTH_TOO_LONG")
"""Reasons of OpenSSL, depending on its version, for a reply that is plain HTTP."""


class Refusal(CommandFailed):
    """The server has answered with an error document."""

    def __init__(self, code: str, text: str) -> None:
        super().__init__(text)
        self.code = code


class SignedConnection:
    """Sends requests signed with a key pair. All methods raise CommandFailed."""

    def __init__(
        self, endpoint: str, access_key: str, secret_key: Secret, region: str, tls: SSLContext | None = None
    ) -> None:
        """``tls``: for an ``https://`` endpoint."""
        parts = urlsplit(endpoint)
        if parts.scheme not in ("http", "https") or not parts.netloc:
            raise CommandFailed(f"{endpoint!r} is not an http:// or https:// address")
        self._connection = (
            http.client.HTTPConnection(parts.netloc, timeout=TIMEOUT)
            if parts.scheme == "http"
            else http.client.HTTPSConnection(parts.netloc, timeout=TIMEOUT, context=tls)
        )
        self._host, self._root, self.endpoint = parts.netloc, parts.path.rstrip("/"), endpoint
        self._access_key, self._secret_key, self._region = access_key, secret_key, region

    def wait(self, seconds: float) -> None:
        """Replace :data:`TIMEOUT` for connections that are opened from now on."""
        self._connection.timeout = seconds

    def close(self) -> None:
        self._connection.close()

    def request(
        self,
        method: str,
        target: str,
        body: bytes = b"",
        *,
        service: str = "s3",
        kind: str = "",
        more: Mapping[str, str] | None = None,
    ) -> tuple[int, bytes]:
        """Status and body of a reply. ``target``: path and query, encoded; ``kind``: the body's type.

        ``more``: other headers, with names in lower case.
        """
        target = self._root + target
        headers = signed_headers(
            method,
            target,
            {"host": self._host, **({"content-type": kind} if kind else {}), **(more or {})},
            hashlib.sha256(body).hexdigest(),
            access_key=self._access_key,
            secret_key=self._secret_key,
            region=self._region,
            service=service,
        )
        try:
            self._connection.request(method, target, body, headers)
            response = self._connection.getresponse()
            return response.status, response.read()
        except (OSError, http.client.HTTPException) as error:
            self._connection.close()  # the next request opens a new connection
            reason = connection_fault(error)
            if isinstance(error, ConnectionRefusedError):
                reason += ": start it, or give its address with --endpoint"
            raise CommandFailed(f"{self.endpoint} does not answer: {reason}") from error

    def refusal(self, code: str, message: str) -> CommandFailed:
        """The exception for an error document with this code and message."""
        text = f"{code}: {message}"
        if code in WRONG_KEYS:
            text += (
                f" The request was signed with auth.access_key, which is {self._access_key} here: set "
                "BLEEPSTORE_AUTH_ACCESS_KEY and BLEEPSTORE_AUTH_SECRET_KEY to the keys of that server"
            )
        return Refusal(code, text)


def tls_context(certificate: Path | None) -> SSLContext:
    """A TLS context that accepts the server with this certificate, at any address.

    ``None``: accept certificates of the authorities of the system, or of those in ``AWS_CA_BUNDLE``.
    """
    if certificate is None:
        return create_default_context(cafile=os.environ.get("AWS_CA_BUNDLE"))
    context = create_default_context(cafile=certificate)
    context.check_hostname = False
    context.verify_flags |= VerifyFlags.VERIFY_X509_PARTIAL_CHAIN  # without the issuer's certificate
    return context


def connection_fault(error: BaseException | str) -> str:
    """Why a server did not answer, for the user of a command."""
    if isinstance(error, ConnectionRefusedError):
        return "no server is running there"
    if isinstance(error, SSLError) and error.reason in NOT_TLS:
        return "the server does not use HTTPS: use http:// in its address"
    explanation = None if isinstance(error, str) else certificate_fault(error)
    return explanation or str(error) or type(error).__name__
