"""Lifecycle rules also remove the objects and uploads that a gateway has in the cloud."""

import base64
import hashlib
from dataclasses import replace

import pytest
from bleepstore.app.provisioning.configured_buckets import check_buckets
from bleepstore.errors import S3Error
from bleepstore.metadata.lifecycle_rules import DAY
from bleepstore.settings import BucketSettings, ConfigError, Duration, Settings
from bleepstore.upkeep.keep_deleted import keep_deleted
from bleepstore_features.lifecycle.task import Lifecycle
from bleepstore_testing.memory_backends.memory_upstream import Upstream

pytestmark = pytest.mark.anyio

RULE = (
    b"<LifecycleConfiguration><Rule><Filter/><Status>Enabled</Status><Expiration><Days>3</Days></Expiration>"
    b"<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation>"
    b"</AbortIncompleteMultipartUpload></Rule></LifecycleConfiguration>"
)


@pytest.fixture(params=[False, True], ids=["generations", "ETags"])
def upstream(request) -> Upstream:
    return Upstream(content_tokens=request.param)


@pytest.fixture
async def later(server):
    """The services with a later clock, and a rule in the bucket."""
    digest = base64.b64encode(hashlib.md5(RULE).digest()).decode()
    await server.put("/bucket?lifecycle", RULE, content_md5=digest)

    def later(days: int):
        clock = server.services.clock
        return replace(server.services, clock=lambda: clock() + days * DAY)

    return later


async def test_expired_objects_and_uploads_are_removed_upstream(server, later):
    await server.put("/bucket/key", b"ours")
    assert (await server.send("POST", "/bucket/big?uploads")).status == 200
    assert await Lifecycle().round(later(1)) == (1, True)
    assert "bucket/key" in server.upstream.objects
    assert await Lifecycle().round(later(5)) == (1, True)
    assert (await server.send("GET", "/bucket/key")).code == "NoSuchKey"
    assert server.upstream.objects == {}
    assert b"<Upload>" not in (await server.send("GET", "/bucket?uploads")).body


async def test_expiry_keeps_object_that_changed_upstream(server, later):
    """Wire trap 73"""
    await server.put("/bucket/key", b"ours")
    server.upstream.put("bucket", "key", b"theirs")
    assert await Lifecycle().round(later(5)) == (1, True)
    assert await server.get("/bucket/key") == b"theirs"


async def test_object_written_again_upstream_with_the_same_bytes_expires_by_its_new_date(server, later):
    await server.put("/bucket/key", b"same", x_amz_tagging="a=b")
    before = await server.row("key")
    theirs = server.upstream.put("bucket", "key", b"same", modified=before.modified + 4 * DAY)
    await Lifecycle().round(later(5))
    assert server.upstream.objects["bucket/key"] == theirs
    row = await server.row("key")
    assert row.modified == theirs.modified
    assert row.etag == before.etag
    assert row.properties.tags == b"a=b"
    await Lifecycle().round(later(6))
    assert "bucket/key" in server.upstream.objects
    await Lifecycle().round(later(9))
    assert server.upstream.objects == {}


async def test_gateway_refuses_to_keep_deleted_objects(server):
    bucket = await server.bucket()
    with pytest.raises(S3Error, match="does not support versioning") as caught:
        await keep_deleted(server.services, bucket.id, 30)
    assert caught.value.code == "NotImplemented"
    assert await server.bucket() == bucket
    day = Duration(Duration.UNITS["d"])
    settings = Settings(buckets=(BucketSettings(name="bucket", keep_deleted=day),))
    with pytest.raises(ConfigError, match=r"buckets: bucket: keep_deleted: .* Remove the setting"):
        check_buckets(settings, server.services.objects)
