"""GetBucketAcl and PutBucketAcl.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketAcl.html
"""

from __future__ import annotations

from bleepstore.auth.policies.acl_controls import acl_document, reject_disabled_acls, requested_acl
from bleepstore.exchange import Exchange, Reply
from bleepstore.s3.bucket.configuration import put_bucket_document
from bleepstore.s3.documents import document, read_body


async def get_bucket_acl(x: Exchange) -> Reply:
    bucket = x.loaded_bucket
    return document(await acl_document(x, bucket.acl, bucket.owner))


async def put_bucket_acl(x: Exchange) -> Reply:
    """Set the ACL from a canned ACL, grants in headers, or a document."""
    await reject_disabled_acls(x)
    body = await read_body(x)
    await put_bucket_document(x, "acl", await requested_acl(x, body))
    return Reply()
