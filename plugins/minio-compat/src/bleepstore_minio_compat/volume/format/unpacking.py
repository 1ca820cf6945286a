"""MessagePack from an untrusted file: bounded, and with a check of each value's type."""

import io
from collections.abc import Callable, Mapping
from typing import Any, TypeVar

import msgpack

from bleepstore_minio_compat.volume.format.reasons import damaged

T = TypeVar("T")

MAX_PARTS = 10_000
_MAX_MAP_ENTRIES = 100_000
MAX_DOCUMENT_SIZE = 4 << 20
"""Maximum size of a value that may be nested. It limits the Python objects that one value becomes."""
_CONTAINERS = {bytes([marker]) for marker in (*range(0x80, 0xA0), *range(0xDC, 0xE0))}


class Values:
    """Reads the values that follow each other in `data`, from `start` on. A slice would be a copy."""

    def __init__(self, data: bytes, name: str, start: int = 0) -> None:
        self._data = data
        self._name = name
        self._start = start
        stream = io.BytesIO(data)
        stream.seek(start)
        self._unpacker = msgpack.Unpacker(
            stream,
            max_buffer_size=max(len(data), 1),
            max_array_len=min(MAX_PARTS, len(data)),
            max_map_len=min(_MAX_MAP_ENTRIES, len(data)),
            object_pairs_hook=_unique,
            unicode_errors="surrogateescape",
        )

    @property
    def offset(self) -> int:
        return self._start + int(self._unpacker.tell())

    def take(self, expected: type[T]) -> T:
        # An unexpected map or array is refused before it is unpacked, because it can be of any size.
        if expected not in (dict, list) and self._data[self.offset : self.offset + 1] in _CONTAINERS:
            raise damaged(f"a value in {self._name} has the wrong type")
        return typed(self._call(self._unpacker.unpack), expected, f"a value in {self._name}")

    def take_map_length(self) -> int:
        """Read the length of a map. The keys and values of the map follow as single values."""
        return int(self._call(self._unpacker.read_map_header))

    def _call(self, read: Callable[[], Any]) -> Any:
        try:
            return read()
        except (msgpack.UnpackException, ValueError, OverflowError):
            raise damaged(f"{self._name} is truncated or is not valid MessagePack") from None

    def end(self) -> None:
        if self.offset != len(self._data):
            raise damaged(f"{self._name} has trailing bytes")


def unpack(data: bytes, expected: type[T], name: str) -> T:
    if len(data) > MAX_DOCUMENT_SIZE:
        raise damaged(f"{name} has {len(data)} bytes, more than the limit of {MAX_DOCUMENT_SIZE}")
    values = Values(data, name)
    value = values.take(expected)
    values.end()
    return value


def typed(value: object, expected: type[T], name: str) -> T:
    if type(value) is not expected:
        raise damaged(f"{name} is missing or has the wrong type")
    return value


def member(fields: Mapping[str, object], name: str, expected: type[T]) -> T:
    return typed(fields.get(name), expected, f"the field {name}")


def list_member(fields: Mapping[str, object], name: str, expected: type[T]) -> list[T]:
    # Go writes an empty list as nil.
    if fields.get(name) is None:
        return []
    return [typed(item, expected, f"an item of {name}") for item in member(fields, name, list)]


def map_member(fields: Mapping[str, object], name: str, expected: type[T]) -> dict[str, T]:
    # Go writes an empty map as nil.
    if fields.get(name) is None:
        return {}
    return {
        key: typed(value, expected, f"a value of {name}") for key, value in member(fields, name, dict).items()
    }


def _unique(pairs: list[tuple[Any, Any]]) -> dict[str, Any]:
    fields = dict(pairs)
    if len(fields) != len(pairs) or not all(type(key) is str for key in fields):
        raise ValueError("a key is repeated or is not a string")
    return fields
