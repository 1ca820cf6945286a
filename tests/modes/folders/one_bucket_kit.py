"""``python one_bucket_kit.py conformance ...`` runs the S3 kit against a server with ``--as-bucket``.

The first bucket that a test asks for is the only one of the server, which is reset after the test. For a
second bucket, another account or a chosen name, CreateBucket is sent as usual, and the server refuses it.
"""

import sys
from collections.abc import Iterator
from typing import Any

import pytest
from bleepstore.cli.main import main
from bleepstore_testing.kits.s3 import fixtures
from bleepstore_testing.kits.s3.buckets import create
from bleepstore_testing.kits.s3.target import Target

BUCKET = "only"
SETTINGS = ("bucket_ownership_controls", "bucket_cors", "bucket_lifecycle", "bucket_tagging")
WITH_IDS = ("analytics", "intelligent_tiering", "inventory", "metrics")


@pytest.fixture
def make_bucket(s3: Any, virtual: Any, target: Target) -> Iterator[fixtures.MakeBucket]:
    is_free = True

    def make(client: Any = s3, name: str | None = None, **parameters: Any) -> str:
        nonlocal is_free
        if name or not is_free or client not in (s3, virtual) or parameters.keys() - {"ObjectOwnership"}:
            return create(client, name or target.new_name(), target.region, **parameters)
        is_free = False
        if parameters:
            s3.put_bucket_ownership_controls(Bucket=BUCKET, OwnershipControls={"Rules": [parameters]})
        return BUCKET

    yield make
    if not is_free:
        reset(s3)


def reset(s3: Any) -> None:
    """Remove the settings, objects and uploads of the bucket."""
    bucket = {"Bucket": BUCKET}
    for setting in ("bucket_policy", "public_access_block", *SETTINGS):
        getattr(s3, f"delete_{setting}")(**bucket)
    s3.put_bucket_acl(**bucket, ACL="private")
    s3.put_bucket_notification_configuration(**bucket, NotificationConfiguration={})
    for kind in WITH_IDS:
        while listed := _list_in(getattr(s3, f"list_bucket_{kind}_configurations")(**bucket)):
            for configuration in listed:
                getattr(s3, f"delete_bucket_{kind}_configuration")(**bucket, Id=configuration["Id"])
    while listed := _list_in(s3.list_objects_v2(**bucket)):
        for entry in listed:
            s3.delete_object(**bucket, Key=entry["Key"])
    while listed := _list_in(s3.list_multipart_uploads(**bucket)):
        for upload in listed:
            s3.abort_multipart_upload(**bucket, Key=upload["Key"], UploadId=upload["UploadId"])


def _list_in(reply: dict[str, Any]) -> list[Any]:
    return next((value for value in reply.values() if isinstance(value, list)), [])


if __name__ == "__main__":
    fixtures.make_bucket = make_bucket
    sys.exit(main())
