"""Decrypts the documents about users that MinIO writes if it has `MINIO_KMS_SECRET_KEY`.

    1 | length of the header (32 bits, little endian) | header (JSON) | pieces, as in bodies of the admin API

Authority: the recorded volumes of `tests/test_volume_identities.py`.
"""

import hmac
import json
from base64 import b64decode

from bleepstore.errors import S3Error
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from bleepstore_minio_compat.admin.body_encryption import ARGON2_AES, SALT, BodyKey
from bleepstore_minio_compat.volume.format.reasons import Reason, UnreadableError

_START = 5
_ENCRYPTED_KEY_BYTES = 48
_IV_BYTES = 16


def is_encrypted(data: bytes) -> bool:
    return data.startswith(b"\x01") and data[_START:].startswith(b'{"keyid"')


def decrypt(data: bytes, path: str, kms_key: bytes | None) -> bytes:
    """Decrypt the document at `path`, relative to the root of the volume. Raises `UnreadableError`."""
    if kms_key is None:
        raise UnreadableError(Reason.ENCRYPTED, "MinIO used a KMS")
    end = _START + int.from_bytes(data[1:_START], "little")
    context = json.dumps({".minio.sys": path}, separators=(",", ":"), ensure_ascii=False).encode()
    try:
        header = json.loads(data[_START:end])
        encrypted_key, iv, nonce = _split_stored_key(b64decode(header["kmskey"]))
        key = AESGCM(hmac.digest(kms_key, iv, "sha256")).decrypt(nonce, encrypted_key, context)
        return BodyKey(b"", ARGON2_AES, key).decrypt(
            bytes(SALT + 1) + b64decode(header["nonce"]) + data[end:]
        )
    except (ValueError, TypeError, KeyError, RecursionError, InvalidTag, S3Error):
        raise UnreadableError(Reason.ENCRYPTED, "MINIO_KMS_SECRET_KEY does not decrypt it") from None


def _split_stored_key(stored: bytes) -> tuple[bytes, bytes, bytes]:
    """The encrypted key of a document, its IV and its nonce. Releases up to 2024-02-06 write them as JSON."""
    if stored.startswith(b'{"aead"'):
        fields = json.loads(stored)
        return b64decode(fields["bytes"]), b64decode(fields["iv"]), b64decode(fields["nonce"])
    return (
        stored[:_ENCRYPTED_KEY_BYTES],
        stored[_ENCRYPTED_KEY_BYTES : _ENCRYPTED_KEY_BYTES + _IV_BYTES],
        stored[_ENCRYPTED_KEY_BYTES + _IV_BYTES :],
    )
