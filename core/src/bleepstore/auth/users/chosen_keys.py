"""The rules for access keys and secret keys that a person chooses."""

from __future__ import annotations

import re

from bleepstore.secret import Secret

MAX_ACCESS_KEY_LENGTH = 128
MIN_SECRET_LENGTH = 8
MAX_SECRET_LENGTH = 256
ACCESS_KEY = re.compile(rf"[!-+\-.0-~]{{1,{MAX_ACCESS_KEY_LENGTH}}}")
"""Visible ASCII without comma and slash, which separate the parts of an Authorization header."""


def check_access_key(access_key: str) -> None:
    """Check a chosen access key.

    Raises ValueError, whose message begins with "access key". It does not quote the key.
    """
    if not 1 <= len(access_key) <= MAX_ACCESS_KEY_LENGTH:
        raise ValueError(f"access key must have 1 to {MAX_ACCESS_KEY_LENGTH} characters")
    for position, character in enumerate(access_key, 1):
        if not ACCESS_KEY.fullmatch(character):
            raise ValueError(
                f"access key contains {character!a} at position {position}: Signature Version 4 does not "
                "allow spaces, commas, slashes, or characters other than visible ASCII"
            )


def check_secret_key(secret_key: Secret) -> None:
    """Check a chosen secret key.

    Raises ValueError, whose message begins with "secret key". It shows no part of the secret.
    """
    text = secret_key.reveal()
    if not MIN_SECRET_LENGTH <= len(text) <= MAX_SECRET_LENGTH:
        raise ValueError(f"secret key must have {MIN_SECRET_LENGTH} to {MAX_SECRET_LENGTH} characters")
    if not text.isprintable() or "\N{REPLACEMENT CHARACTER}" in text:
        raise ValueError("secret key must be one line of UTF-8 without control characters")
