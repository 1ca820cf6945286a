"""When inventory reports are written, with a clock that the tests control."""

import asyncio

import pytest
from bleepstore._time_units import DAY
from bleepstore.metadata.commands import DeleteBucket, PutBucketDocument
from bleepstore.monitoring.failing_work import FailingWork
from bleepstore.xml.configuration_set import dump, element
from bleepstore.xml.shapes import (
    InventoryConfiguration,
    InventoryDestination,
    InventoryFilter,
    InventoryS3BucketDestination,
)
from bleepstore.xml.shapes import (
    InventorySchedule as Frequency,
)
from bleepstore_features.inventory import INVENTORY
from bleepstore_features.inventory import configuration as inventory_configuration
from bleepstore_features.inventory import report as reports_module
from bleepstore_features.inventory.configuration import read_inventories
from bleepstore_features.inventory.task import InventorySchedule, period_start
from bleepstore_testing.kits.metadata.kit_store import START

pytestmark = pytest.mark.anyio
MIDNIGHT = START // DAY * DAY + DAY
"""The first one after the tests begin. It belongs to a Saturday."""


def configuration(id: str = "daily", frequency: str = "Daily", *, enabled: bool = True, **more):
    to = InventoryS3BucketDestination(bucket="arn:aws:s3:::reports", format=more.pop("format", "CSV"))
    return InventoryConfiguration(
        id=id,
        is_enabled=enabled,
        destination=InventoryDestination(s3bucket_destination=to),
        included_object_versions="Current",
        schedule=Frequency(frequency=frequency),
        **more,
    )


@pytest.fixture
async def reports(store):
    return await store.make_bucket("reports")


@pytest.fixture
def configure(store, bucket, reports):
    async def configure(*configurations) -> None:
        body = dump({one.id: element(one) for one in configurations})
        await store.apply(PutBucketDocument, bucket=bucket.id, name=INVENTORY, body=body)

    return configure


@pytest.fixture
def manifests(services, reports):
    """The folders of all complete reports."""

    async def manifests() -> list[str]:
        page = await services.metadata.list_objects(reports.id, prefix="", delimiter="", after="", limit=1000)
        keys = [entry.key for entry in page.entries]
        return [key.split("/", 1)[1].rpartition("/")[0] for key in keys if key.endswith("manifest.checksum")]

    return manifests


async def test_daily_report_is_written_once_after_each_midnight(services, store, configure, manifests):
    """Wire trap 148"""
    await configure(configuration())
    schedule = InventorySchedule(services)
    assert await schedule.round() == 0  # the first one is due at midnight
    store.now = MIDNIGHT
    assert [await schedule.round() for _ in range(2)] == [1, 0]
    assert await InventorySchedule(services).round() == 0  # after a restart, or on another node
    store.now = MIDNIGHT + 3 * DAY
    assert [await InventorySchedule(services).round() for _ in range(2)] == [1, 0]
    assert await manifests() == ["daily/2026-01-03T00-00Z", "daily/2026-01-06T00-00Z"]


async def test_late_report_is_named_by_a_whole_hour(services, store, reports, configure, manifests):
    await configure(configuration())
    await InventorySchedule(services).round()
    store.now = MIDNIGHT + (3 * 60 + 41) * 60_000
    await InventorySchedule(services).round()
    assert await manifests() == ["daily/2026-01-03T03-00Z"]
    _, symlink = await services.metadata.object(
        reports.name, "bucket/daily/hive/dt=2026-01-03-03-00/symlink.txt"
    )
    assert symlink is not None


@pytest.mark.full
async def test_weekly_report_is_written_on_sundays(services, store, configure, manifests):
    await configure(configuration("weekly", "Weekly"))
    schedule = InventorySchedule(services)
    for day in range(-1, 15):
        store.now = MIDNIGHT + day * DAY + 1000
        await schedule.round()
    assert await manifests() == ["weekly/2026-01-04T00-00Z", "weekly/2026-01-11T00-00Z"]


def test_weeks_begin_on_sunday():
    sunday = MIDNIGHT + DAY
    assert period_start(sunday, weekly=True) == sunday
    assert period_start(sunday - 1, weekly=True) == sunday - 7 * DAY
    assert period_start(sunday + 5, weekly=False) == sunday


async def test_disabled_configuration_has_no_reports(services, store, configure, manifests):
    await configure(configuration(enabled=False))
    schedule = InventorySchedule(services)
    for day in range(3):
        store.now = MIDNIGHT + day * DAY
        assert await schedule.round() == 0
    await configure(configuration())
    assert await schedule.round() == 0  # nothing was missed while it was disabled
    assert await manifests() == []


@pytest.mark.full
async def test_failed_report_is_tried_again_and_logged_once(
    services, store, configure, reports, manifests, monkeypatch, caplog
):
    await configure(configuration(format="Parquet"), configuration("other"))
    schedule = InventorySchedule(services)
    await schedule.round()
    monkeypatch.setattr(inventory_configuration, "find_spec", lambda name: None)
    store.now = MIDNIGHT
    for _ in range(3):
        await schedule.round()
        store.now += schedule.retry_interval + 1
    warnings = [record.getMessage() for record in caplog.records if record.levelname == "WARNING"]
    assert len(warnings) == 1
    assert "pip install pyarrow" in warnings[0]
    assert await manifests() == ["other/2026-01-03T00-00Z"]  # the others do not wait
    monkeypatch.undo()
    assert await schedule.round() == 1
    assert len(await manifests()) == 2


async def test_refused_report_is_a_problem_until_its_destination_exists(services, store, configure, reports):
    await configure(configuration())
    schedule = InventorySchedule(services)
    failing = FailingWork.of(services)
    await schedule.round()
    await store.apply(DeleteBucket, bucket=reports.id)
    store.now = MIDNIGHT
    await schedule.round()
    (problem,) = await failing.problems()
    assert problem.kind == "inventory-failing"
    assert "daily of bucket: the destination bucket reports does not exist" in problem.text
    await store.make_bucket("reports")
    assert await schedule.round() == 1  # without the retry interval
    assert await failing.problems() == []


async def test_deleted_configuration_is_not_tried_again(services, store, configure, reports):
    await configure(configuration())
    schedule = InventorySchedule(services)
    await schedule.round()
    await store.apply(DeleteBucket, bucket=reports.id)
    store.now = MIDNIGHT
    await schedule.round()
    assert schedule._retries
    await configure(configuration("other"))
    await schedule.round()
    assert not schedule._retries


@pytest.mark.full
async def test_accounts_take_turns(services, store, configure, caplog):
    await configure(*(configuration(f"daily-{number}") for number in range(3)))
    other = await store.make_bucket("other", owner="another")
    own = element(configuration()).replace(":::reports", ":::other")
    await store.apply(PutBucketDocument, bucket=other.id, name=INVENTORY, body=dump({"daily": own}))
    await InventorySchedule(services).round()
    store.now = MIDNIGHT
    with caplog.at_level("INFO", "bleepstore.upkeep"):
        assert await InventorySchedule(services).round() == 4
    assert any("daily of other" in message for message in caplog.messages[:2])


async def test_interrupted_report_is_written_again(services, store, configure, manifests, monkeypatch):
    await configure(configuration())
    await InventorySchedule(services).round()
    store.now = MIDNIGHT

    async def killed(*arguments):
        raise asyncio.CancelledError

    monkeypatch.setattr(reports_module, "_run", killed)
    with pytest.raises(asyncio.CancelledError):
        await InventorySchedule(services).round()
    assert await manifests() == []
    monkeypatch.undo()
    assert await InventorySchedule(services).round() == 1


async def test_configuration_is_read_as_it_was_stored(services, configure, bucket):
    stored = configuration(filter=InventoryFilter(prefix="a b"), optional_fields=("Size", "ETag"))
    await configure(stored)
    (found,) = await read_inventories(services, bucket)
    assert found.id == "daily"
    assert found.destination == "reports"
    assert found.prefix == "a b"
    assert found.fields == ("Size", "ETag")
    assert not found.weekly
    assert found.folder("bucket") == "bucket/daily/"
