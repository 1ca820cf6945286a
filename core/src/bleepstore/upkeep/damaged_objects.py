"""Keeps the objects in which a read or a scrub has found damage on the list of problems.

A problem ends when its object is replaced or deleted, when its snapshot is removed, or when a later scrub
reads the file without an error.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Sequence
from itertools import islice
from typing import Literal, NamedTuple

from bleepstore.exchange import Exchange, Services
from bleepstore.metadata import Holder, ObjectRecord
from bleepstore.metadata._damage_report import DamagedInline, damaged_metadata
from bleepstore.metadata.bucket_copies import HIDDEN, stored_name
from bleepstore.monitoring.client_text import quoted
from bleepstore.problems import MAX_RECORDS, MORE, Problem
from bleepstore.storage import Damaged, StorageFault
from bleepstore.terminal import printable

KIND = "damaged-object"
GATEWAY_REMEDY = "Upload the object again, or delete it; with versioning, delete this version."
"""The backup of a gateway has no files, and a cloud cannot be scrubbed."""
REMEDY = (
    f"{GATEWAY_REMEDY} Or restore its file from a backup with `bleepstore restore DIR BACKUP --missing`. "
    "`bleepstore scrub` finds all other damaged objects."
)
RECOVER_BLOB = (
    "If the storage service has its own backup of the blob, recover it there and run `bleepstore scrub`, "
    "which also finds all other damaged objects."
)
"""For an opaque backend of a third party: BleepStore's backups have none of its blobs."""
AZURE_REMEDY = (
    "Download the blob directly from Azure. If it is intact, a program has set a wrong Content-MD5: clear "
    "this property. Otherwise upload the object again, or delete it."
)
FOLDER_REMEDY = (
    "Restore the file from a backup of the folder, or upload it again. If a program has edited it without "
    "changing its date, `touch` the file."
)
UPLOAD_REMEDY = "Abort this unfinished upload, and upload the object again."
RESTORE_FILE = "Restore its file from a backup with `bleepstore restore DIR BACKUP --missing`."
SNAPSHOT_REMEDY = (
    "{recovery} A snapshot cannot be changed: without a backup, remove it with "
    "`bleepstore snapshot remove {bucket} {name}`. To keep its other objects, fork it first."
)
_BLOB = re.compile(r"\b[0-9a-f]{32}\b")


class Location(NamedTuple):
    """The place of the damage, which is stored as ``Problem.state``."""

    blob: str
    """Empty if it is not known."""
    bucket: str
    key: str
    version: str | None
    upload: str | None
    content: str | None
    """The :func:`content_of` of the object. ``None``: its row could not be loaded with the data."""

    @classmethod
    def of(cls, problem: Problem) -> Location:
        return cls(*json.loads(problem.state))

    @property
    def subject(self) -> str:
        return f"{self.bucket}/{self.key}{self._details}"

    @property
    def name(self) -> str:
        """The subject for a sentence."""
        return quoted(f"{self.bucket}/{self.key}") + self._details

    @property
    def _details(self) -> str:
        version = "" if self.version in (None, "null") else f" (version {self.version})"
        return f"{version}{f' (upload {self.upload})' if self.upload else ''}"


def record_failed_read(x: Exchange, fault: StorageFault) -> None:
    """Record the object that a request could not read."""
    source = getattr(x, "source", None)
    record: ObjectRecord | None = getattr(x, "object", None) if source is None else source.object
    bucket = x.bucket_name if source is None else source.bucket.name
    key = x.key if record is None else record.key
    if bucket is None or key is None:
        return
    if record is not None:
        record_unreadable(x.services, bucket, record, fault)
        return

    upload = x.query.get("uploadId") if "part" in x.query else None
    damaged = Location(_blob_in(fault), bucket, key, x.query.get("versionId"), upload, None)
    _record_fault(x.services, damaged, fault)


def record_unreadable(services: Services, bucket: str, record: ObjectRecord, fault: StorageFault) -> None:
    """Record a version whose read has failed with ``fault``."""
    blob = ""
    if not services.storage.capabilities.shared:
        blob = _blob_in(fault) or record.blob or ""
    damaged = Location(blob, bucket, record.key, record.version or "null", None, content_of(record))
    _record_fault(services, damaged, fault)


def _blob_in(fault: StorageFault) -> str:
    match = _BLOB.search(str(fault))
    return "" if match is None else match[0]


def _record_fault(services: Services, damaged: Location, fault: StorageFault) -> None:
    detail = "its data is damaged" if isinstance(fault, Damaged) else "its file is missing"
    # The remedy that a restore has recorded names its backup, which the new store does not know.
    earlier = (
        problem.remedy for problem in services.problems.recorded(KIND) if problem.subject == damaged.subject
    )
    _record(services, damaged, detail, next(earlier, ""))
    if isinstance(fault, DamagedInline):
        record_damaged_replica(services, str(fault))


def record_damaged_replica(services: Services, detail: str) -> None:
    """In a cluster, record a damaged inline object as damaged metadata: the other nodes have it intact."""
    if services.metadata.replicated:
        services.problems.record(damaged_metadata(detail))


async def record_holders(services: Services, holders: Sequence[Holder], detail: str) -> None:
    """Record all objects and parts that a damaged blob belongs to, except those of dropped buckets."""
    kept = (holder for holder in holders if not holder.bucket.startswith(HIDDEN))
    objects = {(holder.bucket, holder.key, holder.version, holder.upload): holder for holder in kept}
    for holder in islice(objects.values(), MAX_RECORDS + 1):
        damaged = Location(
            holder.blob, holder.bucket, holder.key, holder.version or "null", holder.upload, ""
        )
        if holder.upload is None:
            _, record = await services.metadata.object(holder.bucket, holder.key, damaged.version)
            if record is None:
                continue
            damaged = damaged._replace(content=content_of(record))
        _record(services, damaged, detail)


def resolve_scrubbed(services: Services, endings: range, begun: int, damaged: Collection[str]) -> None:
    """End the problems of blobs that a scrub has read without an error since ``begun``.

    ``damaged``: the blobs in which it has found damage.
    """
    for problem in services.problems.recorded(KIND):
        if has_ending(blob := blob_of(problem), endings) and blob not in damaged and problem.since <= begun:
            services.problems.resolve(KIND, problem.subject)


def resolve_unnamed(services: Services, begun: int) -> None:
    """End the problems that name no blob, after a scrub has read all data without damage since ``begun``."""
    for problem in services.problems.recorded(KIND):
        if not blob_of(problem) and problem.since <= begun:
            services.problems.resolve(KIND, problem.subject)


def describe_holder(holder: Holder) -> str:
    """Bucket and key, with the version or the upload."""
    text = f"{holder.bucket}/{printable(holder.key)}"
    if holder.version is not None:
        text += f" (version {holder.version})"
    return text + (f" (upload {holder.upload})" if holder.upload is not None else "")


def blob_of(problem: Problem) -> str:
    """The damaged blob. Empty if it is not known, or if the problem stands for several objects."""
    blob = Location.of(problem).blob
    return blob if problem.subject != MORE and _BLOB.fullmatch(blob) else ""


def has_ending(blob: str, endings: range) -> bool:
    """Whether a blob belongs to a slice of a scrub."""
    return any(blob.endswith(f"{ending:02x}") for ending in endings)


async def resolve_replaced(services: Services, problems: Sequence[Problem]) -> None:
    """End the problems of objects that no longer exist. A copy or a renamed object may have the blob."""
    repaired = []
    replaced = set()
    for problem in problems:
        damaged = Location.of(problem)
        result = "damaged" if problem.subject == MORE else await _check(services, damaged)
        if result != "damaged":
            repaired.append(problem.subject)
        if result == "replaced" and damaged.blob:
            replaced.add(damaged.blob)
    holders = await services.metadata.holders(sorted(replaced)) if replaced else ()
    for subject in repaired:
        services.problems.resolve(KIND, subject)
    await record_holders(services, holders, "it shares its data with an object that was found damaged")


async def _check(services: Services, damaged: Location) -> Literal["damaged", "replaced", "whole"]:
    """The state of an object, as far as its row shows."""
    metadata = services.metadata
    bucket = stored_name(damaged.bucket)
    if damaged.upload is not None:
        _, upload = await metadata.upload(bucket, damaged.key, damaged.upload)
        return "damaged" if upload is not None and upload.completed is None else "replaced"
    try:
        _, record = await metadata.object(bucket, damaged.key, damaged.version, data=True)
    except Damaged:
        return "damaged"
    if damaged.content is None or (record is not None and record.inline and record.blob == damaged.blob):
        return "whole"
    # A stored problem can lack the token.
    is_same = record is not None and f"{content_of(record)}/".startswith(f"{damaged.content}/")
    return "damaged" if is_same else "replaced"


def content_of(record: ObjectRecord) -> str:
    """A text that changes when the object gets different data."""
    content = f"{record.blob}/{record.segments}/{record.etag}"
    # In a gateway, a repair with the right bytes changes only the token.
    return content if record.token is None else f"{content}/{record.token}"


def _remedy(services: Services, damaged: Location) -> str:
    if damaged.upload is not None:
        return UPLOAD_REMEDY
    backend = services.settings.storage.backend
    has_files_in_backups = backend == "local"
    bucket, _, snapshot = damaged.bucket.partition(HIDDEN)
    if snapshot:
        recovery = RESTORE_FILE if has_files_in_backups else RECOVER_BLOB
        return SNAPSHOT_REMEDY.format(recovery=recovery, bucket=bucket, name=snapshot)
    if backend == "files":
        return FOLDER_REMEDY
    if services.storage.capabilities.shared:
        return AZURE_REMEDY if backend == "azure" else GATEWAY_REMEDY
    if has_files_in_backups:
        return REMEDY
    return f"{RECOVER_BLOB} Otherwise {GATEWAY_REMEDY.lower()}"


def _record(services: Services, damaged: Location, detail: str, remedy: str = "") -> None:
    problem = Problem(
        kind=KIND,
        subject=damaged.subject,
        severity="critical",
        text=f"{damaged.name} cannot be read: {detail}{f' (blob {damaged.blob})' if damaged.blob else ''}.",
        remedy=remedy or _remedy(services, damaged),
        since=services.clock(),
        state=json.dumps(damaged),
    )
    services.problems.record(problem)
