"""Turns the entries of an `xl.meta` into versions, and compares each body with its header."""

import base64
import re
from collections.abc import Mapping
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Any
from uuid import UUID

from bleepstore_minio_compat.volume.format import internal_keys, stored_headers, xl_meta
from bleepstore_minio_compat.volume.format.reasons import Reason, UnreadableError, damaged, unknown_format
from bleepstore_minio_compat.volume.format.records import Checksum, Location, Part, Version
from bleepstore_minio_compat.volume.format.unpacking import MAX_PARTS, list_member, map_member, member, unpack
from bleepstore_minio_compat.volume.format.version_bytes import BLOCK_SIZE, stored_size

MAX_ITEMS = 1_000_000
"""Maximum items in all versions of an object. Each is about 20 times as large in memory as in the file."""
_OBJECT = 1
_DELETE_MARKER = 2
_BODY_NAMES = {_OBJECT: "V2Obj", _DELETE_MARKER: "DelObj"}
_FIELDS = {
    _OBJECT: {"ID", "MTime", "MetaSys", "MetaUsr", "DDir", "Size", "CSumAlgo"}
    | {"EcAlgo", "EcM", "EcN", "EcBSize", "EcIndex", "EcDist"}
    | {"PartNums", "PartETags", "PartSizes", "PartASizes", "PartIdx"},
    _DELETE_MARKER: {"ID", "MTime", "MetaSys"},
}
_LAYOUT = {"EcAlgo": 1, "EcBSize": BLOCK_SIZE, "EcIndex": 1, "CSumAlgo": 1}
_FREE = 1
_USES_DATA_FOLDER = 2
_INLINE = 4
_ETAG = re.compile(r"[0-9a-f]{32}(?:-([1-9][0-9]{0,4}))?")
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


def parse_versions(data: bytes, folder: tuple[str, ...]) -> tuple[Version, ...]:
    """The versions in the `xl.meta` of the object in `folder`, oldest first, except deleted ones."""
    meta = xl_meta.parse(data)
    versions = []
    items = 0
    for entry in reversed(meta.entries):
        if version := _version(entry, meta.inline, folder):
            items += len(version.parts) + len(version.metadata) + len(version.tags)
            if items > MAX_ITEMS:
                raise damaged(f"xl.meta has more than {MAX_ITEMS} parts, metadata fields and tags")
            versions.append(version)
    return tuple(versions)


def _version(entry: xl_meta.Entry, inline: Mapping[str, bytes], folder: tuple[str, ...]) -> Version | None:
    fields = _fields(entry)
    version = Version(
        id=str(UUID(bytes=entry.id)) if any(entry.id) else None,
        modified=_EPOCH + timedelta(microseconds=entry.time_ns // 1000),
        delete_marker=entry.type == _DELETE_MARKER,
    )
    try:
        _refuse_unknown("field", fields.keys() - _FIELDS[entry.type])
        internal = {key.lower(): value for key, value in map_member(fields, "MetaSys", bytes).items()}
        if bool(entry.flags & _FREE) != (internal_keys.FREE_VERSION in internal):
            raise damaged("header and body disagree on whether the version was deleted")
        if internal_keys.is_deleted(internal):
            return None
        internal_keys.require_plain_data(internal)
        if version.delete_marker:
            return version
        _require_one_drive(entry, fields)
        version = replace(version, parts=_parts(fields), size=member(fields, "Size", int))
        version = stored_headers.with_headers(version, map_member(fields, "MetaUsr", str))
        multipart = _is_multipart(version)
        checksum = _parse_checksum(
            internal.get(internal_keys.CHECKSUM, b""), len(version.parts) if multipart else 0
        )
        if bool(entry.flags & _INLINE) != (internal_keys.INLINE in internal):
            raise damaged("header and body disagree on whether the data is inline")
        data_folder = () if entry.flags & _INLINE else (*folder, _data_folder_name(fields))
        location = _location(version, data_folder, inline.get(version.id or "null", b""))
        return replace(version, multipart=multipart, checksum=checksum, location=location)
    except UnreadableError as error:
        return Version(version.id, version.modified, version.delete_marker, error.problem)


def _fields(entry: xl_meta.Entry) -> dict[str, Any]:
    """Unpack the fields of a version, and check them against its header.

    An error applies to the whole object: if header and body disagree, the order of the versions is unknown.
    """
    body = unpack(entry.body, dict, "the body of a version")
    if member(body, "Type", int) != entry.type:
        raise damaged("a version's header and body have different types")
    if entry.type not in _BODY_NAMES:
        raise unknown_format(f"a version has type {entry.type}")
    if entry.flags & ~(_FREE | _USES_DATA_FOLDER | _INLINE):
        raise unknown_format(f"a version has the flags {entry.flags}")
    _refuse_unknown("field", body.keys() - {"Type", "v", _BODY_NAMES[entry.type]})
    fields = member(body, _BODY_NAMES[entry.type], dict)
    if (member(fields, "ID", bytes), member(fields, "MTime", int)) != (entry.id, entry.time_ns):
        raise damaged("a version's header and body have different ids or times")
    if not 0 < entry.time_ns < 1 << 63:
        raise damaged("a version's timestamp is out of range")
    return fields


def _refuse_unknown(kind: str, names: set[str]) -> None:
    if names:
        raise unknown_format(f"a version has the {kind} {min(names)[:80]!r}")


def _require_one_drive(entry: xl_meta.Entry, fields: Mapping[str, object]) -> None:
    parity = member(fields, "EcN", int)
    data = member(fields, "EcM", int)
    # Zeros: a newer release rewrote the header of an older one.
    if entry.drives not in ((), (0, 0), (parity, data)):
        raise damaged("the version's header and body have different numbers of drives")
    if (parity, data) != (0, 1):
        raise UnreadableError(Reason.SEVERAL_DRIVES, f"the data is spread over {parity + data} drives")
    for name, expected in _LAYOUT.items():
        if member(fields, name, int) != expected:
            raise unknown_format(f"the version has {name} {fields[name]}")


def _parts(fields: Mapping[str, object]) -> tuple[Part, ...]:
    numbers = list_member(fields, "PartNums", int)
    sizes = list_member(fields, "PartSizes", int)
    if not numbers or numbers != sorted(set(numbers)) or numbers[0] < 1 or numbers[-1] > MAX_PARTS:
        raise damaged("the part numbers are not valid")
    if len(sizes) != len(numbers) or min(sizes) < 0 or sum(sizes) != member(fields, "Size", int):
        raise damaged("the part sizes do not add up to the version's size")
    # Older releases write -1 for an upload from a form.
    uploaded_sizes = list_member(fields, "PartASizes", int)
    if uploaded_sizes not in (sizes, [-1]) or any(list_member(fields, "PartIdx", bytes)):
        raise unknown_format("the parts are not stored as they were uploaded")
    return tuple(map(Part, numbers, sizes))


def _is_multipart(version: Version) -> bool:
    match = _ETAG.fullmatch(version.etag)
    if not match or int(match[1] or 1) != len(version.parts):
        detail = f"the ETag {version.etag[:80]!r} is not an MD5 of {len(version.parts)} part(s)"
        raise UnreadableError(Reason.NOT_VERIFIABLE, detail)
    if not match[1] and version.parts[0].number != 1:
        raise damaged("the only part of a single upload is not number 1")
    return bool(match[1])


def _data_folder_name(fields: Mapping[str, object]) -> str:
    # The name is always a UUID, so it cannot lead out of the object's folder.
    name = member(fields, "DDir", bytes)
    if len(name) != 16:
        raise damaged("the name of the data folder is not a UUID")
    return str(UUID(bytes=name))


def _location(version: Version, data_folder: tuple[str, ...], inline: bytes) -> Location:
    # Older releases lose the inline flag when they replace the metadata, and the data stays inline.
    if len(version.parts) == 1 and len(inline) == stored_size(version.size):
        return Location(data_folder, inline)
    if not data_folder:
        raise damaged(f"the inline data has {len(inline)} bytes instead of {stored_size(version.size)}")
    return Location(data_folder)


# --- the checksum that the client sent ------------------------------------------------------------
# It is stored as flags in a varint, then the digest, then data about the parts.

_TRAILER = 1
_MULTIPART = 64
_WITH_PARTS = 128
_FULL_OBJECT = 512
_ALGORITHMS = {2: ("SHA256", 32), 4: ("SHA1", 20), 8: ("CRC32", 4), 16: ("CRC32C", 4), 256: ("CRC64NVME", 8)}


def _parse_checksum(data: bytes, uploaded_parts: int) -> Checksum | None:
    """Parse a stored checksum. `uploaded_parts` is 0 for a version from a single PUT or a copy."""
    if not data:
        return None
    flags, data = _varint(data)
    algorithm_flag = flags & ~(_TRAILER | _MULTIPART | _WITH_PARTS | _FULL_OBJECT)
    if algorithm_flag not in _ALGORITHMS:
        raise unknown_format(f"the version has a checksum of type {flags}")
    algorithm, size = _ALGORITHMS[algorithm_flag]
    if len(data) < size:
        raise damaged("the version's checksum is truncated")
    value = base64.b64encode(data[:size]).decode()
    if not flags & _MULTIPART or flags & _FULL_OBJECT or algorithm == "CRC64NVME":
        return Checksum(algorithm, value)
    count, _ = _varint(data[size:])
    if not uploaded_parts or count != uploaded_parts:
        return None  # A copy has one part, but keeps the checksum that was made from the parts of its source.
    return Checksum(algorithm, f"{value}-{count}")


def _varint(data: bytes) -> tuple[int, bytes]:
    value = 0
    for index, byte in enumerate(data[:4]):
        value |= (byte & 0x7F) << (7 * index)
        if byte < 0x80:
            return value, data[index + 1 :]
    raise damaged("the version's checksum is truncated")
