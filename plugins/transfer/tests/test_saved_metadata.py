"""A backup of the database of a gateway is restored as described in ``docs/operate/backup.md``."""

import contextlib
import re
import sqlite3
from pathlib import Path

import pytest
from bleepstore.exchange import Services
from bleepstore.metadata.commands import PutBucketDocument
from bleepstore_testing.memory_backends.memory_upstream import Upstream

PAGE = Path(__file__).parents[3] / "docs/operate/backup.md"
DATABASE = "/srv/gateway/metadata.db"
COPY = "/mnt/backup/metadata.db"


@pytest.fixture(params=[False, True], ids=["generations", "ETags"])
def upstream(request: pytest.FixtureRequest) -> Upstream:
    return Upstream(content_tokens=request.param)


def test_restored_metadata_has_what_upstream_does_not_have(cloud, upstream, tmp_path):
    (statement,) = re.findall(rf'^sqlite3 {DATABASE} "(.*{COPY}.*)"$', PAGE.read_text(), re.MULTILINE)
    database = cloud.folder / "metadata.db"
    copy = tmp_path / "saved.db"
    for key in ("kept", "changed", "removed"):
        upstream.put("photos", key, b"old")
    assert cloud.run("import").code == 0

    async def set_rules_and_save(services: Services) -> None:
        bucket = await services.metadata.bucket("photos")
        assert bucket is not None
        stamp = {"id": services.new_id(), "at": services.clock()}
        await services.metadata.apply(
            PutBucketDocument(**stamp, bucket=bucket.id, name="tagging", body=b"rules")
        )
        with contextlib.closing(sqlite3.connect(database)) as connection:
            connection.execute(statement.replace(COPY, str(copy)))

    cloud.do(set_rules_and_save)
    upstream.put("photos", "changed", b"new")
    upstream.remove("photos", "removed")
    upstream.put("photos", "added", b"new")
    for path in cloud.folder.glob("metadata.db*"):
        path.rename(tmp_path / path.name)
    copy.replace(database)
    assert cloud.run("rescan", "--fix").code == 1
    assert cloud.run("rescan").code == 0
    assert cloud.keys("photos") == ["added", "changed", "kept"]

    async def rules(services: Services) -> bytes | None:
        bucket = await services.metadata.bucket("photos")
        assert bucket is not None
        return await services.metadata.bucket_document(bucket.id, "tagging")

    assert cloud.do(rules) == b"rules"
