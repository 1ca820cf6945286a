"""The admin calls that BleepStore does not have, and its own way to do their jobs."""

from __future__ import annotations

from bleepstore_minio_compat.admin.minio_errors import MinioError


def not_implemented(path: str) -> MinioError:
    """The error for a path below ``/minio/admin/`` without a call."""
    return MinioError("NotImplemented", "BleepStore does not have this call. See `bleepstore admin --help`.")
