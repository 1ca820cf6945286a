"""Whether a bucket is public.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/access-control-block-public-access.html ("The
meaning of public")
"""

from __future__ import annotations

from bleepstore.auth.policies import acl
from bleepstore.auth.policies.acl_controls import ENFORCED, ownership, public_access
from bleepstore.auth.policies.actions import POLICY
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord


async def is_public(services: Services, bucket: BucketRecord) -> bool:
    """Whether the ACL or the policy of a bucket gives permissions to everyone, and nothing blocks that."""
    if acl.is_public(bucket.acl):
        ignored = (await public_access(services, bucket)).ignore_public_acls
        if not ignored and await ownership(services, bucket) != ENFORCED:
            return True
    if POLICY not in bucket.documents:
        return False
    stored = await services.metadata.bucket_document(bucket.id, POLICY)
    if stored is None or (await public_access(services, bucket)).restrict_public_buckets:
        return False
    from bleepstore.auth.policies.bucket_policy import compile_policy

    return compile_policy(stored, bucket.name, services.accounts, dialect=services.dialect).public
