"""Binds bucket policies without a ``policy-users`` document, as release 0.2 stored them."""

from __future__ import annotations

import logging
from contextlib import suppress

from bleepstore.auth.policies.actions import POLICY
from bleepstore.errors import S3Error
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, MetadataDamaged, MetadataUnavailable, Refused
from bleepstore.upkeep.store_listing import all_buckets

log = logging.getLogger("bleepstore")


async def bind_stored_policies(services: Services) -> None:
    """Bind each policy that identifies users only by their ARNs to the users that exist now.

    Otherwise a new user with the name of a deleted one would get the access of the deleted user.
    """
    if services.metadata.iam_seq is None:
        return  # this engine has no users
    with suppress(MetadataUnavailable):  # some engines cannot list all buckets
        async for bucket in all_buckets(services):
            if POLICY in bucket.documents:
                with suppress(MetadataDamaged):  # such a policy allows nothing
                    await _bind_policy(services, bucket)


async def _bind_policy(services: Services, bucket: BucketRecord) -> None:
    from bleepstore.auth.policies.policy_users import Binding, bind, binding_of, find_users, may_name_users

    document = await services.metadata.bucket_document(bucket.id, POLICY)
    if document is None or not may_name_users(document):
        return
    if await binding_of(services.metadata, bucket, document) is not None:
        return
    from bleepstore.auth.policies.bucket_policy import compile_policy

    try:
        arns = compile_policy(document, bucket.name, services.accounts, dialect=services.dialect).user_arns
    except S3Error:
        return  # an invalid policy: every request for the bucket is refused
    users = await find_users(services, arns)
    with suppress(Refused):  # the bucket was deleted
        await bind(services, bucket, document, Binding(users=users, older=True), services.clock())
    if missing := arns - users.keys():
        log.warning(
            "bucket %s: its policy refers to the user %a, who does not exist. Put the policy again after you "
            "create a user with this name",
            bucket.name,
            min(missing)[:256],
        )
