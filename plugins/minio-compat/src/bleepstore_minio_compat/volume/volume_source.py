"""The volume as a source of ``bleepstore import``."""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path

from bleepstore.exchange import Services
from bleepstore.imports import (
    IdentityResult,
    ImportSource,
    SourceBucket,
    SourceKey,
    SourceVersion,
    Unreadable,
)
from bleepstore.metadata import Checksum, Lock
from bleepstore.settings import Settings

from bleepstore_minio_compat.imported_settings.source_dialect import MinioSource
from bleepstore_minio_compat.volume.activity import changed_path, running_server
from bleepstore_minio_compat.volume.format import Problem, Reason, UnreadableError, Version, Volume
from bleepstore_minio_compat.volume.format.identity_files import IdentityFiles

_EPOCH = datetime.fromtimestamp(0, UTC)
_THROUGH_SERVER = (
    "import it through a running MinIO: bleepstore import DIR s3:// --endpoint http://MINIO:9000 "
    "--settings (for a bucket with versioning, add --bucket NAME --replica)"
)
_REMEDIES = {
    Reason.DAMAGED: f"restore the files from a backup, or try to {_THROUGH_SERVER}",
    Reason.INVALID_METADATA: "restore that file, or delete it to import the data without its metadata",
    Reason.INACCESSIBLE: "give this user access to the real files, and import again",
    Reason.NOT_AN_OBJECT: "upload it yourself if you need it",
}


def open_volume(root: Path) -> VolumeSource | None:
    """Open a volume of MinIO; ``None`` for other directories. Raises Unreadable."""
    try:
        return VolumeSource(Volume.open(root)) if (root / ".minio.sys").exists() else None
    except UnreadableError as error:
        if error.problem.reason is Reason.NOT_A_VOLUME:
            return None
        raise Unreadable(_explain(error.problem)) from error


class VolumeSource(ImportSource):
    dialect = MinioSource()

    def __init__(self, volume: Volume) -> None:
        self._volume = volume
        self._opened = time.time_ns()
        self._watched = {".minio.sys"}
        """The folders that were read. MinIO prepares each write in the first."""
        self.has_identities = IdentityFiles(volume).exist()
        with suppress(UnreadableError):
            if volume.unfinished_uploads():
                self.omitted = {"unfinished uploads": "their clients must restart them"}

    def buckets(self) -> Iterator[SourceBucket]:
        try:
            names = self._volume.bucket_names()
        except UnreadableError as error:
            raise Unreadable(_explain(error.problem)) from error
        return map(self._bucket, names)

    def keys(self, bucket: str, prefix: str) -> Iterator[SourceKey]:
        self._watched.add(bucket)
        for stored in self._volume.objects(bucket):
            if stored.problem is not None and not stored.key:
                raise Unreadable(_explain(stored.problem))
            # An unreadable folder may contain keys with the prefix.
            if stored.key.startswith(prefix) or (stored.problem and prefix.startswith(f"{stored.key}/")):
                versions = [self._version(version) for version in stored.versions]
                yield SourceKey(key=stored.key, versions=versions, problem=_explain(stored.problem))

    def activity(self) -> str:
        root = self._volume.root
        if (process := running_server(root)) is not None:
            return (
                f"MinIO is still running on it (process {process}): stop it, and import again with "
                "--overwrite"
            )
        for name in sorted(self._watched):
            if path := changed_path(root / name, self._opened):
                return (
                    f"{path.relative_to(root)} changed during the import, so MinIO or another program is "
                    "still writing to the volume: stop it, and import again with --overwrite"
                )
        return ""

    async def import_identities(
        self,
        settings: Settings,
        services: Services | None,
        report: Callable[[IdentityResult], None],
        *,
        dry_run: bool,
    ) -> None:
        from bleepstore_minio_compat.volume.identities.user_import import import_identities

        await import_identities(self._volume, settings, services, report, dry_run=dry_run)

    def _bucket(self, name: str) -> SourceBucket:
        bucket = self._volume.bucket(name)
        settings = dict(bucket.settings)
        problem = bucket.problem
        max_bytes = None
        has_only_targets = bucket.has_targets and "replication" not in settings
        omitted = {"replication targets": "add them to replication.targets"} if has_only_targets else {}
        try:
            max_bytes, other_limits = _quota(settings.pop("quota", b"{}"))
            omitted |= dict.fromkeys(other_limits, "this server supports only quotas that refuse writes")
        except (ValueError, RecursionError):
            problem = problem or Problem(Reason.UNKNOWN_FORMAT, "the quota is not a number of bytes")
        return SourceBucket(
            name=name,
            created=None if bucket.created is None else _milliseconds(bucket.created),
            settings=settings,
            max_bytes=max_bytes,
            omitted=omitted,
            problem=f"its settings: {_explain(problem)}" if problem else "",
        )

    def _version(self, version: Version) -> SourceVersion:
        headers = {**version.headers, "x-amz-storage-class": version.storage_class}
        headers |= {f"x-amz-meta-{name}": value for name, value in version.metadata.items()}
        return SourceVersion(
            version=version.id,
            modified=_milliseconds(version.modified),
            marker=version.delete_marker,
            size=version.size,
            etag=version.etag,
            is_editable=self._volume.has_plain_files,
            parts=[part.size for part in version.parts] if version.multipart else (),
            headers={name: _as_sent(value) for name, value in headers.items()},
            tags=version.tags,
            lock=_lock(version),
            checksum=_checksum(version),
            read=partial(self._read, version),
            problem=_explain(version.problem),
        )

    def _read(self, version: Version) -> Iterator[bytes]:
        try:
            yield from self._volume.read(version)
        except UnreadableError as error:
            raise Unreadable(_explain(error.problem)) from error


def _explain(problem: Problem | None) -> str:
    return "" if problem is None else f"{problem}; {_REMEDIES.get(problem.reason, _THROUGH_SERVER)}"


def _milliseconds(moment: datetime) -> int:
    return (moment - _EPOCH) // timedelta(milliseconds=1)


def _as_sent(value: str) -> str:
    """The bytes of a header, one character for each."""
    return value.encode(errors="surrogateescape").decode("latin-1")


def _checksum(version: Version) -> Checksum | None:
    """The checksum to verify, if any.

    A copy of a multipart object can have the checksum of its parts, which cannot be verified.
    """
    stored = version.checksum
    if stored is None or "-" in stored.value:
        return None
    return Checksum(algorithm=stored.algorithm, value=stored.value)


def _lock(version: Version) -> Lock | None:
    hold = version.legal_hold or None
    if version.retention is None:
        return Lock(hold=True) if hold else None
    return Lock(mode=version.retention.mode, until=_milliseconds(version.retention.until), hold=hold)


def _quota(document: bytes) -> tuple[int | None, list[str]]:
    """The bytes, for which releases have two names, and the other limits. Raises ValueError."""
    fields = json.loads(document)
    size = (fields.get("size") or fields.get("quota") or 0) if isinstance(fields, dict) else None
    if not isinstance(size, int) or not 0 <= size < 1 << 63:
        raise ValueError(size)
    others = [f"the limit {name!r} of its quota" for name in ("rate", "requests") if fields.get(name)]
    if size and (kind := fields.get("quotatype") or "hard") != "hard":  # "fifo" deletes the oldest objects
        return None, [f"the quota of type {str(kind)[:20]!r}", *others]
    return size or None, others
