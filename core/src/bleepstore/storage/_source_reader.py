"""How an import reads a cloud bucket. It needs more than a gateway does: locks, tags and all digests."""

from __future__ import annotations

import contextlib
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import NamedTuple

CHECKED_RANGE = 4 * 1024 * 1024
"""The most bytes for which Azure computes the digest of a range."""


class Retention(NamedTuple):
    until: int
    """Milliseconds since 1970."""
    is_locked: bool
    """Whether not even an administrator can shorten it."""


@dataclass(slots=True, kw_only=True)
class SourceObject:
    name: str
    """The full name in the cloud."""
    size: int
    modified: int
    """Milliseconds since 1970."""
    token: str
    """The backend's token. It may stay the same when tags or locks change."""
    md5: str = ""
    """The MD5 that the service has computed from the stored bytes, in hex."""
    claimed_md5: str = ""
    """An MD5 that any program can have set, in hex."""
    crc32c: str = ""
    """The CRC-32C of the stored bytes, in Base64."""
    headers: Mapping[str, str]
    metadata: Mapping[str, str]
    tags: Mapping[str, str] = field(default_factory=dict)
    retentions: tuple[Retention, ...] = ()
    has_hold: bool = False
    has_kms_key: bool = False
    is_partial: bool = False
    """Whether only :meth:`SourceReader.look` has its digests or its metadata."""
    omitted: tuple[str, ...] = ()
    """What else it has, each as a clause for a finding."""


class Skipped(NamedTuple):
    """An entry of a listing that cannot be copied."""

    name: str
    cause: str = ""
    """Empty if it only stands for a folder."""


class Gap(NamedTuple):
    """Something that concerns all objects, and that the service does not show."""

    subject: str
    remedy: str
    is_fault: bool = False
    """Whether it is known to exist."""


class SourceReader(ABC):
    """All names are full names. The methods run in threads, never write, and may raise errors of the SDK."""

    def __init__(self) -> None:
        self.gaps: list[Gap] = []
        """It is complete after a listing."""

    def prepare(self) -> None:
        """Find out what the service and the credentials allow."""
        return

    @abstractmethod
    def pages(self, begins: str, size: int | None = None) -> Iterator[list[SourceObject | Skipped]]:
        """List the names with this beginning, in any order. By default, pages are as large as possible."""

    @abstractmethod
    def look(self, name: str) -> SourceObject | None:
        """Ask for one object. ``None``: the service itself says that it does not exist."""

    def read_checked(self, name: str, token: str, start: int, length: int) -> bytes:
        """Read a range, and compare it with the service's digest. Only ``claimed_md5`` needs this."""
        raise NotImplementedError

    def entry(self, name: str, describe: Callable[[], SourceObject]) -> SourceObject | Skipped:
        """Convert an entry of a listing with ``describe``. A malformed entry does not fail its page."""
        try:
            return describe()
        except (ValueError, TypeError) as error:
            skipped = Skipped(name, f"its entry in the cloud's listing is malformed: {error}")
        with contextlib.suppress(Exception):
            return self.look(name) or skipped
        return skipped


def milliseconds(time: datetime) -> int:
    return int(time.timestamp() * 1000)


def may_be_alias(name: str) -> bool:
    """Whether a service with real folders would take this name for another one."""
    return "//" in name or name.endswith("/")
