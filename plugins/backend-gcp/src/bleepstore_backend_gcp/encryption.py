"""Converts the encryption of S3 to that of Cloud Storage, and back.

The service encrypts every object, so ``AES256`` needs no parameter. ``aws:kms`` is a customer-managed key of
Cloud KMS: ``kmsKeyName``.

Authority: https://cloud.google.com/storage/docs/encryption/customer-managed-keys
"""

from __future__ import annotations

import re

from bleepstore.storage import EncryptionRefused, Target, UpstreamEncryption
from google.cloud.storage import Blob as Object

SSE_S3 = "AES256"
SSE_KMS = "aws:kms"
_FORM = "projects/PROJECT/locations/LOCATION/keyRings/RING/cryptoKeys/KEY"
_KEY = re.compile(r"projects/[^/]+/locations/[^/]+/keyRings/[^/]+/cryptoKeys/[^/]+")
_VERSIONS = "cryptoKeyVersions"
"""The SDK does not send a key whose name contains this word."""


def kms_key_of(target: Target) -> str | None:
    """The ``kmsKeyName`` for an object. Raises EncryptionRefused."""
    encryption = target.encryption
    if encryption is None or encryption.algorithm == SSE_S3:
        return None
    if encryption.context is not None:
        raise EncryptionRefused("Google Cloud Storage does not support an encryption context: omit it.")
    key = encryption.kms_key
    if key is None:
        raise EncryptionRefused(
            f"Google Cloud Storage has no default key for {SSE_KMS}: specify a key as {_FORM}."
        )
    if _KEY.fullmatch(key) is None or _VERSIONS in key:
        message = f"The KMS key id must be a Cloud KMS key without a version: {_FORM}."
        raise EncryptionRefused(message, code="InvalidArgument", status=400)
    return key


def encryption_of(item: Object) -> UpstreamEncryption:
    """The encryption of an object. Its key has no version, so that a client can use it for another write."""
    if not item.kms_key_name:
        return UpstreamEncryption(algorithm=SSE_S3)
    return UpstreamEncryption(algorithm=SSE_KMS, kms_key=item.kms_key_name.partition(f"/{_VERSIONS}/")[0])
