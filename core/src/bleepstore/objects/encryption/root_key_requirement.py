"""Refuses SSE-S3 and SSE-KMS if their data keys would be stored unwrapped, next to the objects.

A store is *exposed* if it has no root key, but already has such a data key, or a bucket whose default
encryption will create one. A refusal would stop its clients, so it continues, and ``status`` reports it.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Literal

from bleepstore.errors import S3Error
from bleepstore.metadata import BucketRecord, MetadataDamaged, MetadataEngine, MetadataUnavailable
from bleepstore.metadata.encryption import ENCRYPTION, SSE_C, SSE_KMS, SSE_S3
from bleepstore.metadata.iam_cache import IamCache
from bleepstore.objects.encryption.bucket_defaults import EncryptionRule
from bleepstore.objects.encryption.root_keys import LOCAL
from bleepstore.settings import DEFAULT_ACCESS_KEY, DEFAULT_SECRET_KEY, EncryptionSettings, Settings

CREATE_ROOT_KEY = (
    "Run `bleepstore key create FILE`, set encryption.root_key_file to that file, and restart the server."
)
_PAGE = 1000
_State = Literal["protected", "exposed", "unused"]


def requires_root_key(settings: Settings, *, server_required_it: bool = False) -> bool:
    """Whether SSE-S3 and SSE-KMS need a root key. They do not if the data is public or protected otherwise.

    ``server_required_it``: the result for the store's last server, whose credentials a command may lack.
    """
    if settings.server.for_tests or settings.storage.encrypted_at_rest:
        return False
    auth = settings.auth
    are_default = auth.access_key == DEFAULT_ACCESS_KEY and auth.secret_key.matches(DEFAULT_SECRET_KEY)
    return server_required_it or not are_default


class RootKeyRequirement:
    def __init__(
        self,
        metadata: MetadataEngine,
        settings: EncryptionSettings,
        has_root_key: Callable[[], Awaitable[bool]],
    ) -> None:
        self.applies = False
        """The result of :func:`requires_root_key`."""
        self._metadata = metadata
        self._settings = settings
        self._has_root_key = has_root_key
        self._state = IamCache[None, _State]()

    async def check(self, algorithm: str) -> None:
        """Check that a new request or rule may use this encryption. Raises S3Error NotImplemented."""
        if await self._refuses(algorithm):
            message = (
                f"This server has no root key, so {algorithm} would not protect objects from anyone who has "
                f"a copy of its data directory. {CREATE_ROOT_KEY}"
            )
            raise S3Error("NotImplemented", message, Header="x-amz-server-side-encryption")

    async def refused_algorithms(self) -> list[str]:
        """Which of SSE-S3 and SSE-KMS :meth:`check` refuses now."""
        return [algorithm for algorithm in (SSE_S3, SSE_KMS) if await self._refuses(algorithm)]

    async def _refuses(self, algorithm: str) -> bool:
        return self.applies and self._needs_missing_key(algorithm) and await self._current_state() == "unused"

    async def is_exposed(self) -> bool:
        """Whether the store confirms encryption although it lacks the root key that it requires."""
        return self.applies and await self._current_state() == "exposed"

    async def _current_state(self) -> _State:
        cached = self._state.entries(self._metadata)
        if None not in cached:
            cached[None] = await self._read_state()
        return cached[None]

    async def _read_state(self) -> _State:
        # If only this process lacks the store's root key, its writes fail with the remedy for that.
        if await self._has_root_key():
            return "protected"
        has_unwrapped_key = any(not key.provider for key in await self._metadata.data_keys())
        if has_unwrapped_key or await self._has_exposing_rule():
            return "exposed"
        return "unused"

    def _needs_missing_key(self, algorithm: str) -> bool:
        if self._settings.has_root_key or algorithm == SSE_C:
            return False
        return algorithm == SSE_S3 or self._settings.kms == LOCAL  # a key service wraps its own data keys

    async def _has_exposing_rule(self) -> bool:
        after = ""
        # Damage is a problem of its own, and some engines cannot list all buckets.
        with suppress(MetadataDamaged, MetadataUnavailable):
            while True:
                page = await self._metadata.all_buckets(after=after, limit=_PAGE)
                for bucket in page.entries:
                    assert isinstance(bucket, BucketRecord)
                    if ENCRYPTION in bucket.documents and await self._is_exposing(bucket):
                        return True
                    after = bucket.name
                if not page.truncated:
                    break
        return False

    async def _is_exposing(self, bucket: BucketRecord) -> bool:
        rule = EncryptionRule.load(await self._metadata.bucket_document(bucket.id, ENCRYPTION))
        return rule.algorithm is not None and self._needs_missing_key(rule.algorithm)
