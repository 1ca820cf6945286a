"""No file is removed because of a damaged row."""

import pytest
from bleepstore.metadata import MetadataDamaged, ObjectProperties
from bleepstore.metadata.commands import CommitObject, Content
from bleepstore.objects.local import LocalReceived
from bleepstore.problems import Problems
from bleepstore.upkeep.cleanup import AbandonedWrites

from core.tests.upkeep.test_abandoned import JournalBackend

pytestmark = [pytest.mark.anyio, pytest.mark.ci]


@pytest.mark.parametrize(
    "damage",
    ["UPDATE current SET blob = 'mbject'", "DELETE FROM current", "UPDATE segments SET blob = 'qart'"],
)
async def test_abandoned_blob_of_damaged_row_is_kept(services_of, store, bucket, change, damage, tmp_path):
    backend = JournalBackend()
    writes = AbandonedWrites()
    services = services_of(storage=backend)
    backend.leave("object", "part")
    await store.put(bucket, "key", blob="object")
    await store.part(await store.begin(bucket, "key"), 1, blob="part")
    change(damage)

    assert await writes.round(services) == 0
    assert await writes.round(services) == 0

    assert set(backend.memory.blobs) == {"object", "part"}
    assert backend.journal == ["object", "part"]
    assert Problems(tmp_path).recorded("damaged-metadata")


async def test_write_over_damaged_row_leaves_no_file(store, storage, bucket, put_blob, change):
    existing = await put_blob("key")
    change("UPDATE current SET size = 11")

    staged = await storage.stage("new")
    await staged.write(b"new")
    await staged.publish()
    content = Content(size=3, blob="new")
    received = LocalReceived(
        content=content, md5="", checksum=None, default=None, metadata=store.engine, staged=staged
    )
    properties = ObjectProperties(owner=bucket.owner)
    command = CommitObject(
        **store.stamp(), bucket=bucket.id, key="key", content=content, etag="", properties=properties
    )

    with pytest.raises(MetadataDamaged):
        await received.commit(command)

    assert set(storage.memory.blobs) == {existing}
