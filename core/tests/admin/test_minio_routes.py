"""Paths of MinIO. Probes work if no bucket is named ``minio``."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import httpx
import pytest
from bleepstore.app import create_app
from bleepstore.settings import MetadataSettings, PluginsSettings, Settings

pytestmark = pytest.mark.anyio


@asynccontextmanager
async def serving(data: Path, *buckets: str) -> AsyncIterator[httpx.AsyncClient]:
    settings = Settings(
        buckets=buckets,
        metadata=MetadataSettings(durability="relaxed"),
        plugins=PluginsSettings(disabled=("minio_compat",)),
    )
    app = create_app(settings, data=data)
    await app.start()
    try:
        async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://s3") as client:
            yield client
    finally:
        await app.stop()


async def test_minio_health_paths_work_without_a_bucket_named_minio(tmp_path):
    async with serving(tmp_path) as client:
        for name in ("live", "ready", "cluster", "cluster/read"):
            assert (await client.get(f"/minio/health/{name}")).status_code == 200
            assert (await client.head(f"/minio/health/{name}")).status_code == 200
        assert "NoSuchBucket" in (await client.get("/minio/other")).text
    async with serving(tmp_path, "minio") as client:
        assert "AccessDenied" in (await client.get("/minio/health/live")).text


async def test_minio_admin_path_refers_to_our_api(tmp_path):
    async with serving(tmp_path) as client:
        reply = await client.put("/minio/admin/v3/add-user?accessKey=a")
        assert reply.status_code == 501
        assert "aws iam" in reply.json()["Message"]
