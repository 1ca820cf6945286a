"""The checksum that the client sent: flags as a varint, the digest, then data about the parts."""

import base64

from bleepstore_minio_compat.volume.format.reasons import damaged, unknown_format
from bleepstore_minio_compat.volume.format.records import Checksum

_TRAILER = 1
_MULTIPART = 64
_WITH_PARTS = 128
_FULL_OBJECT = 512
_ALGORITHMS = {2: ("SHA256", 32), 4: ("SHA1", 20), 8: ("CRC32", 4), 16: ("CRC32C", 4), 256: ("CRC64NVME", 8)}


def parse_checksum(data: bytes, uploaded_parts: int) -> Checksum | None:
    """`uploaded_parts` is 0 for a version from a single PUT or a copy."""
    if not data:
        return None
    flags, data = _varint(data)
    algorithm_flag = flags & ~(_TRAILER | _MULTIPART | _WITH_PARTS | _FULL_OBJECT)
    if algorithm_flag not in _ALGORITHMS:
        raise unknown_format(f"the version has a checksum of type {flags}")
    algorithm, size = _ALGORITHMS[algorithm_flag]
    if len(data) < size:
        raise damaged("the checksum of the version is cut short")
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
    raise damaged("the checksum of the version is cut short")
