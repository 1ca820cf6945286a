"""A start reports exceeded quotas, also in a store whose quotas count only the sizes of objects."""

import sqlite3
from pathlib import Path
from typing import Any

import pytest
from bleepstore.app import create_app
from bleepstore.app.provisioning.quota_report import report_full_quotas
from bleepstore.metadata import ObjectProperties
from bleepstore.metadata.commands import CommitObject, Content, SetQuota
from bleepstore.settings import MetadataSettings, Settings

pytestmark = pytest.mark.anyio


async def test_start_reports_exceeded_quotas(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    settings = Settings(metadata=MetadataSettings(durability="relaxed"), buckets=("full", "roomy"))

    async def start() -> Any:
        app = create_app(settings, data=tmp_path)
        await app.start()
        return app

    async def line() -> str:
        caplog.clear()
        app = await start()
        await report_full_quotas(app.services)
        level = {one.name: one.value for one in await app.services.metadata.measures()}["feature_level"]
        await app.stop()
        found = {record.message for record in caplog.records if "over their quotas" in record.message}
        assert len(found) <= 1
        return f"{level}: {'; '.join(found)}"

    app = await start()
    metadata = app.services.metadata
    stamp = {"id": "1", "at": 1}
    full = await metadata.bucket("full")
    roomy = await metadata.bucket("roomy")
    for number in range(10):
        put = {"bucket": full.id, "key": str(number), "properties": ObjectProperties(owner=full.owner)}
        await metadata.apply(CommitObject(**stamp, **put, content=Content(size=0), etag="e"))
    for bucket in (full, roomy):
        await metadata.apply(SetQuota(**stamp, bucket=bucket.id, max_bytes=5000))
    await app.stop()
    found = await line()
    assert found.startswith("5: ")
    assert "are over" in found
    assert ": bucket full (10," in found
    assert "roomy" not in found
    connection = sqlite3.connect(tmp_path / "metadata.db", isolation_level=None)
    connection.execute("UPDATE state SET feature_level = 4")
    connection.execute("DELETE FROM overhead")
    connection.close()
    found = await line()
    assert found.startswith("4: ")
    assert "will be over" in found
    assert "bucket full (10," in found
