"""Damage, usage and full disks in a store with snapshots."""

import contextlib
import logging
import os
import re

import pytest
from bleepstore.app.provisioning.quota_report import report_full_quotas
from bleepstore.metadata import Refused
from bleepstore.metadata.commands import SetDialect, SetQuota
from bleepstore.upkeep.damaged_objects import resolve_replaced
from bleepstore_upkeep.scrubbing.scrub import Scrub
from bleepstore_upkeep.scrubbing.scrub_report import describe
from botocore.exceptions import ClientError

from tests.access.iam.guarded_scene import admin_call
from tests.faults.salvage.database_damage import change
from tests.faults.status.test_disk_problems import can_mount, small_disk
from tests.support.accounts import FIRST
from tests.support.commands import run
from tests.support.encryption import MIB, content, encrypting_server
from tests.support.status_client import acknowledge, call, problems, wait_for_problem, wait_until_resolved
from tests.support.stored_snapshots import LARGE, on_store
from tests.support.waiting import wait_for

OBJECTS = {"a": b"small", "b": bytes(LARGE)}
SIZE = sum(map(len, OBJECTS.values()))
HELD_COPIES = """
import asyncio, os
from bleepstore.sqlite.feature_reads.copy_reads import SqliteCopyReads
unfinished = SqliteCopyReads.unfinished
async def when_released(self):
    while os.path.exists({path!r}):
        await asyncio.sleep(0.02)
    return await unfinished(self)
SqliteCopyReads.unfinished = when_released
"""
"""A prelude: the task ``copies`` waits while a file exists."""


async def fill(store):
    await store.put("photos", OBJECTS)
    await store.copy("photos", "monday")


async def scrub(store):
    findings = []
    await Scrub(store.services, findings.append).run()
    return [*map(describe, findings)]


def test_damage_in_a_snapshot_is_a_problem_until_the_snapshot_is_removed(tmp_path):
    async def work(store):
        async def remaining():
            await resolve_replaced(store.services, store.services.problems.recorded("damaged-object"))
            return store.services.problems.recorded("damaged-object")

        await fill(store)
        next(tmp_path.glob("objects/blobs/*/*")).unlink()
        (finding,) = await scrub(store)
        assert "of photos/b, photos@monday/b: " in finding
        await store.delete("photos", "b")
        (problem,) = await remaining()
        assert await remaining() == [problem]
        assert problem.subject == "photos@monday/b"
        assert "`bleepstore snapshot remove photos monday`" in problem.remedy
        await store.drop("photos@monday", releases=False)
        assert not await remaining()

    on_store(tmp_path, work)


@pytest.mark.full
def test_failed_read_of_a_snapshot_names_the_snapshot(tmp_path):
    server = encrypting_server(tmp_path)
    try:
        on_store(server.start().data, fill, server.configure())
        server.s3.put_object(Bucket="photos", Key="b", Body=b"newer")
        next(server.data.glob("objects/blobs/*/*")).unlink()
        reader = server.client()
        header = {"X-Tigris-Snapshot-Version": "monday"}
        reader.meta.events.register("before-call.s3", lambda params, **_: params["headers"].update(header))
        with pytest.raises(ClientError, match="InternalError"):
            reader.get_object(Bucket="photos", Key="b")
        wait_for(
            lambda: [problem["id"] for problem in problems(server)] == ["damaged-object:photos@monday/b"]
        )
        call(server, "DELETE", "buckets", "photos", "snapshots", "monday")
        wait_until_resolved(server)
    finally:
        server.kill()


def test_scrub_corrects_the_counters_of_a_snapshot(tmp_path):
    on_store(tmp_path, fill)
    wrong = "SELECT owner, id, 9, 9, 0, 0, NULL, NULL FROM buckets WHERE name = 'photos@monday'"
    change(tmp_path / "metadata.db", f"INSERT OR REPLACE INTO usage {wrong}")
    (finding,) = on_store(tmp_path, scrub)
    assert finding.startswith("miscounted photos@monday: ")
    assert on_store(tmp_path, scrub) == []


def test_dialect_is_refused_for_a_key_that_only_a_snapshot_has(tmp_path):
    async def work(store):
        await fill(store)
        await store.delete("photos", "a")
        with pytest.raises(Refused, match="photos@monday has the key 'a'"):
            await store.apply(SetDialect, name="other", refused_key_prefix="a")

    on_store(tmp_path, work)


def test_line_about_exceeded_quotas_names_the_size_of_snapshots(tmp_path, caplog):
    async def work(store):
        await fill(store)
        owner = (await store.bucket("photos")).owner
        await store.apply(SetQuota, owner=owner, bucket=0, max_objects=None, max_bytes=100_000)
        with caplog.at_level(logging.WARNING, "bleepstore"):
            await report_full_quotas(store.services)

    on_store(tmp_path, work)
    assert f"of 100,000 bytes, {SIZE:,} in snapshots)" in caplog.text


def test_usage_and_quota_commands_show_the_snapshots_of_an_account(tmp_path):
    async def more(store):
        await fill(store)
        await store.copy("photos", "tuesday")
        await store.put("photos-2", {"a": b"1"})

    server = encrypting_server(tmp_path)
    try:
        on_store(server.start().data, more, server.configure())
        expected = {"snapshots": 2, "snapshot_objects": 4, "snapshot_bytes": 2 * SIZE}
        photos, other = call(server, "GET", "buckets")["buckets"]
        assert photos == call(server, "GET", "buckets", "photos")
        assert photos.items() >= {**expected, "bytes": SIZE}.items()
        assert other["snapshots"] == 0
        account = call(server, "GET", "accounts")["accounts"][0]
        assert account.items() >= {**expected, "bytes": 3 * SIZE + 1}.items()
        keys = {
            "BLEEPSTORE_AUTH_ACCESS_KEY": FIRST.access_key,
            "BLEEPSTORE_AUTH_SECRET_KEY": FIRST.secret_key,
        }
        *_, head, row, _ = run("admin", "usage", "--endpoint", server.url, environ=keys).splitlines()
        assert head.split()[0] == "SNAPSHOTS"
        assert row.split()[-4:] == ["2", "4", "137", "KiB"]
        quota = run("admin", "quota", "--account", FIRST.access_key, "--endpoint", server.url, environ=keys)
        assert re.search("includes 4 objects .*137 KiB .*2 snapshots", quota)
    finally:
        server.kill()


if can_mount():

    @pytest.mark.full
    @pytest.mark.system
    def test_full_disk_gives_up_the_copy_and_allows_deletes_and_removals(tmp_path):
        server = encrypting_server(tmp_path, upkeep={"interval": 1})
        hold = tmp_path / "hold"
        server.prelude = HELD_COPIES.format(path=str(hold))
        many = {f"{'long/' * 100}{number}": b"x" for number in range(3000)}

        async def begin(store):
            await store.put("photos", many | {"large": content(20 * MIB)})
            await store.copy("photos", "monday")
            await store.copy("photos", "running", rows=10)

        # The object, the database, its log and its reserve take about 53 MiB.
        with small_disk(tmp_path / "data", mebibytes=60):
            try:
                hold.touch()
                on_store(server.start().data, begin, server.configure())
                fill_disk(server)
                # The server is asked, because another process cannot open a store on a full disk.
                status, _ = admin_call(server, "POST", "/buckets/photos/snapshots", {"name": "refused"})
                assert status == 507
                server.s3.delete_object(Bucket="photos", Key="large")
                hold.unlink()
                assert "running of photos" in wait_for_problem(server, "copy-given-up")["text"]
                wait_for(lambda: len(server.rows("SELECT 1 FROM buckets")) == 2)
                status, _ = admin_call(server, "DELETE", "/buckets/photos/snapshots/monday")
                assert status == 200
                wait_for(lambda: server.rows("SELECT name FROM buckets") == [("photos",)])
                for table in ("blobs", "bucket_copies", "copied_keys"):
                    assert server.rows(f"SELECT * FROM {table}") == []
                acknowledge(server, "copy-given-up")
                wait_until_resolved(server)
                server.s3.put_object(Bucket="photos", Key="new", Body=content(MIB))
                server.run("scrub")
            finally:
                server.kill()


def fill_disk(server):
    """Leave no free byte, and write until the server has given up its reserve."""
    space = os.statvfs(server.data)
    with contextlib.suppress(OSError):  # a checkpoint may have taken some of the space
        (server.data / "filler").write_bytes(bytes(space.f_bavail * space.f_frsize))
    with pytest.raises(ClientError, match="InsufficientStorage"):  # noqa: PT012
        for number in range(10_000):
            server.s3.put_object(Bucket="photos", Key=f"more-{number}", Body=content(60_000))
