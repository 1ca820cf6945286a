"""The contract of key providers: the services that keep the keys of SSE-KMS.

The server encrypts objects itself, with *data keys*. A provider only wraps (encrypts) and unwraps these data
keys, and never sees objects. The server calls it when it first needs a data key, and again every five
minutes while it uses the key. A plugin adds a provider with the hook ``bleepstore_key_providers``.
"""

from __future__ import annotations

import re
from abc import ABC, abstractmethod
from collections.abc import Mapping

from bleepstore.storage import StorageFault

_KEY_ARN = re.compile(r"arn:aws[a-z-]*:kms:[a-z0-9-]*:\d*:key/.+", re.ASCII)
_NAMED = re.compile(
    r"(?:arn:aws[a-z-]*:kms:(?:[a-z0-9-]*:\d*:(?:key/|alias/))?|alias/)?([\w.-][\w./-]{0,255})", re.ASCII
)


class KeyUnavailable(StorageFault):
    """A key cannot be used now. The message gives the operator the reason, and never contains a secret."""


class UnknownKey(KeyUnavailable):
    """The provider has no such key. Clients see the message if they named the key."""


class KeyProvider(ABC):
    """Wraps and unwraps data keys. Each process has one instance, and its methods may run concurrently.

    The methods raise only :class:`KeyUnavailable` and :class:`UnknownKey`, and they do so within seconds if
    the service does not answer. ``bleepstore.testing.key_providers`` checks the contract.
    """

    @abstractmethod
    async def describe(self, key: str) -> str:
        """Return the ARN of a key that a client names by its id, an alias or its ARN. Never create a key.

        ``key`` is not trusted. A service without ARNs can use :func:`key_name` and :func:`key_arn`.
        """

    @abstractmethod
    async def wrap(self, arn: str, secret: bytes, context: Mapping[str, str]) -> bytes:
        """Encrypt a data key of 32 bytes with the key ``arn``. ``context`` is not secret."""

    @abstractmethod
    async def unwrap(self, arn: str, wrapped: bytes, context: Mapping[str, str]) -> bytes:
        """Return the data key in a result of :meth:`wrap`. Fails with another key or another context."""

    async def close(self) -> None:  # noqa: B027 - not all providers have connections
        """Release all resources. Idempotent."""


def key_name(key: str) -> str:
    """The NAME in ``NAME``, ``alias/NAME``, an ARN of a key or alias, or MinIO's ``arn:aws:kms:NAME``.

    Raises :class:`UnknownKey` for other texts. A name has letters, digits and ``_ . - /``.
    """
    match = _NAMED.fullmatch(key)
    if match is None:
        raise UnknownKey(f"Invalid keyId {key[:256]!r}")
    return match[1]


def key_arn(key: str) -> str:
    """The ARN for a text that :func:`key_name` accepts. The ARN of a key is returned unchanged."""
    name = key_name(key)
    return key if _KEY_ARN.fullmatch(key) else f"arn:aws:kms:us-east-1:000000000000:key/{name}"
