"""Converts the encryption of S3 to that of Azure Blob Storage, and back.

The service encrypts every blob, so ``AES256`` needs no parameter. ``aws:kms`` is an encryption scope of the
account. Copy Blob accepts no scope, so large blobs with a scope are published with Put Blob From URL.

Authority: https://learn.microsoft.com/rest/api/storageservices/put-blob-from-url
"""

from __future__ import annotations

import re

from bleepstore.storage import EncryptionRefused, Target, UpstreamEncryption

SSE_S3 = "AES256"
SSE_KMS = "aws:kms"
LARGEST_MIB = 5000
"""Maximum size of the source of Put Blob From URL."""
_SCOPE = re.compile(r"[A-Za-z0-9-]{3,63}")


def scope_of(target: Target) -> str | None:
    """The encryption scope for a blob. Raises EncryptionRefused."""
    encryption = target.encryption
    if encryption is None or encryption.algorithm == SSE_S3:
        return None
    if encryption.context is not None:
        raise EncryptionRefused("Azure Blob Storage does not support an encryption context: omit it.")
    if encryption.kms_key is None:
        raise EncryptionRefused(
            f"Azure Blob Storage has no default key for {SSE_KMS}: specify an encryption scope."
        )
    if _SCOPE.fullmatch(encryption.kms_key) is None:
        message = "The KMS key id must be the name of an encryption scope in the Azure storage account."
        raise EncryptionRefused(message, code="InvalidArgument", status=400)
    return encryption.kms_key


def check_size(scope: str | None, size: int) -> None:
    """Check that a blob is small enough for an encryption scope. Raises EncryptionRefused."""
    if scope is not None and size > LARGEST_MIB << 20:
        raise EncryptionRefused(
            f"An object with an encryption scope can be at most {LARGEST_MIB:,} MiB. For larger objects, use "
            "a container with a default encryption scope."
        )


def encryption_of(scope: str | None) -> UpstreamEncryption:
    """The encryption of a blob for which the service reports this scope."""
    if not scope or scope.startswith("$"):  # not a name of a scope: the key of the account
        return UpstreamEncryption(algorithm=SSE_S3)
    return UpstreamEncryption(algorithm=SSE_KMS, kms_key=scope)
