"""Loads certificates, creates the TLS context for other servers, and explains failed connections.

Since Python 3.13, ``ssl.create_default_context`` sets ``VERIFY_X509_STRICT``, which checks the rules of
RFC 5280. An authority from a plain ``openssl req -x509`` breaks one of them: it has no ``keyUsage``.
"""

from __future__ import annotations

import os
from pathlib import Path
from ssl import PROTOCOL_TLS_CLIENT, SSLContext, SSLError, VerifyFlags, create_default_context

_NOT_TLS = ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE", "PACKET_LENGTH_TOO_LONG")
"""Reasons of OpenSSL, depending on its version, for a reply that is plain HTTP."""
_AUTHORITY_CODES = (81, 86, 89, 92)
"""OpenSSL's ``X509_V_ERR_*`` for an authority without keyUsage, key identifier or critical constraints."""
_MISSING_AUTHORITY_KEY_IDENTIFIER = 85


class UnusableFile(OSError):
    """A file with a certificate or a key cannot be loaded. The errors of ``ssl`` name no file."""

    def __init__(self, path: Path | str, reason: str) -> None:
        super().__init__(None, reason, path)

    def __str__(self) -> str:
        return f"{self.filename}: {self.strerror}"


def load_certificate(context: SSLContext, certificate: Path, key: Path | None) -> None:
    """Load a certificate and its key. Raises :class:`UnusableFile` for the file that is at fault."""
    try:
        context.load_cert_chain(certificate, key)
    except OSError as error:
        trust(SSLContext(PROTOCOL_TLS_CLIENT), certificate)
        key, reason = key or certificate, getattr(error, "reason", None) or ""
        if reason.startswith(("EE_", "CA_")):  # a short key or a weak digest
            raise UnusableFile(certificate, f"OpenSSL rejected this certificate: {reason}") from error
        raise UnusableFile(key, _key_fault(key, certificate, reason)) from error


def _key_fault(key: Path, certificate: Path, reason: str) -> str:
    if reason.endswith(("_MISMATCH", "NO_CERTIFICATE_ASSIGNED")):  # the second: a key of another type
        return f"does not match the certificate {certificate}"
    try:
        content = b"" if key.is_fifo() else key.read_bytes()  # reading a pipe would wait for its writer
    except OSError as error:
        return str(error.strerror)
    if b"ENCRYPTED" in content:
        return "is encrypted; remove its passphrase with `openssl pkey`"
    return "contains no private key in PEM format"


def trust(context: SSLContext, file: Path | str) -> None:
    """Add the certificates in a file to those that a context trusts. Raises :class:`UnusableFile`."""
    try:
        context.load_verify_locations(file)
    except SSLError as error:
        raise UnusableFile(file, "contains no certificate in PEM format") from error
    except OSError as error:
        raise UnusableFile(file, str(error.strerror)) from error


def trusting(file: Path | str | None) -> SSLContext:
    """Create a context as ``create_default_context(cafile=file)`` does. Raises :class:`UnusableFile`."""
    try:
        return create_default_context(cafile=file)
    except OSError:
        if file:
            trust(SSLContext(PROTOCOL_TLS_CLIENT), file)
        raise


def tls_context(certificate: Path | None) -> SSLContext:
    """A TLS context that accepts the server with this certificate, at any address.

    ``None``: accept certificates of the authorities of the system, or of those in ``AWS_CA_BUNDLE``.
    Raises :class:`UnusableFile`.
    """
    if certificate is None:
        return trusting(os.environ.get("AWS_CA_BUNDLE"))
    context = trusting(certificate)
    context.check_hostname = False
    context.verify_flags |= VerifyFlags.VERIFY_X509_PARTIAL_CHAIN  # without the issuer's certificate
    return context


def connection_fault(error: BaseException | str) -> str:
    """Why a server did not answer, for the user of a command."""
    if isinstance(error, ConnectionRefusedError):
        return "no server is running there"
    if isinstance(error, SSLError) and error.reason in _NOT_TLS:
        return "the server does not use HTTPS: use http:// in its address"
    explanation = None if isinstance(error, str) else certificate_fault(error)
    return explanation or str(error) or type(error).__name__


def certificate_fault(error: BaseException) -> str | None:
    """Reason and remedy if only the strict rules refuse a server's certificate, otherwise ``None``."""
    code = getattr(error, "verify_code", None)
    refused = f"certificate verify failed: {getattr(error, 'verify_message', '')}. Python 3.13 and later"
    if code in _AUTHORITY_CODES:
        return (
            f"{refused} reject such a certificate authority. Create its certificate again with the same key "
            "and name, using `openssl req -x509 -key ca.key -subj /CN=NAME -days 3650 -addext "
            "keyUsage=critical,keyCertSign,cRLSign -out ca.pem`, and use this file as ca_file"
        )
    if code == _MISSING_AUTHORITY_KEY_IDENTIFIER:
        return (
            f"{refused} reject such a certificate. Sign the server's certificate again, with the line "
            "authorityKeyIdentifier=keyid in the file passed to `openssl x509 -req -extfile FILE`"
        )
    return None
