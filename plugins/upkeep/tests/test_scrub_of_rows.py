"""A scrub names each damaged row of the metadata."""

import re

import pytest
from bleepstore.metadata.commands import SetQuota
from bleepstore.problems import Problems
from bleepstore.sqlite.maintenance import backfill_task
from bleepstore_testing.kits.metadata.version_tests import set_versioning
from bleepstore_upkeep.scrubbing.scrub import Scrub

from tests.support.waiting import async_wait_for

pytestmark = [pytest.mark.anyio, pytest.mark.ci]


@pytest.fixture
async def findings(services, store, bucket):
    """The store has versions, a copy, parts and an upload. The function returns the details of a scrub."""
    await set_versioning(store, bucket)
    await store.put(bucket, "old")
    await store.copy(bucket, "copy", await store.new_object(bucket, "old", blob="shared"))
    await store.part(await store.begin(bucket, "open"), 1)

    async def findings():
        reported = []
        is_intact = await Scrub(services, reported.append).check_metadata()
        assert is_intact == (not reported)
        assert bool(services.problems.recorded("damaged-metadata")) == bool(reported)
        return "; ".join(finding.detail for finding in reported).partition(". The objects")[0]

    assert not await findings()
    return findings


@pytest.mark.parametrize(
    ("damage", "subject"),
    [
        ("UPDATE current SET key = x'ff' WHERE key = CAST('copy' AS BLOB)", "bucket/copy"),
        ("UPDATE current_seals SET key = x'ff' WHERE key = CAST('copy' AS BLOB)", "bucket/copy (version "),
        ("UPDATE history SET size = 11", "bucket/old (version "),
        ("DELETE FROM history", "bucket/old"),
        ("UPDATE segments SET offset = 1", "part 1 of bucket/open (upload "),
        ("UPDATE parts SET etag = CAST(x'ff' AS TEXT)", "part 1 of bucket/open (upload "),
        ("UPDATE uploads SET created = 1", "bucket/open (upload "),
        ("UPDATE blobs SET refs = 3", "blob shared of bucket/"),
        ("UPDATE buckets SET name = 'cucket'", "bucket bucket: "),
        ("UPDATE bucket_documents SET body = x'00'", "document versioning of bucket bucket: "),
    ],
)
async def test_scrub_names_damaged_row_once(findings, change, damage, subject):
    change(damage)
    (line,) = (await findings()).split("; ")
    assert line.startswith(subject)


async def test_scrub_names_many_damaged_rows(findings, store, bucket, change):
    for number in range(25):
        await store.put(bucket, f"many-{number}", size=77)
    change("UPDATE current SET size = 76 WHERE size = 77")
    details = await findings()
    assert details.count("bucket/many-") == 25


@pytest.mark.parametrize(("damage", "refs"), [("UPDATE blobs SET refs = 3", 3), ("DELETE FROM blobs", 1)])
async def test_scrub_finds_wrong_count_of_references(findings, change, damage, refs, monkeypatch):
    monkeypatch.setattr("bleepstore.sqlite.row_checks.SLICE", 2)
    change(damage, is_old=True)

    details = await findings()

    _, _, counts = details.rpartition("reference count")
    assert re.findall(r"\d+", counts) == [str(refs), "2"]  # the recorded count, and the correct one


@pytest.mark.parametrize("damage", ["counted = counted - 1", "seq = seq - 2", "gains = rtrim(gains) || '!'"])
async def test_damaged_state_is_reported_and_keeps_quotas(findings, store, bucket, change, damage, caplog):
    await store.apply(SetQuota, bucket=bucket.id, max_objects=9, max_bytes=10**6)
    newest = await store.new_object(bucket, "newest")
    usage = await store.engine.usage(bucket.owner, bucket.id)
    change(f"UPDATE state SET {damage}")

    (detail,) = (await findings()).split("; ")
    assert re.search("counters.*table state", detail)

    await store.reopen()
    assert re.search("counters.*table state", caplog.text)
    assert await store.engine.usage(bucket.owner, bucket.id) == usage
    later = await store.new_object(bucket, "next")
    assert later.seq > newest.seq
    assert not await store.engine.find_damage()


@pytest.mark.parametrize(
    ("cause", "restarts"),
    [
        ("UPDATE state SET gains = rtrim(gains)", True),
        ("UPDATE seal_progress SET form = form + 1", True),
        ("UPDATE seal_progress SET tables = 0", True),
        ("UPDATE seal_progress SET tables = 0", False),
    ],
)
async def test_damage_stays_reported_after_new_checksums(
    services_of, store, bucket, change, cause, restarts, tmp_path, monkeypatch
):
    async def scrub():
        await Scrub(services_of(metadata=store.engine, problems=problems), [].append).check_metadata()
        return [problem.kind for problem in problems.recorded()]

    async def is_ended():
        return await scrub() == ["hidden-damage"]

    monkeypatch.setattr(backfill_task, "INTERVAL", 0.01)
    problems = Problems(tmp_path)
    await store.reopen()
    await store.put(bucket, "key")
    change("UPDATE current SET modified = 1")
    assert await scrub() == ["damaged-metadata"]

    change(cause)
    assert await scrub() != []
    if restarts:
        await store.reopen()
    await async_wait_for(is_ended)
    assert "bucket/key" in problems.recorded()[0].text

    acknowledged = problems.acknowledge("all")
    assert acknowledged == ["hidden-damage"]
