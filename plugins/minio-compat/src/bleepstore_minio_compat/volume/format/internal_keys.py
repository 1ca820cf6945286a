"""MinIO's own keys of a version (`MetaSys`), in lower case.

A version with an unknown key is refused, because the key could change the meaning of its data.
"""

from collections.abc import Mapping

from bleepstore_minio_compat.volume.format.reasons import Reason, UnreadableError, unknown_format

PREFIX = "x-minio-internal-"
INLINE = PREFIX + "inline-data"
FREE_VERSION = PREFIX + "free-version"
CHECKSUM = PREFIX + "crc"
_PURGE_STATUS = PREFIX + "purgestatus"
_RESYNC_PREFIXES = (PREFIX + "replication-reset-", "arn:minio:replication:")
_HARMLESS = {INLINE, CHECKSUM, _PURGE_STATUS} | {
    PREFIX + name
    for name in (
        "actual-size",
        "tagging-timestamp",
        "objectlock-retention-timestamp",
        "objectlock-legalhold-timestamp",
        "replication-status",
        "replication-timestamp",
        "replica-status",
        "replica-timestamp",
    )
}
_ENCRYPTIONS = {
    PREFIX + "server-side-encryption-s3-sealed-key": "SSE-S3",
    PREFIX + "server-side-encryption-kms-sealed-key": "SSE-KMS",
    PREFIX + "server-side-encryption-sealed-key": "SSE-C",
}


def is_deleted(internal: Mapping[str, bytes]) -> bool:
    # MinIO keeps a deleted version, unlisted, until its tier or replication target has deleted it too.
    return FREE_VERSION in internal or bool(internal.get(_PURGE_STATUS))


def require_plain_data(internal: Mapping[str, bytes]) -> None:
    if any(key.startswith(PREFIX + "server-side-encryption") for key in internal):
        method = next((name for key, name in _ENCRYPTIONS.items() if key in internal), "an unknown method")
        raise UnreadableError(Reason.ENCRYPTED, f"the data is encrypted with {method}")
    if PREFIX + "compression" in internal:
        raise UnreadableError(Reason.COMPRESSED, "MinIO compressed the data")
    if any(key.startswith(PREFIX + "transition") for key in internal):
        tier = internal.get(PREFIX + "transition-tier", b"")[:80].decode(errors="replace")
        raise UnreadableError(Reason.TIERED, f"the data was moved to the tier {tier!r}")
    for key in internal:
        if key not in _HARMLESS and not key.startswith(_RESYNC_PREFIXES):
            raise unknown_format(f"the version has the internal key {key[:80]!r}")
