"""Creates a bucket that the configuration or an import names."""

from __future__ import annotations

from collections.abc import Mapping

from bleepstore.access import Account
from bleepstore.auth.policies.named_buckets import documents_of_owner
from bleepstore.auth.regions import default_region
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, Reason, Refused
from bleepstore.metadata.commands import CreateBucket


async def find_bucket(
    services: Services,
    name: str,
    *,
    make: bool,
    documents: Mapping[str, bytes] | None = None,
    owner: Account | None = None,
    is_upstream: bool = False,
) -> BucketRecord | None:
    """Find a bucket. With ``make``, a missing one is created with ``documents``.

    ``owner`` gets a new bucket; the default is the first account. ``is_upstream``: the bucket was found in
    the storage, so nothing is created there.
    """
    bucket = await services.metadata.bucket(name)
    if bucket is not None or not make:
        return bucket
    owner, region = owner or services.accounts.first, default_region(services.settings)
    command = CreateBucket(
        **services.stamp(),
        name=name,
        owner=owner.id,
        region=region,
        documents={**(documents or {}), **documents_of_owner(owner)},
    )
    try:
        if is_upstream:
            return await services.metadata.apply(command)
        return await services.objects.create_bucket(command)
    except Refused as refused:
        if refused.reason is not Reason.BUCKET_EXISTS:
            raise
        return await services.metadata.bucket(name)  # a client or another process has just created it
