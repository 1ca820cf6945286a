"""The canonical encoding of commands and of their results: equal values have equal bytes.

A value consists of a tag byte and the data that belongs to this tag::

    N                       None            T F            booleans
    I len(u8) two's complement, big-endian  integers       (the shortest form)
    S len(u32) UTF-8        strings         B len(u32)     bytes
    L count(u32) values     tuples, lists   X count(u32)   frozensets of strings, sorted
    M count(u32) pairs      mappings        (sorted by key)
    R name count values     records: the name of a class below, its fields in order of definition

An encoding begins with the version byte. Trailing fields of a record that have their default values are left
out. So a new field, added at the end and with a default, changes no encoding until it is used. Until then
older versions can read what newer ones write; newer versions can always read what older ones wrote.

Version 1 left out no fields, and its CommitObject had the fields of ``ObjectProperties`` itself. Databases
still hold it in the results of completed uploads and in intents. They are not converted, because they are few
and soon deleted.
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Mapping, Sequence
from dataclasses import MISSING, Field, fields
from itertools import takewhile
from operator import attrgetter
from typing import Any

from bleepstore.metadata import (
    bucket_copies,
    commands,
    encryption,
    event_commands,
    job_commands,
    object_annotations,
    records,
    rehearsal_commands,
    rename_commands,
    replication,
    replication_commands,
    restore_commands,
    watch_commands,
    write_times,
)
from bleepstore.metadata._adoption_commands import AdoptNewBytes, AdoptSameBytes
from bleepstore.metadata._file_commands import AdoptFile, CommitRename, ReserveRename
from bleepstore.metadata._inline_repair import MendInline
from bleepstore.metadata._served_bucket import RecordServedBucket
from bleepstore.metadata.arrivals import ArrivedAttributes, stored_form
from bleepstore.metadata.commands import Command

VERSION = 2

_RECORDS: dict[str, type] = {
    cls.__name__: cls
    for cls in (
        bucket_copies.BeginCopy,
        bucket_copies.CopyRows,
        bucket_copies.DropBucket,
        bucket_copies.DropRows,
        commands.AbortUpload,
        commands.AddOverhead,
        commands.AdoptObject,
        commands.Barrier,
        commands.CommitObject,
        commands.CommitPart,
        commands.CompleteUpload,
        commands.Condition,
        commands.Content,
        commands.CopyObject,
        commands.CopyPart,
        commands.CountUsage,
        commands.CreateBucket,
        commands.CreateUpload,
        commands.DeleteBucket,
        commands.DeleteObject,
        commands.FollowEvents,
        commands.ForgetGarbage,
        commands.KeepAccount,
        commands.LockVersion,
        commands.MoveCursor,
        commands.PutBucketDocument,
        commands.PutDataKey,
        commands.PutIamDocuments,
        commands.PutObjectDocument,
        commands.RekeyVersion,
        commands.Release,
        commands.Reserve,
        commands.RestoreVersion,
        commands.SetDialect,
        commands.SetQuota,
        commands.Source,
        encryption.DataKey,
        encryption.Encryption,
        event_commands.DropEvents,
        object_annotations.Annotation,
        object_annotations.DeleteAnnotation,
        object_annotations.PurgeAnnotations,
        object_annotations.PutAnnotation,
        object_annotations.RekeyAnnotation,
        job_commands.AddJobTasks,
        job_commands.ChangeJob,
        job_commands.CreateJob,
        job_commands.ForgetJobTasks,
        job_commands.RecordJobTasks,
        records.Attributes,
        records.BucketRecord,
        records.Checksum,
        records.Committed,
        records.Deleted,
        records.Lock,
        records.ObjectProperties,
        records.Reserved,
        records.UploadRecord,
        rehearsal_commands.AgeBucket,
        rehearsal_commands.MarkForTests,
        rename_commands.RenameCondition,
        rename_commands.RenameObject,
        replication.Replica,
        replication_commands.QueueVersions,
        replication_commands.RecordAttempt,
        replication_commands.RecordTarget,
        replication_commands.WalkExisting,
        restore_commands.SettleRestores,
        restore_commands.StartRestore,
        watch_commands.ExpireWatches,
        watch_commands.WatchBucket,
        write_times.RecordWriteTimes,
        AdoptFile,
        AdoptNewBytes,
        AdoptSameBytes,
        CommitRename,
        MendInline,
        RecordServedBucket,
        ReserveRename,
    )
}
FIELDS = {cls: tuple(f.name for f in fields(cls)) for cls in _RECORDS.values()}
"""Names of the fields of every class that can be encoded, in order of definition."""
_FLAT_COMMIT = (
    *("id", "at", "bucket", "key", "content", "etag", "owner", "attributes", "acl", "tags"),
    *("condition", "event", "reservation"),
)
"""Fields of CommitObject in version 1."""
_FLAT_HEAD = b"\x01RS\x00\x00\x00\x0cCommitObject"
_U32 = struct.Struct(">I")
_HEAD = struct.Struct(">BI")
_NAMED = {_HEAD.pack(0x53, len(name)) + name.encode(): (cls, FIELDS[cls]) for name, cls in _RECORDS.items()}
"""The class and the names of its fields, by the encoded name of the class."""
_count = _U32.unpack_from


class Undecodable(ValueError):
    """The bytes are not an encoding that this version reads."""


def encode(value: Any) -> bytes:
    """The canonical bytes of a command, or of a command's result."""
    out = bytearray((VERSION,))
    _encode(value, out)
    return bytes(out)


def decode(data: bytes | memoryview) -> Any:
    """The value of :func:`encode`. Raises :class:`Undecodable`."""
    data = bytes(data)
    try:
        if data[0] == VERSION:
            value, end = _READERS[data[1]](data, 2)
        elif data[0] == 1:
            value, end = _read_version_1(data)
        else:
            raise Undecodable(f"unknown encoding version {data[0]}")
    except (IndexError, struct.error, UnicodeDecodeError, KeyError, TypeError, RecursionError) as error:
        raise Undecodable(str(error)) from error
    if end != len(data):
        raise Undecodable("bytes after the end of the value" if end < len(data) else "truncated")
    return value


def decode_command(data: bytes | memoryview) -> Command:
    """A command. Raises :class:`Undecodable`."""
    command = decode(data)
    if not isinstance(command, Command):
        raise Undecodable("not a command")
    return command


def _encode(value: Any, out: bytearray) -> None:
    write = _WRITERS.get(type(value)) or _writer(value)
    write(value, out)


def _writer(value: Any) -> Callable[[Any, bytearray], None]:
    """The writer for a class's first record, any mapping, and subclasses of the types in ``_WRITERS``."""
    if type(value) in FIELDS:
        return _WRITERS.setdefault(type(value), _record_writer(type(value)))
    kinds: tuple[tuple[Any, type], ...] = (
        (str, str),
        (int, int),
        (bytes | bytearray | memoryview, bytes),
        (tuple | list, tuple),
        (frozenset, frozenset),
        (Mapping, dict),
    )
    return _WRITERS[next((known for kind, known in kinds if isinstance(value, kind)), type(value))]


def _write_str(value: str, out: bytearray) -> None:
    data = value.encode()
    out += _HEAD.pack(0x53, len(data))
    out += data


def _write_int(value: int, out: bytearray) -> None:
    size = (value if value >= 0 else ~value).bit_length() // 8 + 1
    out += b"I%c" % size
    out += value.to_bytes(size, "big", signed=True)


def _write_bytes(value: bytes | bytearray | memoryview, out: bytearray) -> None:
    out += _HEAD.pack(0x42, len(value))
    out += value


def _write_list(value: Sequence[Any], out: bytearray) -> None:
    out += _HEAD.pack(0x4C, len(value))
    for item in value:
        _encode(item, out)


def _write_set(value: frozenset[str], out: bytearray) -> None:
    out += _HEAD.pack(0x58, len(value))
    for item in sorted(value):
        _encode(item, out)


def _write_mapping(value: Mapping[Any, Any], out: bytearray) -> None:
    out += _HEAD.pack(0x4D, len(value))
    for name in sorted(value):
        _encode(name, out)
        _encode(value[name], out)


def _record_writer(cls: type) -> Callable[[Any, bytearray], None]:
    read = attrgetter(*FIELDS[cls])
    total = len(FIELDS[cls])
    defaults = list(takewhile(lambda default: default is not MISSING, map(_default, reversed(fields(cls)))))
    head = bytearray(b"R")
    _write_str(cls.__name__, head)
    heads = [bytes(head + _U32.pack(count)) for count in range(total + 1)]

    def write(value: Any, out: bytearray) -> None:
        items = read(value)
        count = total
        for default in defaults:
            item = items[count - 1]
            if item is not default and item != default:
                break
            count -= 1
        out += heads[count]
        for item in items[:count]:
            kind = type(item)
            if kind is str:  # _write_str inlined: a call for each field would take half of the time
                data = item.encode()
                out += _HEAD.pack(0x53, len(data))
                out += data
            elif item is None:
                out += b"N"
            else:
                (_WRITERS.get(kind) or _writer(item))(item, out)

    return write


def _default(field: Field[Any]) -> Any:
    """The default of a field; ``MISSING`` if it has none."""
    return field.default if field.default_factory is MISSING else field.default_factory()


_WRITERS: dict[type, Callable[[Any, bytearray], None]] = {
    type(None): lambda value, out: out.extend(b"N"),
    bool: lambda value, out: out.extend(b"T" if value else b"F"),
    str: _write_str,
    int: _write_int,
    bytes: _write_bytes,
    tuple: _write_list,
    frozenset: _write_set,
    dict: _write_mapping,
    ArrivedAttributes: lambda value, out: _encode(stored_form(value), out),
}


def _read_int(data: bytes, at: int) -> tuple[int, int]:
    start = at + 1
    end = start + data[at]
    return int.from_bytes(data[start:end], "big", signed=True), end


def _read_str(data: bytes, at: int) -> tuple[str, int]:
    start = at + 4
    end = start + _count(data, at)[0]
    return data[start:end].decode(), end


def _read_bytes(data: bytes, at: int) -> tuple[bytes, int]:
    start = at + 4
    end = start + _count(data, at)[0]
    return data[start:end], end


def _read_items(data: bytes, at: int) -> tuple[list[Any], int]:
    items = []
    count, at = _count(data, at)[0], at + 4
    for _ in range(count):
        item, at = _READERS[data[at]](data, at + 1)
        items.append(item)
    return items, at


def _read_list(data: bytes, at: int) -> tuple[tuple[Any, ...], int]:
    items, at = _read_items(data, at)
    return tuple(items), at


def _read_set(data: bytes, at: int) -> tuple[frozenset[Any], int]:
    items, at = _read_items(data, at)
    return frozenset(items), at


def _read_mapping(data: bytes, at: int) -> tuple[dict[Any, Any], int]:
    pairs = {}
    count, at = _count(data, at)[0], at + 4
    for _ in range(count):
        name, at = _READERS[data[at]](data, at + 1)
        pairs[name], at = _READERS[data[at]](data, at + 1)
    return pairs, at


def _read_record(data: bytes, at: int) -> tuple[Any, int]:
    start, at = at, at + 5 + _count(data, at + 1)[0]
    cls, names = _NAMED[data[start:at]]
    values, at = _read_fields(data, at, names)
    return cls(**values), at


def _read_fields(data: bytes, at: int, names: Sequence[str]) -> tuple[dict[str, Any], int]:
    count, at = _count(data, at)[0], at + 4
    if count > len(names):
        raise Undecodable(f"the record has {count} fields, and this version knows {len(names)}")
    values: dict[str, Any] = {}
    for field in names[:count]:
        tag = data[at]
        if tag == 0x53:  # _read_str inlined: a call for each field would take half of the time
            start = at + 5
            at = start + _count(data, at + 1)[0]
            values[field] = data[start:at].decode()
        elif tag == 0x4E:
            values[field] = None
            at += 1
        elif tag == 0x49:
            start = at + 2
            at = start + data[at + 1]
            values[field] = int.from_bytes(data[start:at], "big", signed=True)
        else:
            values[field], at = _READERS[tag](data, at + 1)
    return values, at


def _read_version_1(data: bytes) -> tuple[Any, int]:
    if not data.startswith(_FLAT_HEAD):
        return _READERS[data[1]](data, 2)
    values, end = _read_fields(data, len(_FLAT_HEAD), _FLAT_COMMIT)
    properties = {name: values.pop(name) for name in ("owner", "attributes", "acl", "tags")}
    return commands.CommitObject(**values, properties=records.ObjectProperties(**properties)), end


_READERS: dict[int, Callable[[bytes, int], tuple[Any, int]]] = {
    0x4E: lambda data, at: (None, at),
    0x54: lambda data, at: (True, at),
    0x46: lambda data, at: (False, at),
    0x49: _read_int,
    0x53: _read_str,
    0x42: _read_bytes,
    0x4C: _read_list,
    0x58: _read_set,
    0x4D: _read_mapping,
    0x52: _read_record,
}
