"""The storage class of the objects that are written to a bucket without one.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/bucket-default-storage-class.html
"""

from __future__ import annotations

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange
from bleepstore.metadata._default_class import TIERING_BY_DEFAULT
from bleepstore.s3.bucket.configuration import Configuration
from bleepstore.xml.shapes import DefaultStorageClassConfiguration

_DOCUMENTS = {"STANDARD": None, "INTELLIGENT_TIERING": b""}


async def _check(x: Exchange, requested: DefaultStorageClassConfiguration) -> bytes | None:
    if requested.default_storage_class not in _DOCUMENTS:
        raise S3Error("MalformedXML", "DefaultStorageClass must be STANDARD or INTELLIGENT_TIERING.")
    return _DOCUMENTS[requested.default_storage_class]


def _show(x: Exchange, stored: bytes | None) -> DefaultStorageClassConfiguration:
    return DefaultStorageClassConfiguration(default_storage_class=x.loaded_bucket.default_storage_class)


DEFAULT_STORAGE_CLASS = Configuration(
    name=TIERING_BY_DEFAULT,
    shape=DefaultStorageClassConfiguration,
    absent=DefaultStorageClassConfiguration(default_storage_class="STANDARD"),
    check=_check,
    show=_show,
    skipped=(),
)
