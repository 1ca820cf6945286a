"""Creates objects with one of three calls, each with a precondition: upload, rewrite or compose.

The calls can be retried, because their precondition is true only once. If it is false at the second attempt,
the first may have succeeded, although its response was lost. Then this module compares the object upstream
with the wanted one. If they are equal, the write succeeded. But another program may have written an equal
object at the same time. So the result is not *certain*, and ``discard`` does not delete such an object.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import NoReturn

from bleepstore.storage import (
    AccessRefused,
    BackendFailed,
    BlobMissing,
    Target,
    TokenMismatch,
    UpstreamEncryption,
)
from google.cloud.storage import Blob as Object

from bleepstore_backend_gcp.bucket import GcpBucket
from bleepstore_backend_gcp.client import Attempts, at, numbers_of
from bleepstore_backend_gcp.encryption import encryption_of
from bleepstore_backend_gcp.faults import ERRORS, kind
from bleepstore_backend_gcp.objects import dress, encoded, headers_of, known_by, state_of


@dataclass(frozen=True, slots=True)
class Published:
    """An object that was created."""

    token: str
    encryption: UpstreamEncryption
    certain: bool = True
    """Whether this call created the object, and no other program."""


class Publication:
    """Creates one object under a precondition. The methods run in threads."""

    def __init__(
        self,
        backend: GcpBucket,
        name: str,
        target: Target | None,
        wanted: str | None,
        expect: str | None,
        *,
        kms_key: str | None = None,
    ) -> None:
        """Prepare the publication of an object.

        ``target`` has the headers and metadata, and ``wanted`` is the fingerprint of the object.

        Both may be ``None`` for private objects, which no other program writes. ``kms_key`` is the key of
        such an object.
        """
        self._backend = backend
        self._name = name
        self._item = backend.item(name)
        if target is not None:
            dress(self._item, target)
        elif kms_key is not None:
            self._item.kms_key_name = kms_key
        self._target = target
        self._wanted = wanted
        self._expect = expect
        self._conditions = at(expect)

    def put(self, body: bytes, crc: int) -> Published:
        """Upload a body in one request."""
        attempts = Attempts(self._backend.section)
        self._item.crc32c = encoded(crc)  # the service compares it with the bytes
        try:
            self._item.upload_from_string(
                body,
                content_type=self._item.content_type,
                checksum=None,
                **self._conditions,
                **attempts.arguments,
            )
        except ERRORS as error:
            if kind(error) is BlobMissing:
                raise AccessRefused(f"{self._name}: the bucket does not exist") from error
            return self._decide(error, attempts)
        return self._made()

    def rewrite(self, source: Object, token: str | None = None) -> Published:
        """Copy an object. Raises BlobMissing if it does not exist, or has another token than ``token``."""
        attempts = Attempts(self._backend.section, slow=True)
        conditions = dict(self._conditions)
        if token is not None:
            generation, metageneration = numbers_of(token)
            conditions["if_source_generation_match"] = generation
            conditions["if_source_metageneration_match"] = metageneration
        continuation: str | None = None
        try:
            while True:
                continuation, _, _ = self._item.rewrite(
                    source, token=continuation, **conditions, **attempts.arguments
                )
                if continuation is None:
                    return self._made()
        except ERRORS as error:
            if kind(error) is not TokenMismatch or token is None:
                return self._decide(error, attempts)
            recognised = self._recognised(attempts)
            if recognised:
                return recognised
            # The error does not tell which object has changed. If it was not the source, it was the target.
            self._backend.at_token(self._backend.short(source.name), token)
            self._refused(error)

    def compose(self, sources: Sequence[Object]) -> Published:
        """Join objects. Raises BlobMissing if one does not exist."""
        attempts = Attempts(self._backend.section, slow=True)
        try:
            self._item.compose(sources, **self._conditions, **attempts.arguments)
        except ERRORS as error:
            return self._decide(error, attempts)
        return self._made()

    def _made(self) -> Published:
        if self._wanted is not None and known_by(self._item) != self._wanted:
            raise BackendFailed(
                f"{self._name}: the service stored {known_by(self._item)} instead of {self._wanted}"
            )
        return Published(state_of(self._item), encryption_of(self._item))

    def _decide(self, error: Exception, attempts: Attempts) -> Published:
        if kind(error) is not TokenMismatch:
            raise error
        return self._recognised(attempts) or self._refused(error)

    def _refused(self, error: Exception) -> NoReturn:
        raise TokenMismatch(
            f"{self._name}: upstream has changed; expected {self._expect or 'no object'}"
        ) from error

    def _recognised(self, attempts: Attempts) -> Published | None:
        """The object, if an attempt without a response has created it."""
        if not attempts.retried:
            return None
        existing = self._backend.look(self._name)
        if existing is None or state_of(existing) == self._expect:
            return None
        if self._wanted is not None and known_by(existing) != self._wanted:
            return None
        if self._target is not None and not self._has_wanted_properties(existing):
            return None
        return Published(state_of(existing), encryption_of(existing), certain=False)

    def _has_wanted_properties(self, existing: Object) -> bool:
        if headers_of(existing) != headers_of(self._item):
            return False
        if (existing.metadata or {}) != (self._item.metadata or {}):
            return False
        return self._item.kms_key_name in (None, encryption_of(existing).kms_key)
