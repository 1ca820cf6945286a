"""Lists the objects of a bucket that match the filter of a job.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_control_JobManifestGeneratorFilter.html
The tasks have no version id, so a deletion removes no version permanently. ``MatchAllTags`` is an
addition of BleepStore.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator
from contextlib import suppress

from bleepstore.errors import S3Error
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, Encryption, Listing, MetadataDamaged, ObjectEntry, ObjectRecord
from bleepstore.metadata.encryption import DSSE_KMS, SSE_C, SSE_KMS, SSE_S3
from bleepstore.metadata.replication import REPLICATION
from bleepstore.metadata.replication_rules import read_rules
from bleepstore.objects.current_rows import row_of_listed
from bleepstore.s3.tags import tag_pairs
from bleepstore.storage import StorageFault, Unavailable
from bleepstore.xml import job_shapes as shapes

from bleepstore_features.jobs.creator_requests import CreatorRequests, S3Request
from bleepstore_features.jobs.errors import JobFailed, failing_job
from bleepstore_features.jobs.manifest_objects import INVALID, NewTask
from bleepstore_features.jobs.values import bucket_of, time_of

PAGE = 250
"""Objects per read."""


class ManifestGenerator:
    def __init__(self, generator: shapes.S3JobManifestGenerator) -> None:
        """Read the bucket and the filter. Raises S3Error BadRequestException."""
        self._generator = generator
        self._filter = conditions = generator.filter or shapes.JobManifestGeneratorFilter()
        self._names = conditions.key_name_constraint or shapes.KeyNameConstraint()
        after = conditions.created_after
        before = conditions.created_before
        self._after = None if after is None else time_of(after, "CreatedAfter")
        self._before = None if before is None else time_of(before, "CreatedBefore")
        self._tags = {(tag.key or "", tag.value or "") for tag in conditions.match_all_tags or ()}
        self.bucket = bucket_of(generator.source_bucket, "SourceBucket")
        self.highest_seq = 0
        """The highest seq of the records that were examined for :meth:`tasks`."""

    async def tasks(
        self, services: Services, requests: CreatorRequests, after: str
    ) -> AsyncGenerator[NewTask | None, None]:
        """The tasks for the keys after ``after``, and ``None`` after each object and page without one.

        Raises JobFailed, and errors that are temporary.
        """
        for prefix in self._prefixes():
            is_truncated = True
            while is_truncated:
                bucket = await self._listed_bucket(services, requests, prefix)
                page = await self._page(services, bucket, prefix, after)
                for entry in page.entries:
                    assert isinstance(entry, ObjectEntry)
                    after = entry.key
                    try:
                        is_match = entry.key.startswith(prefix) and await self._matches(
                            services, requests, bucket, entry
                        )
                    except Unavailable:
                        raise  # the job tries again
                    except (MetadataDamaged, StorageFault):
                        is_match = True  # its task fails, so the report names it
                    yield NewTask(self.bucket, entry.key) if is_match else None
                is_truncated = page.truncated
                yield None

    async def _page(
        self, services: Services, bucket: BucketRecord, prefix: str, after: str
    ) -> Listing[ObjectEntry]:
        """Raises JobFailed if a cloud refuses the listing, and errors that are temporary."""
        try:
            return await services.objects.list_objects(
                bucket, prefix=prefix, delimiter="", after=after, limit=PAGE
            )
        except Unavailable:
            raise
        except StorageFault as fault:
            raise JobFailed(INVALID, f"The bucket {self.bucket} cannot be listed: {fault}") from fault

    def _prefixes(self) -> list[str]:
        """The prefixes in their order, without those that another one contains."""
        prefixes: list[str] = []
        for prefix in sorted(self._names.match_any_prefix or ("",)):
            if not prefixes or not prefix.startswith(prefixes[-1]):
                prefixes.append(prefix)
        return prefixes

    async def _listed_bucket(
        self, services: Services, requests: CreatorRequests, prefix: str
    ) -> BucketRecord:
        """The bucket, if the creator may list the prefix. Raises JobFailed."""
        bucket, owner = await services.metadata.bucket(self.bucket), self._generator.expected_bucket_owner
        query = {"list-type": "2", "encoding-type": "url", "max-keys": "0", "prefix": prefix}
        headers = {"x-amz-expected-bucket-owner": owner} if owner else {}
        with failing_job(f"The bucket {self.bucket} cannot be listed"):
            await requests.send(S3Request("GET", self.bucket, None, query, headers))
        if bucket is None or bucket != await services.metadata.bucket(self.bucket):
            raise S3Error("SlowDown")  # the bucket has changed during the check
        return bucket

    async def _matches(
        self, services: Services, requests: CreatorRequests, bucket: BucketRecord, entry: ObjectEntry
    ) -> bool:
        """Whether an object matches the filter.

        A listing checks only keys, so the record decides about a match again. Raises MetadataDamaged,
        and StorageFault in a served bucket.
        """
        with suppress(TypeError):  # a damaged value
            if not self._matches_entry(entry, entry.storage_class):
                return False
        if self._tags and services.objects._lists_cloud:
            _, stored = await services.metadata.object(self.bucket, entry.key)
            if stored is None:
                return False  # only rows have tags, so the cloud is not asked
        # The task needs the row, whose seq shows whether the object changes before the task runs.
        record = await row_of_listed(services.objects, bucket, entry.key)
        if record is None:
            return False
        self.highest_seq = max(self.highest_seq, record.seq)
        return self.still_matches(record) and await self._matches_record(services, requests, entry.key)

    def still_matches(self, record: ObjectRecord) -> bool:
        """Whether an object has the key, size, date, storage class and tags that the filter asks for."""
        has_tags = self._tags <= {*tag_pairs(record.properties.tags)}
        return has_tags and self._matches_entry(record, record.attributes.storage_class)

    def _matches_entry(self, entry: ObjectEntry | ObjectRecord, storage_class: str) -> bool:
        conditions = self._filter
        names = self._names
        above = conditions.object_size_greater_than_bytes
        below = conditions.object_size_less_than_bytes
        return (
            entry.key.endswith(names.match_any_suffix or "")
            and any(text in entry.key for text in names.match_any_substring or ("",))
            and (above is None or entry.size > above)
            and (below is None or entry.size < below)
            and (self._after is None or entry.modified > self._after)
            and (self._before is None or entry.modified < self._before)
            and storage_class in (conditions.match_any_storage_class or (storage_class,))
        )

    async def _matches_record(self, services: Services, requests: CreatorRequests, key: str) -> bool:
        """The conditions that a listing cannot answer."""
        conditions = self._filter
        encryptions = self._filter.match_any_object_encryption
        is_replication = conditions.eligible_for_replication or conditions.object_replication_statuses
        if not (self._tags or encryptions or is_replication):
            return True
        bucket, record = await services.metadata.object(self.bucket, key)
        if bucket is None or record is None:
            return False
        if encryptions and not any(_is_encrypted(record.attributes.encryption, one) for one in encryptions):
            return False
        if is_replication and not await self._matches_replication(services, bucket, record):
            return False
        # The creator must be allowed to read the tags, because the list of tasks reveals them.
        return not self._tags or await requests.succeeds(S3Request("GET", self.bucket, key, {"tagging": ""}))

    async def _matches_replication(
        self, services: Services, bucket: BucketRecord, record: ObjectRecord
    ) -> bool:
        reads = services.metadata.replication
        statuses = self._filter.object_replication_statuses
        status = None if reads is None else await reads.status(bucket, record)
        if statuses and (status or "NONE") not in statuses:
            return False
        if not self._filter.eligible_for_replication:
            return True
        document = await services.metadata.bucket_document(bucket.id, REPLICATION)
        return document is not None and any(read_rules(document).matching(record.key, record.properties))


def _is_encrypted(encryption: Encryption | None, wanted: shapes.ObjectEncryptionFilter) -> bool:
    if encryption is None:
        return wanted.notsse is not None
    kinds = {SSE_S3: wanted.sses3, SSE_KMS: wanted.ssekms, DSSE_KMS: wanted.dssekms, SSE_C: wanted.ssec}
    kind = kinds.get(encryption.algorithm)
    return (
        kind is not None
        and getattr(kind, "kms_key_arn", None) in (None, encryption.kms_key)
        and getattr(kind, "bucket_key_enabled", None) in (None, encryption.bucket_key)
    )
