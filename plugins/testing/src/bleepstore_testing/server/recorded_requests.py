"""The requests that the test server has received."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, fields
from typing import Any, Self


@dataclass(frozen=True, slots=True, kw_only=True)
class Request:
    """A request that the server has received. ``str(request)`` is one line."""

    number: int
    """Later requests have higher numbers."""
    time: str
    """When the request arrived, in ISO 8601."""
    operation: str | None
    """The name in S3, such as ``PutObject``."""
    method: str
    bucket: str | None
    key: str | None
    keys: list[str] | None
    """The keys of DeleteObjects."""
    prefix: str | None = None
    """The prefix of a listing."""
    source: str | None
    """``BUCKET/KEY`` of the source of a copy."""
    version: str | None
    range: str | None
    """The header Range, such as ``bytes=0-99``."""
    status: int | None
    """``None`` if there is no reply yet, or if a fault closed the connection instead."""
    error: str | None
    """The code of the error, such as ``NoSuchKey``."""
    reason: str | None
    """Why the request was refused."""
    received: int
    """Bytes of the request's body."""
    sent: int
    """Bytes of the reply's body."""
    user: str | None
    fault: str | None
    """The ``id`` of the fault or hold that affected the request."""
    cause: str | None = field(default=None, compare=False, repr=False)
    """The mistake behind a refusal, and its remedy. Its words can change in any release."""
    details: dict[str, Any] | None = field(default=None, compare=False, repr=False)
    """``path``, ``query``, ``request_headers``, ``reply_headers``, ``keys`` and ``more_keys``.

    They have no secrets. Only the last few thousand requests have them.
    """

    @classmethod
    def _from_reply(cls, members: Mapping[str, Any]) -> Self:
        return cls(**{one.name: members[one.name] for one in fields(cls)})

    def __str__(self) -> str:
        """Operation, target and result."""
        target = "/".join(filter(None, (self.bucket, self.key)))
        parts = (
            self.operation or self.method,
            target if target.isprintable() else repr(target),
            _some(self.keys) if self.keys else None,
            self.prefix and f"prefix {self.prefix!r}",
            self.source and f"from {self.source!r}",
            self.version and f"version {self.version}",
            self.range,
            self.user and f"by {self.user}",
            f"-> {self.status or 'no reply'}",
            self.error,
            self.fault and f"(fault {self.fault})",
        )
        return " ".join(filter(None, parts)) + (f": {self.reason}" if self.reason else "")


def _some(keys: list[str]) -> str:
    return repr(keys[:3]) + (f" and {len(keys) - 3} more" if len(keys) > 3 else "")
