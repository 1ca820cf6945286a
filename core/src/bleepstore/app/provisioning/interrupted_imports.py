"""Enables versioning again if an import was killed while it had suspended it."""

from __future__ import annotations

import logging
from contextlib import suppress

from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, MetadataDamaged, MetadataUnavailable
from bleepstore.metadata.commands import PutBucketDocument
from bleepstore.metadata.version_ids import SAVED_VERSIONING, VERSIONING
from bleepstore.upkeep.store_listing import readable_buckets

log = logging.getLogger("bleepstore")


async def resume_versioning(services: Services) -> None:
    """Call it before the first request, because a write could replace a version. Raises MetadataFull."""
    with suppress(MetadataUnavailable):  # some engines cannot list all buckets
        async for bucket in readable_buckets(services):
            if SAVED_VERSIONING in bucket.documents:
                with suppress(MetadataDamaged):  # the engine has recorded the problem
                    await _resume(services, bucket)


async def _resume(services: Services, bucket: BucketRecord) -> None:
    metadata = services.metadata
    saved = await metadata.bucket_document(bucket.id, SAVED_VERSIONING)
    if saved != b"Enabled":
        return  # the import has left versioning enabled, which loses nothing

    for name, body in ((VERSIONING, saved), (SAVED_VERSIONING, None)):
        await metadata.apply(PutBucketDocument(**services.stamp(), bucket=bucket.id, name=name, body=body))
    log.warning("bucket %s: its import was interrupted, so run it again; versioning is enabled", bucket.name)
