"""Records of encryption: how an object is encrypted, the data keys, and the sizes of encrypted blobs.

All blobs of a version have the same key. Sizes and offsets in the metadata count plain bytes, except for
``Segment.blob_size``, which is the stored size. :mod:`bleepstore.objects.encryption` has the formats.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Literal

from bleepstore._values import HashableValue

SSE_S3 = "AES256"
"""The :attr:`Encryption.algorithm` with the server's own keys."""
SSE_KMS = "aws:kms"
"""The :attr:`Encryption.algorithm` with a KMS key."""
DSSE_KMS = "aws:kms:dsse"
"""The :attr:`Encryption.algorithm` that S3 calls dual-layer encryption with a KMS key."""
SSE_C = "SSE-C"
"""The :attr:`Encryption.algorithm` with a key that the client sends."""
ENCRYPTION = "encryption"
"""Name of the bucket document with the default encryption."""
BLOCK = 64 * 1024
"""Plain bytes in one encrypted block."""
TAG = 16
"""Bytes that encryption adds to each block."""


@dataclass(slots=True, eq=False, repr=False)
class Encryption(HashableValue):
    """The encryption of a version or an upload. It contains no secret.

    In a write it is the encryption that the client requests. The object store adds ``cipher`` and
    ``data_key``.
    """

    algorithm: str
    """``AES256``, ``aws:kms``, ``aws:kms:dsse`` or ``SSE-C``."""
    cipher: int = 0
    """Version of the format of the encrypted blobs. 0: the cloud or the disk encrypts, not this server."""
    data_key: str | None = None
    """Id of the :class:`DataKey`. ``None`` for SSE-C."""
    by_default: bool = False
    """Whether the request named no encryption."""
    kms_key: str | None = None
    """ARN of the KMS key. In a request also its id or an alias."""
    context: str | None = None
    """The encryption context of SSE-KMS: base64 of JSON with sorted names."""
    bucket_key: bool = False
    """``x-amz-server-side-encryption-bucket-key-enabled``."""
    salt: str | None = None
    """SSE-C: random hex digits, from which the key of the blobs is derived with the key of the client."""
    key_check: str | None = None
    """SSE-C: hex digits that are derived in the same way, and show whether a key is the right one."""

    @property
    def hides_md5(self) -> bool:
        """Whether the ETag is not the MD5 of the bytes, as with SSE-KMS and SSE-C."""
        return self.algorithm != SSE_S3


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class DataKey(HashableValue):
    """A key with which the server encrypts objects. It is never deleted."""

    id: str
    kms_key: str
    """ARN of the KMS key whose objects it encrypts; ``""`` for SSE-S3."""
    generation: int
    """It counts from 1 for each ``kms_key``. New objects get the highest that the configured key wraps."""
    provider: str
    """Name of the key provider that wrapped it. ``""``: it is not wrapped."""
    provider_key: str
    """ARN of the provider's key; ``""`` for the root key of the configuration."""
    wrapped: bytes = field(repr=False)


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class KeyAnswer(HashableValue):
    """Whether a node of a cluster can unwrap a data key."""

    node: str
    result: Literal["yes", "no", "silent"]
    """``silent``: it does not answer."""
    reason: str = ""
    """The reason for the answers ``no`` and ``silent``."""


def blob_key(encryption: Encryption | None) -> tuple[int, str | None, str | None, str | None] | None:
    """Identifies the key of a version's blobs; ``None`` for plain blobs. Only equal keys share blobs."""
    if encryption is None or not encryption.cipher:
        return None
    return encryption.cipher, encryption.data_key, encryption.context, encryption.salt


def stored_size(size: int, encryption: Encryption | None) -> int:
    """The size of the blob that contains ``size`` plain bytes."""
    return size if encryption is None or not encryption.cipher else encrypted_size(size)


def encrypted_size(size: int) -> int:
    """The size of ``size`` bytes after their encryption."""
    return size + TAG * -(-size // BLOCK)
