"""The tags of a bucket.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketTagging.html
"""

from __future__ import annotations

from bleepstore.exchange import Exchange
from bleepstore.s3.bucket.configuration import Configuration
from bleepstore.s3.tags import bucket_tags, tagging
from bleepstore.xml.shapes import Tagging


async def _check(x: Exchange, document: Tagging) -> bytes | None:
    return bucket_tags(document.tag_set or ())


BUCKET_TAGGING = Configuration(
    name="tagging",
    shape=Tagging,
    absent="NoSuchTagSet",
    check=_check,
    show=lambda x, stored: None if stored is None else tagging(stored),
    put_status=204,
)
