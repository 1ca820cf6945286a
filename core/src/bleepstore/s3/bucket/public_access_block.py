"""Block Public Access of a bucket. :mod:`bleepstore.auth` applies it.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutPublicAccessBlock.html
"""

from __future__ import annotations

from bleepstore.auth.policies.acl_controls import PUBLIC_ACCESS
from bleepstore.exchange import Exchange
from bleepstore.s3.bucket.configuration import Configuration
from bleepstore.xml.shapes import PublicAccessBlockConfiguration


async def _check(x: Exchange, block: PublicAccessBlockConfiguration) -> PublicAccessBlockConfiguration:
    """Missing settings are ``false``."""
    return PublicAccessBlockConfiguration(
        block_public_acls=bool(block.block_public_acls),
        ignore_public_acls=bool(block.ignore_public_acls),
        block_public_policy=bool(block.block_public_policy),
        restrict_public_buckets=bool(block.restrict_public_buckets),
    )


PUBLIC_ACCESS_BLOCK = Configuration(
    name=PUBLIC_ACCESS,
    shape=PublicAccessBlockConfiguration,
    absent="NoSuchPublicAccessBlockConfiguration",
    check=_check,
    skipped=(),
)
