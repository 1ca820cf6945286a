"""DeleteBucket, HeadBucket and GetBucketLocation.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_DeleteBucket.html and the pages of the others.
"""

from __future__ import annotations

from bleepstore.auth.policy_terms import ARN
from bleepstore.auth.regions import CLASSIC_REGION, location_of, region_of
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Reply
from bleepstore.metadata.commands import DeleteBucket
from bleepstore.s3.authorization import may_list
from bleepstore.s3.documents import XML_TYPE, document
from bleepstore.s3.endpoints import SnapshotApi
from bleepstore.xml.shapes import LocationConstraint


async def delete_bucket(x: Exchange) -> Reply:
    """Delete a bucket with its pending multipart uploads. Fails if it contains objects."""
    command = DeleteBucket(id=x.services.new_id(), at=x.now, bucket=x.loaded_bucket.id)
    try:
        await x.services.objects.delete_bucket(x.loaded_bucket, command)
    except S3Error as error:
        if error.code == "BucketNotEmpty" and not await may_list(x, x.loaded_bucket, ""):
            raise S3Error("BucketNotEmpty", BucketName=x.loaded_bucket.name) from None  # it names a file
        raise
    return Reply(status=204)


async def head_bucket(x: Exchange) -> Reply:
    """Tells the client that the bucket exists, that it may list it, and the region."""
    snapshots = x.services.shared.get(SnapshotApi)
    return Reply(
        headers={
            "content-type": XML_TYPE,
            "x-amz-bucket-arn": ARN + x.loaded_bucket.name,
            "x-amz-bucket-region": region_of(x.services.settings, x.loaded_bucket),
            "x-amz-access-point-alias": "false",
            **({} if snapshots is None else await snapshots.bucket_headers(x)),
        }
    )


async def get_bucket_location(x: Exchange) -> Reply:
    """The region, or an empty element for us-east-1."""
    region = location_of(x.services.settings, x.loaded_bucket)
    return document(LocationConstraint(location_constraint=None if region == CLASSIC_REGION else region))
