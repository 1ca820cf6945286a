"""MinIO's own keys of a version (`MetaSys`), in lower case."""

import base64
from collections.abc import Mapping

from bleepstore_minio_compat.volume.format.reasons import Reason, UnreadableError, unknown_format
from bleepstore_minio_compat.volume.format.records import Checksum

PREFIX = "x-minio-internal-"
INLINE = PREFIX + "inline-data"
FREE_VERSION = PREFIX + "free-version"
_CHECKSUM = PREFIX + "crc"
_HARMLESS = {INLINE, _CHECKSUM, PREFIX + "actual-size"}
_ALGORITHMS = {2: ("SHA256", 32), 4: ("SHA1", 20), 8: ("CRC32", 4), 16: ("CRC32C", 4)}


def is_deleted(internal: Mapping[str, bytes]) -> bool:
    return FREE_VERSION in internal


def require_plain_data(internal: Mapping[str, bytes]) -> None:
    if any("server-side-encryption" in key for key in internal):
        raise UnreadableError(Reason.ENCRYPTED, "the version is encrypted")
    if PREFIX + "compression" in internal:
        raise UnreadableError(Reason.COMPRESSED, "the version is compressed")
    if unknown := internal.keys() - _HARMLESS:
        raise unknown_format(f"the version has the internal key {min(unknown)[:80]!r}")


def checksum(internal: Mapping[str, bytes]) -> Checksum | None:
    data = internal.get(_CHECKSUM)
    if not data or data[0] not in _ALGORITHMS:
        return None
    algorithm, size = _ALGORITHMS[data[0]]
    return Checksum(algorithm, base64.b64encode(data[1 : 1 + size]).decode())
