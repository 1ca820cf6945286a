"""MinIO's spelling of keys. ``tests/features/from_minio/test_dialect_keys.py`` compares it with MinIO."""

from __future__ import annotations

from bleepstore.errors import invalid_argument


def stored_key(spelled: str) -> str:
    """Drop all leading slashes. The rest of the key is not changed."""
    return spelled.lstrip("/")


def check_new_key(key: str) -> None:
    """Refuse a key that is not the shortest form of its path, as MinIO does, which stores keys as paths."""
    if "//" in key or any(name.strip() in (".", "..") for name in key.split("/")):
        message = "As in MinIO, a new object key must not contain '//', or '.' or '..' between its slashes."
        raise invalid_argument(message, "key", key)
