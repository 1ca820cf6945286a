"""Checksums in request headers, reply headers and reply documents."""

from __future__ import annotations

from collections.abc import Mapping

from bleepstore.errors import S3Error
from bleepstore.metadata import Checksum
from bleepstore.objects.checksums import ALGORITHMS


def requested_algorithm(headers: Mapping[str, str]) -> str | None:
    """The ``x-amz-checksum-algorithm`` of a new object. Raises S3Error InvalidRequest."""
    name = headers.get("x-amz-checksum-algorithm")
    if name is not None and name.upper() not in ALGORITHMS:
        raise S3Error(
            "InvalidRequest",
            "Checksum algorithm provided is unsupported. Please try again with any of the valid types: "
            f"[{', '.join(ALGORITHMS)}]",
        )
    return None if name is None else name.upper()


def checksum_headers(checksum: Checksum | None) -> dict[str, str]:
    """The headers ``x-amz-checksum-NAME`` and ``x-amz-checksum-type``."""
    if checksum is None:
        return {}
    return {ALGORITHMS[checksum.algorithm].header: checksum.value, "x-amz-checksum-type": checksum.type}


def checksum_fields(checksum: Checksum | None) -> dict[str, str]:
    """The checksum as a field of a shape, such as ``checksum_crc32``."""
    if checksum is None:
        return {}
    return {f"checksum_{checksum.algorithm.lower()}": checksum.value}
