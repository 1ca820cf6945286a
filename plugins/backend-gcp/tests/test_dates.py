"""The date and the ETag of another program's object depend only on its generation."""

import hashlib

import pytest
from bleepstore.objects.gateway.engines import etag_of_token

from tests.support.emulators.gcp import BUCKET
from tests.support.emulators.gcp_faults import NAME, replace, storage

__all__ = ["storage"]
pytestmark = pytest.mark.anyio


async def test_new_storage_class_keeps_date_and_etag(storage, stub):
    replace(stub)
    before = await storage.stat("bucket/key")

    resource = stub.service.patch(BUCKET, NAME, {"storageClass": "COLDLINE"}, {})
    resource["updated"] = "2040-01-01T00:00:00.000Z"
    after = await storage.stat("bucket/key")
    listed = await anext(storage.objects("bucket"))

    assert after.token != before.token
    assert after.modified == listed.modified == before.modified
    # Existing rows have this ETag for an object whose metadata has never changed.
    etag = f"{hashlib.md5(before.token.encode()).hexdigest()}-1"
    assert etag_of_token(after) == etag_of_token(listed) == etag
