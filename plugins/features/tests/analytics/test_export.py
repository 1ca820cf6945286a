"""Storage class analyses, with a clock that the tests control."""

import asyncio
import csv
from dataclasses import replace
from typing import Any

import pytest
from bleepstore.metadata import ObjectProperties
from bleepstore.metadata.commands import PutBucketDocument
from bleepstore.metadata.lifecycle_rules import DAY
from bleepstore.monitoring.failing_work import FailingWork
from bleepstore.upkeep import used_documents
from bleepstore.xml.configuration_set import dump
from bleepstore_features.analytics import ANALYTICS
from bleepstore_features.analytics import plugin as analytics_plugin
from bleepstore_features.analytics.export import (
    COLUMNS,
    GROUPS,
    MB,
    merge,
    read_analyses,
    write_exports,
)
from bleepstore_features.analytics.task import AnalyticsSchedule
from bleepstore_features.shared import daily_schedule

from tests.support.waiting import PATIENCE, async_wait_for

pytestmark = pytest.mark.anyio
KEY = "daily/bucket/{}/storage-class-analysis.csv"
PHOTOS = "<Filter><And><Prefix>photos/</Prefix><Tag><Key>team</Key><Value>a</Value></Tag></And></Filter>"


def element(id: str, filter: str = "", destination: str = "reports") -> str:
    return (
        f"<AnalyticsConfiguration><Id>{id}</Id>{filter}<StorageClassAnalysis><DataExport><OutputSchemaVersion>"
        "V_1</OutputSchemaVersion><Destination><S3BucketDestination><Format>CSV</Format>"
        f"<Bucket>arn:aws:s3:::{destination}</Bucket><Prefix>daily</Prefix></S3BucketDestination></Destination>"
        "</DataExport></StorageClassAnalysis></AnalyticsConfiguration>"
    )


@pytest.fixture
async def reports(store: Any) -> Any:
    return await store.make_bucket("reports")


@pytest.fixture
def configure(services: Any, store: Any, bucket: Any, reports: Any) -> Any:
    async def configure(**elements: str) -> Any:
        body = dump(elements)
        await store.apply(PutBucketDocument, bucket=bucket.id, name=ANALYTICS, body=body)
        return await read_analyses(services, bucket)

    return configure


@pytest.fixture
def read(services: Any, reports: Any) -> Any:
    async def read(id: str) -> list[dict[str, str]]:
        stored = (await services.metadata.object(reports.name, KEY.format(id)))[1]
        assert stored is not None
        text = b"".join([piece async for piece in services.objects.read(stored)]).decode()
        return [*csv.DictReader(text.splitlines())]

    return read


async def test_export_has_objects_by_age_and_filter(services, store, bucket, configure, read) -> None:
    """Wire trap 141"""
    start = store.now
    tagged = ObjectProperties(owner=bucket.owner, tags=b"team=a&x=y")
    await store.put(bucket, "photos/old", blob=store.new_blob(), size=3 * MB, properties=tagged)
    store.now = start + 100 * DAY
    await store.put(bucket, "photos/new", blob=store.new_blob(), size=MB // 2)
    await store.put(bucket, "small", blob=store.new_blob(), size=1024)
    analyses = await configure(all=element("all"), photos=element("photos", PHOTOS))
    exports = await write_exports(services, bucket, analyses)
    assert [(one.id, one.objects, one.bytes, one.problem) for one in exports] == [
        ("all", 3, 3 * MB + MB // 2 + 1024, ""),
        ("photos", 1, 3 * MB, ""),
    ]
    rows = await read("all")
    assert [row["ObjectAge"] for row in rows] == [*GROUPS]
    counted = {row["ObjectAge"]: (row["ObjectCount"], row["Storage_MB"]) for row in rows}
    assert counted["000-014"] == ("1", "0.5")
    assert counted["090-119"] == ("1", "3")
    assert counted["730+"] == ("0", "0")
    assert counted["ALL"] == ("3", "3.500977")
    (row,) = (row for row in await read("photos") if row["ObjectAge"] == "ALL")
    assert row["Filter"] == "prefix=photos/&tag=team:a"
    assert {name for name, value in row.items() if not value} == {
        *("DataUploaded_MB", "DataRetrieved_MB", "GetRequestCount", "CumulativeAccessRatio"),
        *("ObjectAgeForSIATransition", "RecommendedObjectAgeForSIATransition"),
    }


async def test_id_and_filter_are_no_formulas_in_a_spreadsheet(services, bucket, configure, read) -> None:
    analyses = await configure(**{"-A1": element("-A1", "<Filter><Prefix>a;=A1\t@b</Prefix></Filter>")})
    await write_exports(services, bucket, analyses)
    assert {(row["ConfigId"], row["Filter"]) for row in await read("-A1")} == {
        ("%2DA1", "prefix=a%3B%3DA1%09%40b")
    }


async def test_each_day_adds_rows_once(services, store, configure, read) -> None:
    await configure(all=element("all"))
    schedule = AnalyticsSchedule(services)
    assert [await schedule.round() for _ in range(2)] == [1, 0]
    assert await AnalyticsSchedule(services).round() == 0  # after a restart
    store.now += DAY
    assert await schedule.round() == 1
    rows = await read("all")
    assert len({row["Date"] for row in rows}) == 2
    assert len(rows) == 2 * len(GROUPS)
    assert [row["ObjectAge"] for row in rows[:3]] == ["000-014", "000-014", "015-029"]


async def test_failed_destination_affects_no_other(services, store, bucket, configure, read, caplog) -> None:
    await store.make_bucket("foreign", owner="another")
    await configure(
        all=element("all"), lost=element("lost", "", "missing"), other=element("other", "", "foreign")
    )
    schedule = AnalyticsSchedule(services)
    assert [await schedule.round() for _ in range(2)] == [1, 0]
    assert await read("all")
    assert "bucket missing does not exist" in caplog.text
    (refusal,) = [message for message in caplog.messages if "bucket foreign refuses" in message]
    assert "another account" in refusal


async def test_refused_exports_are_one_problem_until_corrected(
    services, store, configure, monkeypatch
) -> None:
    monkeypatch.setattr(daily_schedule, "FAILING_POLL_INTERVAL", 0.01)
    await configure(**{f"id-{n}": element(f"id-{n}", "", "missing") for n in range(5)})
    failing = FailingWork.of(services)
    task = asyncio.create_task(AnalyticsSchedule(services).run())
    try:
        async with asyncio.timeout(PATIENCE):
            problems = await async_wait_for(failing.problems)
            assert [problem.kind for problem in problems] == ["analytics-failing"]
            assert "id-2 of bucket: " in problems[0].text
            assert "missing does not exist" in problems[0].text
            assert "2 more" in problems[0].text
            await store.make_bucket("missing")

            async def has_no_problem() -> bool:
                return not await failing.problems()

            await async_wait_for(has_no_problem)
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)
    assert (await services.metadata.object("missing", KEY.format("id-4")))[1] is not None


def row(date: str, group: str = "ALL") -> list[str]:
    return [date, "id", "", "STANDARD", group, *[""] * 8]


def test_merged_file_is_sorted_by_date_and_keeps_the_last_days(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("bleepstore_features.analytics.export.MAX_DAYS", 2)
    content = b""
    for date in ("12-30-2025", "12-31-2025", "01-01-2026", "01-01-2026"):
        content = merge(content, [row(date)])
    lines = content.decode().splitlines()
    assert lines[0] == ",".join(COLUMNS)
    assert [line[:10] for line in lines[1:]] == ["12-31-2025", "01-01-2026"]


@pytest.mark.parametrize(
    "other",
    [
        b"a,b\n1,2\n",
        b"\xff\xfe\x00",
        b"\n",
        b"a\rb\n",
        b"long" * 50_000,
        ",".join(COLUMNS).encode() + b"\n1,2",
    ],
)
def test_file_of_another_program_is_replaced(other: bytes) -> None:
    assert merge(other, [row("01-01-2026")]) == merge(b"", [row("01-01-2026")])


async def test_first_configuration_of_a_store_is_exported_at_midnight(
    services, store, configure, monkeypatch
) -> None:
    monkeypatch.setattr(used_documents, "POLL_INTERVAL", 0.001)
    monkeypatch.setattr(analytics_plugin, "POLL_INTERVAL", 0.001)
    readings = asyncio.Queue[int]()
    watched = replace(services, clock=lambda: readings.put_nowait(store.now) or store.now)
    waiting = asyncio.create_task(analytics_plugin.plugin.wait_for_work(watched))
    await configure(all=element("all"))
    async with asyncio.timeout(PATIENCE):
        for _ in range(3):
            await readings.get()
        assert not waiting.done()
        store.now += DAY
        await waiting
