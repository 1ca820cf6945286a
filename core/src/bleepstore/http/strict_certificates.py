"""Explains why Python 3.13 refuses certificates that earlier versions and curl accept.

Since 3.13, ``ssl.create_default_context`` sets ``VERIFY_X509_STRICT``, which checks the rules of RFC 5280. An
authority from a plain ``openssl req -x509`` breaks one of them: it has no ``keyUsage``.
"""

from __future__ import annotations

_AUTHORITY_CODES = (81, 86, 89, 92)
"""OpenSSL's ``X509_V_ERR_*`` for an authority without keyUsage, key identifier or critical constraints."""
_MISSING_AUTHORITY_KEY_IDENTIFIER = 85


def certificate_fault(error: BaseException) -> str | None:
    """Reason and remedy if only the strict rules refuse a server's certificate, otherwise ``None``."""
    code = getattr(error, "verify_code", None)
    refused = f"certificate verify failed: {getattr(error, 'verify_message', '')}. Python 3.13 and later"
    if code in _AUTHORITY_CODES:
        return (
            f"{refused} refuse such an authority. Create its certificate again with the same key and name, "
            "by `openssl req -x509 -key ca.key -subj /CN=NAME -days 3650 "
            "-addext keyUsage=critical,keyCertSign,cRLSign -out ca.pem`, and use this file as ca_file"
        )
    if code == _MISSING_AUTHORITY_KEY_IDENTIFIER:
        return (
            f"{refused} refuse such a certificate. Sign the server's certificate again, with the line "
            "authorityKeyIdentifier=keyid in the file of `openssl x509 -req -extfile FILE`"
        )
    return None
