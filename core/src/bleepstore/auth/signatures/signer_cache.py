"""The signers of recent requests, so that a request reads no user and derives no key."""

from __future__ import annotations

import sys
from collections.abc import Hashable
from dataclasses import replace
from time import monotonic
from typing import Any, TypeVar

from bleepstore.access import PolicyText, User
from bleepstore.auth.signatures.signers import signing_access_key
from bleepstore.auth.signatures.sigv4_verification import Signer

MAX_BYTES = 48 * 1024 * 1024
"""Estimated memory at which the cache is emptied. A signer with a policy of 500 characters takes 2.5 KB."""
MAX_AGE = 3600.0
"""Seconds after which a new signer empties the cache, so that those of earlier days do not stay."""
MAX_CACHED_LENGTH = 1024
"""Maximum length of region and signed headers together, in characters, for a signer in the cache."""
_SIGNER = 1500
"""Estimated bytes of a signer with its user."""
_TEXT = 200
"""Estimated bytes of the objects that hold one text."""

H = TypeVar("H", bound=Hashable)


class SignerCache(dict[tuple[str, str], Signer]):
    """Signers by credential and signed headers. The caller checks that a signer is still valid.

    Equal policies and names of headers are stored once, because many users have the same ones.
    """

    def __init__(self) -> None:
        super().__init__()
        self._shared: dict[Any, Any] = {}
        self._bytes = 0
        self._emptied = monotonic()

    def add(self, signer: Signer) -> None:
        """Cache a signer. Verify its signature first, so that anonymous clients cannot fill the cache."""
        # The service of a cached signer is not checked again, so only signers for S3 are cached.
        if not signer.scope.endswith("/s3/aws4_request"):
            return
        if len(signer.signed) + len(signer.region) >= MAX_CACHED_LENGTH:
            return
        if self._bytes >= MAX_BYTES or monotonic() - self._emptied > MAX_AGE:
            self.clear()
            self._shared = {}
            self._bytes = 0
            self._emptied = monotonic()
        identity = signer.identity
        if identity.user is not None:
            identity = replace(identity, user=self._with_shared_policies(identity.user))
        if identity.limits:
            identity = replace(identity, limits=tuple(map(self._shared_policies, identity.limits)))
        headers = signer.signed, signer.names, signer.known
        signed, names, known = self._share(headers, 2 * len(signer.signed) + _TEXT * len(signer.names))
        key = f"{signing_access_key(identity)}/{signer.scope}", signed
        if (outdated := self.get(key)) is not None:
            self._bytes -= _own_bytes(outdated)
        self[key] = replace(signer, identity=identity, signed=signed, names=names, known=known, cached=True)
        self._bytes += _own_bytes(signer)

    def _with_shared_policies(self, user: User) -> User:
        boundary = user.boundary and self._share(user.boundary, sys.getsizeof(user.boundary.document))
        return replace(user, policies=self._shared_policies(user.policies), boundary=boundary)

    def _shared_policies(self, policies: tuple[PolicyText, ...]) -> tuple[PolicyText, ...]:
        return tuple(self._share(text, sys.getsizeof(text.document)) for text in policies)

    def _share(self, value: H, size: int) -> H:
        """The stored value that equals ``value``. A new value is stored, and counts as ``size`` bytes."""
        if value not in self._shared:
            self._shared[value] = value
            self._bytes += size + 2 * _TEXT
        stored: H = self._shared[value]
        return stored


def _own_bytes(signer: Signer) -> int:
    """The estimated memory of a signer, without the values that it shares."""
    size = _SIGNER + 3 * len(signer.region)
    user = signer.identity.user
    if signer.token:
        size += len(signer.token) + 5 * _TEXT
    if user is None:
        return size
    tags = sum(_TEXT + len(name) + len(value) for name, value in user.tags.items())
    return size + len(user.arn) + 8 * len(user.policies) + tags
