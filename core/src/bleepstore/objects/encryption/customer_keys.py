"""SSE-C: the client sends the key with each request, and the server never stores it.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/ServerSideEncryptionCustomerKeys.html
"""

from __future__ import annotations

import hmac
import secrets

from bleepstore.errors import S3Error
from bleepstore.metadata.encryption import SSE_C, Encryption
from bleepstore.objects.encryption.ciphers import primitives


class CustomerKey:
    """The key of a request. Its ``repr`` does not show it."""

    __slots__ = ("_key",)

    def __init__(self, key: bytes) -> None:
        self._key = key

    def __repr__(self) -> str:
        return "***"

    def reveal(self) -> bytes:
        """The key itself, which a gateway passes to the cloud."""
        return self._key

    def new_encryption(self) -> Encryption:
        """The encryption of a new object or upload with this key."""
        salt = secrets.token_hex(16)
        return Encryption(SSE_C, salt=salt, key_check=self._derive(salt, b"check")[:16].hex())

    def opens(self, encryption: Encryption) -> bool:
        """Whether an object or upload was created with this key."""
        check = self._derive(encryption.salt or "", b"check")[:16].hex()
        return hmac.compare_digest(check, encryption.key_check or "")

    def secret(self, encryption: Encryption) -> bytes:
        """Replaces the data key of an object or upload."""
        return self._derive(encryption.salt or "", b"data")

    def _derive(self, salt: str, purpose: bytes) -> bytes:
        return primitives().derive(self._key, bytes.fromhex(salt), purpose)


def check_customer_key(encryption: Encryption | None, key: CustomerKey | None) -> None:
    """Check that ``key`` is the one that an object needs. Raises S3Error InvalidRequest or AccessDenied."""
    if encryption is None or encryption.algorithm != SSE_C:
        if key is not None:
            raise S3Error("InvalidRequest", "The encryption parameters are not applicable to this object.")
    elif key is None:
        raise S3Error(
            "InvalidRequest",
            "The object was stored using a form of Server Side Encryption. The correct parameters must be "
            "provided to retrieve the object.",
        )
    elif encryption.key_check is None and not encryption.cipher:
        return  # another program wrote the object of a gateway: only the cloud can check the key
    elif not key.opens(encryption):
        raise S3Error(
            "AccessDenied",
            "Requests specifying Server Side Encryption with Customer provided keys must provide the correct "
            "secret key.",
        )
