"""The ten checksum algorithms of S3.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/checking-object-integrity.html
CRC32 comes from zlib-ng, the other CRCs from anycrc, and SHA and MD5 from hashlib. The XXHASH algorithms come
from awscrt, which takes 6 MB and 50 ms to import.

The checksum of a multipart object has one of two types: FULL_OBJECT is the checksum of all its bytes,
combined from the CRCs of the parts. COMPOSITE is the checksum of the checksums of the parts, followed by
``-N``.
"""

from __future__ import annotations

import base64
import binascii
import hashlib
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cache
from typing import Any

from zlib_ng.zlib_ng import crc32

from bleepstore._values import HashableValue
from bleepstore.errors import S3Error
from bleepstore.turns import next_turn

FULL_OBJECT = "FULL_OBJECT"
COMPOSITE = "COMPOSITE"
GROUP_SIZE = 500
"""How many checksums of parts are combined before other requests can run. This takes a few milliseconds."""


class Checksummer(ABC):
    """A checksum that is computed piece by piece. Create one with :func:`checksummer`."""

    algorithm: str

    @abstractmethod
    def update(self, data: bytes) -> None: ...

    @abstractmethod
    def digest(self) -> bytes:
        """The checksum of all bytes, big-endian. Call it only once, after the last :meth:`update`."""

    def base64(self) -> str:
        """The digest in the form of the S3 headers."""
        return base64.b64encode(self.digest()).decode()


class _Crc(Checksummer):
    """A running CRC. ``extend`` takes more data and the CRC of the data before, and returns the new CRC."""

    __slots__ = ("_extend", "_size", "_value", "algorithm")

    def __init__(self, algorithm: str, size: int, extend: Callable[[bytes, int], int]) -> None:
        self.algorithm = algorithm
        self._size = size
        self._extend = extend
        self._value = 0

    def update(self, data: bytes) -> None:
        self._value = self._extend(data, self._value)

    def digest(self) -> bytes:
        return self._value.to_bytes(self._size, "big")


class _Hash(Checksummer):
    __slots__ = ("_end", "_update", "algorithm")

    def __init__(self, algorithm: str, update: Callable[[bytes], object], end: Callable[[], bytes]) -> None:
        self.algorithm = algorithm
        self._update = update
        self._end = end

    def update(self, data: bytes) -> None:
        self._update(data)

    def digest(self) -> bytes:
        return self._end()


@cache
def _crc_model(algorithm: str) -> Any:
    from anycrc import Model  # type: ignore[import-untyped]

    return Model({"CRC32": "CRC32-ISO-HDLC", "CRC32C": "CRC32-ISCSI", "CRC64NVME": "CRC64-NVME"}[algorithm])


def _crc32(name: str) -> Checksummer:
    return _Crc(name, 4, crc32)


def _crc32c(name: str) -> Checksummer:
    return _Crc(name, 4, _crc_model(name).calc)


def _crc64nvme(name: str) -> Checksummer:
    return _Crc(name, 8, _crc_model(name).calc)


def _digest(name: str) -> Checksummer:
    hasher = hashlib.new(name.lower(), usedforsecurity=False)
    return _Hash(name, hasher.update, hasher.digest)


def _xxhash(name: str) -> Checksummer:
    from awscrt import checksums  # type: ignore[import-untyped]

    kind = checksums.XXHash
    new = {"XXHASH64": kind.new_xxhash64, "XXHASH3": kind.new_xxhash3_64}.get(name, kind.new_xxhash3_128)
    hasher = new()
    return _Hash(name, hasher.update, hasher.finalize)


@dataclass(slots=True, eq=False, repr=False)
class Algorithm(HashableValue):
    name: str
    digest_size: int
    """Bytes."""
    types: tuple[str, ...]
    """The types that S3 allows for multipart uploads. The first one is the default."""
    make: Callable[[str], Checksummer]

    @property
    def header(self) -> str:
        return f"x-amz-checksum-{self.name.lower()}"


ALGORITHMS: dict[str, Algorithm] = {
    a.name: a
    for a in (
        Algorithm("CRC32", 4, (COMPOSITE, FULL_OBJECT), _crc32),
        Algorithm("CRC32C", 4, (COMPOSITE, FULL_OBJECT), _crc32c),
        Algorithm("CRC64NVME", 8, (FULL_OBJECT,), _crc64nvme),
        Algorithm("SHA1", 20, (COMPOSITE,), _digest),
        Algorithm("SHA256", 32, (COMPOSITE,), _digest),
        Algorithm("SHA512", 64, (COMPOSITE,), _digest),
        Algorithm("MD5", 16, (COMPOSITE,), _digest),
        Algorithm("XXHASH64", 8, (COMPOSITE,), _xxhash),
        Algorithm("XXHASH3", 8, (COMPOSITE,), _xxhash),
        Algorithm("XXHASH128", 16, (COMPOSITE,), _xxhash),
    )
}
HEADERS: dict[str, str] = {a.header: a.name for a in ALGORITHMS.values()}
"""Header name to algorithm."""


def checksummer(algorithm: str) -> Checksummer:
    """Start a checksum. Raises KeyError for an unknown algorithm."""
    return ALGORITHMS[algorithm].make(algorithm)


def parse_value(algorithm: str, value: str, *, place: str = "header") -> bytes:
    """Decode the value of an ``x-amz-checksum-*`` header or trailer. Raises S3Error InvalidRequest."""
    try:
        digest = base64.b64decode(value, validate=True)
    except (binascii.Error, ValueError):
        digest = b""
    if len(digest) != ALGORITHMS[algorithm].digest_size:
        raise S3Error("InvalidRequest", f"Value for {ALGORITHMS[algorithm].header} {place} is invalid.")
    return digest


def upload_type(algorithm: str, requested: str | None) -> str:
    """The checksum type of a multipart upload: the requested type, or the default of the algorithm.

    Raises S3Error InvalidRequest if S3 does not support the type for this algorithm.
    """
    types = ALGORITHMS[algorithm].types
    if requested is None:
        return types[0]
    if requested not in (COMPOSITE, FULL_OBJECT):
        raise S3Error("InvalidRequest", "Value for x-amz-checksum-type header is invalid.")
    if requested not in types:
        raise S3Error(
            "InvalidRequest",
            f"The {requested} checksum type cannot be used with the {algorithm.lower()} checksum algorithm.",
        )
    return requested


def composite(algorithm: str, values: Sequence[str]) -> str:
    """The COMPOSITE checksum, ``VALUE-N``, of the base64 checksums of all parts in their order."""
    whole = checksummer(algorithm)
    whole.update(b"".join(base64.b64decode(v) for v in values))
    return f"{whole.base64()}-{len(values)}"


def combine(algorithm: str, parts: Sequence[tuple[str, int]]) -> str:
    """The FULL_OBJECT checksum of consecutive parts, each given as (base64 checksum, length in bytes).

    Works only for CRCs, and raises KeyError for other algorithms. It takes microseconds for any length.
    """
    join: Callable[[int, int, int], int] = _crc_model(algorithm).combine
    whole = 0
    for value, length in parts:
        whole = join(whole, int.from_bytes(base64.b64decode(value), "big"), length)
    return base64.b64encode(whole.to_bytes(ALGORITHMS[algorithm].digest_size, "big")).decode()


async def combine_in_turns(algorithm: str, spans: Sequence[tuple[str, int]]) -> str:
    """Combine checksums like :func:`combine`, with pauses in which other requests can run."""
    value = combine(algorithm, spans[:GROUP_SIZE])
    size = 0
    for at in range(GROUP_SIZE, len(spans), GROUP_SIZE):
        await next_turn()
        size += sum(length for _, length in spans[at - GROUP_SIZE : at])
        value = combine(algorithm, [(value, size), *spans[at : at + GROUP_SIZE]])
    return value
