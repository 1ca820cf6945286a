"""The key provider ``folder``: each file of a folder is a key of 32 bytes."""

from __future__ import annotations

import json
import os
from collections.abc import Mapping
from pathlib import Path

from bleepstore.kms import KeyProvider, KeyUnavailable, UnknownKey, key_arn, key_name
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM


class KeyFolder(KeyProvider):
    """A wrapped key is a nonce of 12 bytes, followed by the result of AES-GCM."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    async def describe(self, key: str) -> str:
        self._cipher(key)
        return key_arn(key_name(key))

    async def wrap(self, arn: str, secret: bytes, context: Mapping[str, str]) -> bytes:
        nonce = os.urandom(12)
        bound = json.dumps(sorted(context.items())).encode()
        return nonce + self._cipher(arn).encrypt(nonce, secret, bound)

    async def unwrap(self, arn: str, wrapped: bytes, context: Mapping[str, str]) -> bytes:
        bound = json.dumps(sorted(context.items())).encode()
        try:
            return self._cipher(arn).decrypt(wrapped[:12], wrapped[12:], bound)
        except (InvalidTag, ValueError):
            raise KeyUnavailable(f"encryption.folder: {arn} has not wrapped this data key") from None

    def _cipher(self, key: str) -> AESGCM:
        name = key_name(key)  # it can contain "../", so it is compared and not used as a path
        try:
            for path in self._folder.iterdir():
                if path.name == name:
                    return AESGCM(path.read_bytes())
        except (OSError, ValueError) as error:
            raise KeyUnavailable(f"encryption.folder: {error}") from None
        raise UnknownKey(f"Key '{name}' does not exist.")
