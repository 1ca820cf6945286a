"""Copies that outlast their request, and servers that cannot have snapshots."""

import json
import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

from tests.access.iam.guarded_scene import admin_call
from tests.features.snapshots.snapshot_scene import (
    command,
    error_of,
    in_snapshot,
    ready,
    snapshot_names,
    snapshot_server,
    try_fork,
)
from tests.support.emulators import aws
from tests.support.partial_installation import KERNEL, install_only
from tests.support.server import ServerProcess
from tests.support.status_client import problems
from tests.support.waiting import wait_for
from tests.support.wire.signed_wire import Wire

OBJECTS = list("abcde")
HELD = """
import asyncio, os
from bleepstore.upkeep import bucket_copying, plugin
from bleepstore_features.snapshots import admin_calls, tigris_requests

admin_calls.SECONDS = tigris_requests.SECONDS = 0
bucket_copying.COPIED_ROWS = bucket_copying.MIN_ROWS = 2
plugin.COPY_POLL_INTERVAL = 0.02

async def finish_later(*arguments, finish=bucket_copying.finish_all):
    while not os.path.exists({signal!r}):
        await asyncio.sleep(0.02)
    await finish(*arguments)

bucket_copying.finish_all = finish_later
"""
"""A request copies two rows. The task of the kernel waits until a file exists."""


@pytest.fixture
def held(tmp_path):
    server = snapshot_server(tmp_path)
    server.prelude = HELD.format(signal=str(tmp_path / "continue"))
    try:
        yield server.start()
    finally:
        server.kill()
    assert not server.log_lines("Traceback")


def assert_headers_get_501(server, bucket):
    wire = Wire(server)
    replies = [
        *(in_snapshot(server, "GET", f"/{bucket}{rest}") for rest in ("", "/a", "/missing")),
        in_snapshot(server, "DELETE", f"/{bucket}"),
        wire.ask("PUT", f"/{bucket}", b"", x_tigris_snapshot="true"),
        wire.ask("PUT", "/other", b"", x_tigris_fork_source_bucket=bucket),
        wire.ask("GET", "/", x_tigris_snapshot=bucket),
        wire.ask("GET", "/", x_tigris_fork=bucket),
    ]
    assert {reply.error() for reply in replies} == {(501, "NotImplemented")}
    assert "x-tigris-enable-snapshot" not in wire.ask("HEAD", f"/{bucket}").headers
    assert error_of(admin_call(server, "POST", f"/buckets/{bucket}/snapshots", {})) == (501, "NotImplemented")
    assert error_of(try_fork(server, bucket)) == (501, "NotImplemented")


@pytest.mark.parametrize(
    "state", ["disabled", pytest.param("missing", marks=[pytest.mark.system, pytest.mark.full])]
)
def test_kernel_finishes_the_copies_without_the_feature(held, tmp_path, state):
    bucket = held.bucket(*OBJECTS)
    _, snapshot = admin_call(held, "POST", f"/buckets/{bucket}/snapshots", {"name": "monday"})
    assert snapshot["state"] == "copying"
    assert snapshot["objects"] == 2
    assert snapshot["remaining"] == 3
    assert Wire(held).ask("PUT", "/trial", b"", x_tigris_fork_source_bucket=bucket).status == 200
    assert in_snapshot(held, "GET", f"/{bucket}/a").error() == (503, "ServiceUnavailable")
    assert Wire(held).ask("GET", "/trial/a").error() == (503, "ServiceUnavailable")
    assert error_of(try_fork(held, bucket, "monday")) == (503, "ServiceUnavailable")
    held.s3.delete_object(Bucket=bucket, Key="e")

    held.prelude = ""
    if state == "missing":
        held.python = install_only(tmp_path / "kernel", *KERNEL)
    held.restart(plugins={"disabled": ["snapshots"] if state == "disabled" else []})
    wait_for(lambda: not held.rows("SELECT 1 FROM bucket_copies"), "the end of both copies")
    wait_for(lambda: Wire(held).ask("HEAD", "/trial").status == 200)
    assert held.keys("trial") == OBJECTS
    assert_headers_get_501(held, bucket)
    (problem,) = problems(held, f"{state}-feature")
    assert f"buckets with snapshots: {bucket}." in problem["text"]

    if state == "missing":
        held.python = None
        assert in_snapshot(held.restart(), "GET", f"/{bucket}/e").body == b"e"
    assert ready(held, f"/buckets/{bucket}/snapshots/monday")["objects"] == len(OBJECTS)
    assert admin_call(held, "DELETE", f"/buckets/{bucket}/snapshots/monday") == (200, {})
    assert problems(held, f"{state}-feature") == []


@pytest.mark.full
def test_commands_wait_for_the_copy_and_fail_if_it_vanishes(held, tmp_path):
    bucket = held.bucket(*OBJECTS)
    with ThreadPoolExecutor() as threads:
        try:
            adding = threads.submit(command, held, "snapshot", "add", bucket, "monday", status=2)
            forking = threads.submit(command, held, "fork", bucket, "trial", "--json")
            wait_for(lambda: len(held.rows("SELECT 1 FROM bucket_copies WHERE cursor > X''")) == 2)
            wait_for(lambda: held.log_lines("took snapshot"))
            assert admin_call(held, "DELETE", f"/buckets/{bucket}/snapshots/monday")[0] == 200
            assert "monday was removed" in adding.result()
            assert not forking.done()
        finally:
            (tmp_path / "continue").touch()
        assert json.loads(forking.result()).items() >= {"state": "ready", "objects": len(OBJECTS)}.items()
    assert snapshot_names(held, bucket) == []
    assert held.keys("trial") == OBJECTS


@pytest.mark.full
def test_served_folder_refuses_snapshots_and_forks(tmp_path):
    (tmp_path / "files").mkdir()
    storage = {"backend": "files", "files": {"path": str(tmp_path / "files")}}
    server = ServerProcess(tmp_path / "server", settings={"storage": storage})
    try:
        bucket = server.start().bucket("a")
        assert_headers_get_501(server, bucket)
        assert re.search("served folder .*snapshots", try_fork(server, bucket)[1]["message"])
    finally:
        server.kill()


@pytest.mark.full
def test_gateway_refuses_snapshots_and_forks(tmp_path):
    with aws.bleepstore(tmp_path / "cloud") as cloud, closing(cloud.client()) as client:
        client.create_bucket(Bucket=aws.BUCKET)
        section = aws.settings(cloud, "bleepstore", bucket=aws.BUCKET, region="us-east-1")
        storage = {"backend": "aws", "aws": section}
        server = ServerProcess(tmp_path / "server", settings={"storage": storage}, environ=aws.KEYS)
        try:
            bucket = server.start().bucket("a")
            assert_headers_get_501(server, bucket)
            assert "Gateways do not support snapshots" in try_fork(server, bucket)[1]["message"]
        finally:
            server.kill()
