"""Buckets of the configuration. A start applies changed settings, and changes with the API stay."""

import sqlite3
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from pathlib import Path
from typing import Any

import httpx
import pytest
from bleepstore.app import create_app
from bleepstore.auth.signatures.presign import presign
from bleepstore.metadata import MetadataFull
from bleepstore.metadata.commands import CreateBucket, DeleteBucket, PutBucketDocument, SetQuota
from bleepstore.secret import Secret
from bleepstore.settings import (
    AuthSettings,
    BucketSettings,
    Duration,
    MetadataSettings,
    Settings,
    UserSettings,
)
from bleepstore.sqlite.checksums.row_checksums import maintain_checksums
from bleepstore.sqlite.engine import SqliteEngine

pytestmark = pytest.mark.anyio

ORIGIN = {"origin": "https://shop.example", "access-control-request-method": "PUT"}

RELAXED = MetadataSettings(durability="relaxed")


class Client(httpx.AsyncClient):
    """Clients without a signature and for the first account."""

    services: Any

    async def signed(self, method: str, path: str, **more: Any) -> httpx.Response:
        bucket, _, key = path.strip("/").partition("/")
        auth = AuthSettings()
        keys = {"access_key": auth.access_key, "secret_key": auth.secret_key, "region": "us-east-1"}
        return await self.request(method, presign(method, bucket, key, **keys, endpoint="http://s3"), **more)

    async def apply(self, kind: Any, **values: Any) -> None:
        stamp = {"id": self.services.new_id(), "at": self.services.clock()}
        bucket = await self.services.metadata.bucket("images")
        await self.services.metadata.apply(kind(**stamp, bucket=bucket.id, **values))


@pytest.fixture
def start(tmp_path: Path) -> Callable[..., AbstractAsyncContextManager[Client]]:
    """``start(public="read", ...)``: starts a server with these settings for the bucket ``images``."""

    @asynccontextmanager
    async def start(*names: str, **options: Any) -> AsyncIterator[Client]:
        buckets = names or (BucketSettings(name="images", **options),)
        app = create_app(Settings(metadata=RELAXED, buckets=buckets), data=tmp_path)
        await app.start()
        try:
            async with Client(transport=httpx.ASGITransport(app=app), base_url="http://s3") as client:
                client.services = app.services
                yield client
        finally:
            await app.stop()

    return start


async def test_public_bucket_is_read_without_a_signature_and_not_written_or_listed(start: Any) -> None:
    async with start(public="read") as client:
        assert (await client.signed("PUT", "/images/cat", content=b"meow")).status_code == 200
        assert (await client.get("/images/cat")).content == b"meow"
        for method, path in (("PUT", "/images/dog"), ("DELETE", "/images/cat"), ("GET", "/images")):
            assert (await client.request(method, path)).status_code == 403
    async with start() as client:
        assert (await client.get("/images/cat")).status_code == 403


async def test_pages_of_the_configured_origins_may_use_a_bucket(start: Any) -> None:
    async with start(cors=("https://shop.example",)) as client:
        reply = await client.options("/images/cat", headers=ORIGIN)
        assert reply.headers["access-control-allow-origin"] == "https://shop.example"
        other = {**ORIGIN, "origin": "https://other.example"}
        assert (await client.options("/images/cat", headers=other)).status_code == 403
    async with start(cors=("*",)) as client:
        assert (await client.options("/images/cat", headers=ORIGIN)).status_code == 200


async def test_configured_quota_refuses_writes(start: Any) -> None:
    async with start(quota=10_000, max_objects=1) as client:
        assert (await client.signed("PUT", "/images/cat", content=bytes(9000))).status_code == 403
        assert (await client.signed("PUT", "/images/cat", content=bytes(8000))).status_code == 200
        assert (await client.signed("PUT", "/images/dog")).status_code == 403


async def test_deleted_object_is_kept_as_configured(start: Any) -> None:
    async with start(keep_deleted=Duration(30 * Duration.UNITS["d"])) as client:
        await client.signed("PUT", "/images/cat", content=b"meow")
        assert (await client.signed("DELETE", "/images/cat")).headers["x-amz-version-id"] != "null"
    async with start() as client:  # versioning is suspended
        assert (await client.signed("DELETE", "/images/dog")).headers["x-amz-version-id"] == "null"


async def test_configured_quota_of_user_applies_to_all_its_buckets_together(tmp_path: Path) -> None:
    for quota in (10, None):
        user = UserSettings(access_key="u", secret_key=Secret("s"), user_id="user", quota=quota)
        app = create_app(Settings(metadata=RELAXED, auth=AuthSettings(users=(user,))), data=tmp_path)
        await app.start()
        used = await app.services.metadata.usage("user")
        await app.stop()
        assert used.max_bytes == quota
        assert used.max_objects is None


@pytest.mark.full
async def test_start_leaves_the_feature_level_until_a_quota_is_configured(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    """The release that created the store can still open it."""

    async def level_after_start(**quota: int) -> int:
        users = (
            UserSettings(access_key="u", secret_key=Secret("s"), user_id="user", **quota),
            UserSettings(access_key="v", secret_key=Secret("s")),
        )
        buckets = ("plain", BucketSettings(name="images", public="read", cors=("*",)))
        settings = Settings(metadata=RELAXED, auth=AuthSettings(users=users), buckets=buckets)
        app = create_app(settings, data=tmp_path)
        await app.start()
        measures = {measure.name: measure.value for measure in await app.services.metadata.measures()}
        await app.stop()
        return int(measures["feature_level"])

    await level_after_start()
    connection = sqlite3.connect(tmp_path / "metadata.db", isolation_level=None)
    maintain_checksums(connection)
    connection.execute("UPDATE state SET feature_level = 1")
    connection.execute("DELETE FROM buckets")
    connection.close()
    assert await level_after_start() == await level_after_start() == 1
    assert "feature level" not in caplog.text
    assert await level_after_start(quota=10) > 1
    (line,) = [record.message for record in caplog.records if "feature level" in record.message]
    assert "oldest BleepStore" in line
    assert await level_after_start(quota=10) > 1
    assert caplog.text.count("feature level") == 1


@pytest.mark.full
async def test_quota_of_a_user_that_was_set_by_the_api_stays_until_the_configuration_has_another(
    tmp_path: Path,
) -> None:
    for configured, found in ((10, 10), (10, 99), (20, 20)):
        user = UserSettings(access_key="u", secret_key=Secret("s"), user_id="user", quota=configured)
        app = create_app(Settings(metadata=RELAXED, auth=AuthSettings(users=(user,))), data=tmp_path)
        await app.start()
        assert (await app.services.metadata.usage("user")).max_bytes == found
        await app.services.metadata.apply(
            SetQuota(id=app.services.new_id(), at=1, owner="user", max_bytes=99)
        )
        await app.stop()


async def test_start_keeps_changes_made_with_the_api(start: Any) -> None:
    configured = {"public": "read", "cors": ("*",), "quota": 10}
    async with start(**configured) as client:
        await client.apply(PutBucketDocument, name="policy", body=None)
        await client.apply(PutBucketDocument, name="cors", body=None)
        await client.apply(SetQuota, max_bytes=99, max_objects=7)
    async with start(**configured) as client:
        bucket = await client.services.metadata.bucket("images")
        assert not bucket.documents & {"policy", "cors"}
    async with start(**{**configured, "quota": 20}) as client:  # only the quota has changed
        bucket = await client.services.metadata.bucket("images")
        assert not bucket.documents & {"policy", "cors"}
        used = await client.services.metadata.usage(bucket.owner, bucket.id)
        assert used.max_bytes == 20
        assert used.max_objects == 7


async def test_bucket_that_a_program_removes_becomes_private(start: Any) -> None:
    async with start(public="read") as client:
        await client.signed("PUT", "/images/cat", content=b"meow")
    async with start("other") as client:
        assert (await client.get("/images/cat")).status_code == 403
        assert (await client.signed("GET", "/images/cat")).content == b"meow"


async def test_recreated_bucket_is_configured_again(start: Any) -> None:
    async with start(cors=("*",)) as client:
        await client.apply(DeleteBucket)
    async with start(cors=("*",)) as client:
        assert (await client.options("/images/cat", headers=ORIGIN)).status_code == 200


async def test_configured_bucket_of_another_account_is_reported(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    auth = AuthSettings(users=(UserSettings(access_key="tenant", secret_key=Secret("tenant-secret")),))
    app = create_app(Settings(metadata=RELAXED, auth=auth), data=tmp_path)
    await app.start()
    tenant, _ = app.services.accounts.credentials("tenant")
    stamp = {"id": app.services.new_id(), "at": app.services.clock()}
    await app.services.metadata.apply(CreateBucket(**stamp, name="theirs", owner=tenant.id, region=""))
    await app.stop()
    app = create_app(Settings(metadata=RELAXED, auth=auth, buckets=("ours", "theirs")), data=tmp_path)
    await app.start()
    await app.stop()
    (line,) = [record.message for record in caplog.records if "belongs to account" in record.message]
    assert line.startswith("buckets: bucket theirs ")
    assert "account tenant" in line


async def test_server_starts_on_a_full_disk(start: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """Clients need the server to delete objects."""

    async def apply(engine: Any, command: Any) -> None:
        raise MetadataFull

    async with start(public="read"):
        pass
    monkeypatch.setattr(SqliteEngine, "apply", apply)
    async with start(public="off") as client:
        assert (await client.get("/images/cat")).status_code == 403
