"""How much a move or a copy of objects adds to the usage that the quotas of its destination limit.

The rules are those of ``sqlite/apply/key_versions.py``. Space that one object frees does not count for
another one, so the sum holds for any order.
"""

from __future__ import annotations

from dataclasses import dataclass

from bleepstore.auth.policies.conditions.condition_keys import COPY_SOURCE
from bleepstore.auth.policies.conditions.object_facts import upload_facts
from bleepstore.auth.policies.decision import implied_request, is_allowed
from bleepstore.auth.policies.object_permissions import READ_OBJECT
from bleepstore.exchange import Access, Exchange
from bleepstore.metadata import BucketRecord, ObjectRecord, Usage
from bleepstore.metadata.object_annotations import ANNOTATED
from bleepstore.metadata.version_ids import VERSIONING
from bleepstore.objects.name_rules import stored_key
from bleepstore.sqlite.apply import overhead
from bleepstore.sqlite.feature_reads.past_versions import MARKER

from bleepstore_admin.calls.allowed_change_calls import PUT_OBJECT
from bleepstore_admin.calls.own_folder_calls import DELETE_OBJECT

MAX_ANNOTATIONS = 1000
"""An object cannot have more."""


@dataclass(slots=True, kw_only=True)
class QuotaGrowth:
    """The free part of one quota, and what the objects need of it."""

    holder: str
    """``bucket`` or ``account``."""
    free_objects: int | None
    free_bytes: int | None
    objects: int = 0
    bytes: int = 0
    marker: int = 0
    """Bytes of one of the delete markers in ``bytes``. The last one need not fit, as deletes always work."""
    temporary: int | None = None
    """Bytes of the largest object that counts twice between its copy and the deletion of its source."""


class MoveGrowth:
    """Counts how a move or a copy changes the usage of quotas.

    ``existing`` says what happens if a new key is taken: ``skip``, ``keep`` (both) or ``replace``.
    """

    def __init__(
        self, x: Exchange, source: BucketRecord, target: BucketRecord, *, is_copy: bool, existing: str
    ) -> None:
        self._x = x
        self._metadata = x.services.metadata
        self._source = source
        self._target = target
        self._is_copy = is_copy
        self._existing = existing
        is_gateway = x.services.storage.capabilities.shared
        self._is_rename = source.id == target.id and not is_copy and not is_gateway
        self._versioning: dict[int, bytes | None] = {}
        self._usages: list[Usage] = []
        self.quotas: dict[int, QuotaGrowth] = {}
        """The growth by bucket id. The id 0 stands for the account."""
        self.taken: list[str] = []
        """The old keys of the objects whose new keys exist."""
        self.may_write = False
        """Whether the caller may write one of the objects."""

    async def read_quotas(self) -> bool:
        """Read the quotas, and return whether one can refuse an object."""
        for bucket in (self._source, self._target):
            self._versioning[bucket.id] = await self._metadata.bucket_document(bucket.id, VERSIONING)
        if self._is_rename and self._versioning[self._source.id] is None:
            return False
        self._usages = list(await self._metadata.quotas(self._target))
        for used in self._usages:
            self.quotas[used.bucket] = QuotaGrowth(
                holder="bucket" if used.bucket else "account",
                free_objects=None if used.max_objects is None else max(used.max_objects - used.objects, 0),
                free_bytes=None if used.max_bytes is None else max(used.max_bytes - used.counted_bytes, 0),
            )
        return bool(self.quotas)

    async def add(self, old: str, new: str) -> None:
        """Count an object, if it exists and the caller may move it."""
        old, new = (stored_key(self._x.services.dialect, key) for key in (old, new))
        _, record = await self._metadata.object(self._source.name, old)
        if record is None or not new:
            return
        if not await may_move(self._x, self._source, self._target, record, new, is_copy=self._is_copy):
            return
        self.may_write = True
        _, existing = await self._metadata.object(self._target.name, new)
        replaced = None
        if existing is not None and (self._source.id, old) != (self._target.id, new):
            if new.endswith("/") and not record.size and self._existing != "replace":
                return  # both folders have an empty object that stands for them
            self.taken.append(old)
            if self._existing == "skip":
                return
            if self._existing == "replace" and not self._is_kept(self._target, existing):
                replaced = existing
        metadata = await self._overhead(record)
        for used in self._usages:
            self._count(used, record, metadata, replaced)

    def _count(self, used: Usage, record: ObjectRecord, metadata: int, replaced: ObjectRecord | None) -> None:
        quota = self.quotas[used.bucket]
        has_overhead = bool(used.overhead or not used.objects)  # counting it needs feature level 5
        objects = 1
        size = record.size + metadata * has_overhead
        if replaced is not None:
            objects, size = (
                0,
                size - replaced.size - overhead.of_properties(replaced.properties) * has_overhead,
            )
        has_source = used.bucket == self._source.id if used.bucket else used.owner == self._source.owner
        if has_source and not self._is_copy:
            if not self._is_kept(self._source, record):
                if self._is_rename:
                    return  # no quota refuses this rename
                quota.temporary = max(quota.temporary or 0, size)
                objects = size = 0
            if self._versioning[self._source.id] is not None:
                quota.marker = MARKER * has_overhead
                quota.bytes += quota.marker
        quota.objects += objects
        quota.bytes += max(size, 0)

    def _is_kept(self, bucket: BucketRecord, record: ObjectRecord) -> bool:
        """Whether the object stays as an older version after it is replaced or deleted."""
        return self._versioning[bucket.id] == b"Enabled" or record.version is not None

    async def _overhead(self, record: ObjectRecord) -> int:
        size = overhead.of_properties(record.properties)
        reads = self._metadata.annotation_reads if ANNOTATED in self._source.documents else None
        if reads is not None:
            annotations = await reads.page(record, limit=MAX_ANNOTATIONS)
            size += sum(overhead.ENTRY + len(each.name.encode()) + each.size for each in annotations)
        return size


async def may_move(
    x: Exchange, source: BucketRecord, target: BucketRecord, record: ObjectRecord, new: str, *, is_copy: bool
) -> bool:
    """Whether the caller may copy an object to the key ``new``, and for a move also delete it."""
    copy = implied_request(x, "CopyObject")
    identity = x.identity
    old = record.key
    facts = upload_facts(record.properties.attributes, record.properties.tags)
    facts[COPY_SOURCE] = f"{source.name}/{old}"
    accesses = [
        Access(
            identity=identity, permission=READ_OBJECT, bucket=source, key=old, object=record, exchange=copy
        ),
        Access(identity=identity, permission=PUT_OBJECT, bucket=target, key=new, facts=facts, exchange=copy),
    ]
    if not is_copy:
        deletion = implied_request(x, "DeleteObject")
        accesses.append(
            Access(identity=identity, permission=DELETE_OBJECT, bucket=source, key=old, exchange=deletion)
        )
    return all([await is_allowed(access) for access in accesses])
