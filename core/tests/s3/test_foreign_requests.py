"""Requests for features of MinIO and Tigris that would otherwise run a plain operation of S3."""

from dataclasses import replace

import pytest
from bleepstore.access import Scope
from bleepstore.errors import S3Error
from bleepstore.exchange import Reply
from bleepstore.http.address import Addressing
from bleepstore.http.entrance import new_exchange, read_head
from bleepstore.http.forwarded import TrustedProxies
from bleepstore.s3.endpoints import SnapshotApi
from bleepstore.s3.other_servers.foreign_names import (
    HEADERS,
    KNOWN,
    PUBLIC_LISTING,
    REPLICATION_STATUS,
    SNOWBALL,
    STORAGE_CLASS,
)
from bleepstore.s3.other_servers.foreign_requests import may_be_foreign
from bleepstore.s3.pipeline import Pipeline
from bleepstore.s3.router import OperationTable, row
from bleepstore_testing.server_process import emptying, event_recording, initial_state
from built_in_operations import ROWS

pytestmark = pytest.mark.anyio
VERSION = "x-tigris-snapshot-version"


@pytest.mark.parametrize(
    ("method", "path", "header"),
    [
        ("GET", "/bucket?events=s3:ObjectCreated:*&prefix=&suffix=", "x_other"),
        ("GET", "/?events=s3:ObjectCreated:*", "x_other"),
        ("DELETE", "/bucket?events", "x_other"),
        ("DELETE", "/bucket?X-Tigris-Snapshot-Version=1", "x_other"),
        ("GET", "/bucket?list-type=2&x-tigris-snapshot-version=1", "x_other"),
        ("GET", "/bucket/missing?X-TIGRIS-SNAPSHOT-VERSION=1", "x_other"),
        ("PUT", "/new?X-Tigris-Fork-Source-Bucket=bucket", "x_other"),
        ("DELETE", "/bucket", "X_Tigris_Snapshot_Version"),
        ("GET", "/bucket?list-type=2", "X_Tigris_Snapshot_Version"),
        ("GET", "/bucket/missing", "X_Tigris_Snapshot_Version"),
        ("GET", "/", "X_Tigris_Snapshot"),
        ("GET", "/", "X_Tigris_Fork"),
        ("GET", "/bucket?list-type=2", "X_Tigris_Query"),
        ("PUT", "/new?X-Tigris-Soft-Delete=true", "x_other"),
        ("PUT", "/new", "X_Tigris_Enable_Snapshot"),
        ("PUT", "/new", "X_Tigris_Fork_Source_Bucket"),
    ],
)
async def test_request_for_a_foreign_feature_gets_501_and_changes_nothing(house, method, path, header):
    """Wire trap 192"""
    answer = await house.send(method, path, **{header: "1"})
    assert answer.status == 501
    assert b"<Code>NotImplemented<" in answer.body
    assert [(await house.send("HEAD", name)).status for name in ("/bucket", "/new")] == [200, 404]


@pytest.mark.parametrize("name", [name for name, rule in HEADERS.items() if rule is not KNOWN])
async def test_each_header_that_the_table_can_refuse_is_noticed(house, name):
    """The check for each request knows only parts of the names."""
    values = {SNOWBALL: "true", REPLICATION_STATUS: "REPLICA", "accept": "application/json"}
    x = house.exchange()
    x.method = "PUT"
    x.query = {}
    x.operation = ROWS[0]
    x.headers = {name.replace("*", "future"): values.get(name, "1")}
    noticed = []
    for x.bucket_name, x.key in ((None, None), ("bucket", None), ("bucket", "key")):
        noticed.append(may_be_foreign(x))
    assert all(noticed[: {"accept": 1, PUBLIC_LISTING: 2, STORAGE_CLASS: 2}.get(name, 3)])


async def test_other_unknown_names_are_ignored(house):
    answer = await house.send("GET", "/bucket?event=1&prefix=events", x_tigris_regions="fra", x_snapshot="1")
    assert answer.status == 200
    assert (await house.send("GET", "/bucket?X-Tigris-Regions=fra&prefix=x-tigris-snapshot")).status == 200


async def status(house, method, query=b"", headers=(), *, rows=(), wrappers=()):
    """The status of a request about the bucket, on a server with these rows and wrappers of plugins."""

    async def receive():
        return {"type": "http.request", "body": b""}

    x = new_exchange(house.services, "host", lambda: "id", method, b"/bucket", query, "127.0.0.1", "http")
    read_head(x, [(name.encode(), b"1") for name in headers], receive, TrustedProxies(()), 0)
    pipeline = Pipeline(house.services, OperationTable((*ROWS, *rows)), Addressing(()), wrappers)
    try:
        return (await pipeline.answer(x)).status
    except S3Error as error:
        return error.status


async def accept(x):
    return Reply(status=202)


async def test_operation_of_a_plugin_gets_its_foreign_requests(house):
    """Wire trap 192"""
    listen = row("Listen", "GET", Scope.BUCKET, "events", handler=accept)
    fork = replace(row("Fork", "PUT", Scope.BUCKET, handler=accept), headers=("x-tigris-fork-source-bucket",))
    assert await status(house, "GET", b"events=all", rows=[listen]) == 202
    assert await status(house, "PUT", headers=[*fork.headers, VERSION], rows=[fork]) == 202
    assert await status(house, "DELETE", headers=fork.headers, rows=[fork]) == 501


@pytest.mark.parametrize(("snapshot", "passed_on"), [(None, 501), ("missing", 404), ("found", 202)])
async def test_wrapper_of_a_plugin_answers_or_removes_a_foreign_header(house, snapshot, passed_on):
    async def wrapper(x, proceed):
        if x.method == "DELETE":
            return await accept(x)
        if x.method == "HEAD":
            x.headers = {}
        return await proceed(x)

    async def authorize(x, names):
        if snapshot == "missing":
            raise S3Error("NoSuchKey")
        return accept

    async def no_headers(x):
        return {}

    if snapshot:
        house.services.shared[SnapshotApi] = SnapshotApi(authorize, no_headers)
    for method, expected in (("DELETE", 202), ("HEAD", 200), ("GET", passed_on)):
        assert await status(house, method, headers=[VERSION], wrappers=[wrapper]) == expected


async def test_wrappers_of_the_test_server_pass_on_requests_about_snapshots(house):
    wrappers = [emptying._delete, event_recording._answer, initial_state._Resets().answer]
    assert await status(house, "DELETE", b"with-objects", [VERSION], wrappers=wrappers) == 501

    async def list_buckets(x, proceed):
        x.operation = replace(x.operation, name="ListBuckets")
        return await proceed(x)

    for name in (event_recording.RECORDED_EVENTS, initial_state._INITIAL_STATE):
        assert await status(house, "GET", name.encode(), [VERSION], wrappers=[list_buckets, *wrappers]) == 501


async def test_deletion_of_a_snapshot_empties_no_bucket_and_takes_no_name_from_the_query(house, monkeypatch):
    async def authorize(x, names):
        return accept

    monkeypatch.delattr(emptying, "drop_copies")
    house.services.shared[SnapshotApi] = SnapshotApi(authorize, accept)
    assert await status(house, "DELETE", b"with-objects", [VERSION], wrappers=[emptying._delete]) == 202
    assert await status(house, "DELETE", b"x-tigris-fork=1", [VERSION]) == 501
