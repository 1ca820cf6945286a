"""Wire trap 44: unfinished uploads expire with their parts, and completed objects stay."""

from unittest.mock import AsyncMock

import pytest
from bleepstore._time_units import DAY
from bleepstore.metadata import MetadataDamaged, MetadataUnavailable, Reason, Refused
from bleepstore.metadata._renumbered_uploads import is_renumbered, note_renumbering
from bleepstore.metadata.commands import AbortUpload, DeleteBucket
from bleepstore.settings import Settings, UpkeepSettings
from bleepstore.upkeep import cleanup
from bleepstore.upkeep.cleanup import expire_uploads, remove_garbage

pytestmark = pytest.mark.anyio


@pytest.fixture
def services(services_of):
    return services_of(settings=Settings(upkeep=UpkeepSettings(upload_expiry_days=7)))


async def test_upload_expires_after_the_days_configured(services, store, storage, bucket):
    """Wire trap 44: the blobs of its parts become garbage and are removed, too."""
    upload = await store.begin(bucket, "key")
    await store.part(upload, 1, blob="part")
    storage.memory.blobs["part"] = b"x"

    store.now += 7 * DAY
    assert await expire_uploads(services) == 0

    store.now += 1
    assert await expire_uploads(services) == 1
    assert await store.engine.upload(bucket.name, "key", upload.id) == (bucket, None)

    assert await remove_garbage(services) == 1
    assert storage.memory.blobs == {}


async def test_upload_expires_by_its_last_part(services, store, bucket):
    """A client that sends one part a day for weeks loses nothing."""
    upload = await store.begin(bucket, "key")
    for number in range(1, 20):
        store.now += DAY
        await store.part(upload, number)
        assert await expire_uploads(services) == 0
    store.now += 8 * DAY
    assert await expire_uploads(services) == 1


async def test_upload_is_kept_while_its_rule_is_damaged_or_not_due(services, store, monkeypatch):
    rules = (
        b"all_storage_classes_128K\n"
        b"<LifecycleConfiguration><Rule><ID>long</ID><Filter><Prefix>long</Prefix></Filter>"
        b"<Status>Enabled</Status><AbortIncompleteMultipartUpload><DaysAfterInitiation>9"
        b"</DaysAfterInitiation></AbortIncompleteMultipartUpload></Rule></LifecycleConfiguration>"
    )
    bucket = await store.make_bucket(documents={"lifecycle": rules})
    upload = await store.begin(bucket, "long")
    await store.begin(bucket, "other")
    due = (upload.created // DAY + 10) * DAY

    store.now = due - 1
    with monkeypatch.context() as patch:
        patch.setattr(store.engine, "bucket_document", AsyncMock(side_effect=MetadataDamaged("rules")))
        assert await expire_uploads(services) == 0

    store.now = due - 1
    assert await expire_uploads(services) == 1
    remaining = await store.uploads(bucket)
    assert list(remaining.entries) == [upload]

    store.now = due
    assert await expire_uploads(services) == 1


async def test_ageing_of_a_bucket_aborts_only_its_own_uploads(services, store, bucket, monkeypatch):
    monkeypatch.setattr(cleanup, "BATCH", 2)
    other = await store.make_bucket("other")
    for _ in range(3):
        await store.begin(other, "key")
        await store.begin(bucket, "key")
    store.now += 8 * DAY

    actions = await cleanup.expire_uploads_now(services, bucket, 0)

    assert actions == {"abort-upload": 3}
    remaining = await store.uploads(other)
    assert len(remaining.entries) == 3


async def test_part_that_comes_before_the_abort_saves_the_upload(services, store, bucket, monkeypatch):
    """A round may abort many uploads, and clients may continue theirs at the same time."""
    upload = await store.begin(bucket, "key")
    store.now += 8 * DAY
    expired_uploads = store.engine.expired_uploads

    async def find_and_add_a_part(*arguments):
        expired = await expired_uploads(*arguments)
        await store.part(upload, 1)
        return expired

    monkeypatch.setattr(store.engine, "expired_uploads", find_and_add_a_part)

    assert await expire_uploads(services) == 1
    assert [part.number for part in await store.engine.parts(upload.segments)] == [1]
    assert (await store.upload(bucket, upload)).id == upload.id


async def test_aborted_uploads_are_in_the_log(services, store, bucket, caplog):
    """Each upload has a line if there are few. Completed uploads and those of deleted buckets have none."""
    caplog.set_level("INFO", "bleepstore.upkeep")
    completed = await store.begin(bucket, "done")
    await store.part(completed, 1)
    await store.complete(bucket, completed, (1, 1))
    upload = await store.begin(bucket, "backup.tar")
    deleted_bucket = await store.make_bucket("deleted")
    for number in range(150):
        await store.begin(deleted_bucket, str(number))
    await store.apply(DeleteBucket, bucket=deleted_bucket.id)
    store.now += 8 * DAY

    assert await expire_uploads(services) == 52
    (message,) = caplog.messages
    for fact in (upload.id, "'backup.tar'", bucket.name, "7 days", "upkeep.upload_expiry_days"):
        assert fact in message

    caplog.clear()
    for number in range(15):
        await store.begin(bucket, str(number))
    store.now += 8 * DAY
    await expire_uploads(services)
    assert len(caplog.messages) == cleanup.MAX_LOGGED + 1
    assert "5 more" in caplog.messages[-1]


async def test_recent_uploads_are_kept(services, store, bucket):
    old = await store.begin(bucket, "key")
    store.now = old.created + 5 * DAY
    young = await store.begin(bucket, "key")
    store.now = old.created + 8 * DAY

    assert await expire_uploads(services) == 1
    remaining = await store.engine.list_uploads(bucket.id, prefix="", delimiter="", after=("", ""), limit=10)
    assert [upload.id for upload in remaining.entries] == [young.id]


async def test_note_about_renumbered_parts_is_deleted_with_its_upload(services, store, bucket):
    old = await store.begin(bucket, "key")
    store.now += 8 * DAY
    young = await store.begin(bucket, "key")
    for upload in (old, young):
        await note_renumbering(store.engine, bucket.name, upload, **services.stamp())

    assert await expire_uploads(services) == 1
    assert not await is_renumbered(store.engine, old)
    assert await is_renumbered(store.engine, young)


async def test_completed_upload_is_forgotten_and_its_object_stays(services, store, storage, bucket):
    upload = await store.begin(bucket, "key")
    await store.part(upload, 1, blob="part")
    await store.complete(bucket, upload, (1, 1))
    store.now = upload.created + 8 * DAY

    assert await expire_uploads(services) == 1
    assert await store.engine.upload(bucket.name, "key", upload.id) == (bucket, None)
    assert await store.garbage() == []
    assert (await store.object(bucket, "key")).size == 10
    assert await expire_uploads(services) == 0


@pytest.mark.parametrize("reason", [Reason.NO_SUCH_UPLOAD, Reason.NO_SUCH_BUCKET])
async def test_expired_upload_that_has_just_ended_is_no_error(services, store, bucket, monkeypatch, reason):
    """A client aborts the upload, or its bucket is deleted, after the upload was found to be expired."""
    first = await store.begin(bucket, "key")
    second = await store.begin(bucket, "key")
    store.now = second.created + 8 * DAY
    apply = store.engine.apply
    aborted = []

    async def racing(command):
        aborted.append(command.upload)
        if command.upload == first.id:
            raise Refused(reason)
        return await apply(command)

    monkeypatch.setattr(store.engine, "apply", racing)
    assert await expire_uploads(services) == 2
    assert aborted == [first.id, second.id]


async def test_unexpected_failure_of_an_abort_is_raised(services, store, bucket, monkeypatch):
    upload = await store.begin(bucket, "key")
    store.now = upload.created + 8 * DAY

    async def failing(command):
        assert isinstance(command, AbortUpload)
        raise MetadataUnavailable

    monkeypatch.setattr(store.engine, "apply", failing)
    with pytest.raises(MetadataUnavailable):
        await expire_uploads(services)


async def test_uploads_expire_in_batches(services, store, bucket, monkeypatch):
    monkeypatch.setattr(cleanup, "BATCH", 2)
    for _ in range(3):
        upload = await store.begin(bucket, "key")
    store.now = upload.created + 8 * DAY

    assert await expire_uploads(services) == 2
    assert await expire_uploads(services) == 1
    assert await expire_uploads(services) == 0
