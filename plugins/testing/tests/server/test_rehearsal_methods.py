"""``fail``, ``hold``, ``requests`` and ``age`` of the server for tests, and its own connections."""

import asyncio
import socket
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import pytest
from bleepstore import pytest_plugin
from bleepstore.testing import Server
from bleepstore_testing.server.rehearsing import obstacle_in
from botocore.exceptions import ClientError

from tests.support.waiting import PATIENCE

s3_server = pytest_plugin.s3_server
s3_client = pytest_plugin.s3_client
bleepstore_settings = pytest_plugin.bleepstore_settings


@pytest.fixture
def put(s3_server, s3_client):
    s3_server.reset()
    s3_server.create_bucket("reports")
    yield lambda key: s3_client.put_object(Bucket="reports", Key=key, Body=b"abc")
    s3_server.reset()


def test_fault_counts_its_hits_and_is_named_by_the_request(s3_server, put):
    with s3_server.fail({"PutObject", "GetObject"}, key="a*", error="AccessDenied") as fault:
        put("b")
        assert fault.hits == 0
        with pytest.raises(ClientError, match="AccessDenied"):
            put("a")
    put("a")
    fault.remove()
    assert fault.hits == 1
    requests = s3_server.requests(["PutObject", "HeadObject"], key="a")
    assert [(request.status, request.fault) for request in requests] == [(403, fault.id), (200, None)]
    assert [request.received for request in s3_server.requests(status=200, user="test")] == [3, 3]
    s3_server.reset()
    assert s3_server.requests() == []


def test_share_that_spares_all_requests_passes_but_skip_does_not(s3_server, put):
    with s3_server.fail("PutObject", share=1e-9):
        put("a")
    with pytest.raises(AssertionError, match="matched 1 but affected no"), s3_server.fail(skip=1):
        put("a")


def test_unused_fault_does_not_replace_the_error_of_its_block(s3_server):
    with pytest.raises(ZeroDivisionError), s3_server.fail():
        raise ZeroDivisionError


def test_hold_is_awaited_and_released_from_other_threads(s3_server, put):
    with ThreadPoolExecutor(3) as pool, s3_server.hold("PutObject", times=2) as hold:
        with pytest.raises(TimeoutError, match="0 of 1 waiting requests after 0 s"):
            hold.wait(timeout=0)
        waiting = pool.submit(hold.wait, 2, PATIENCE)
        writes = [pool.submit(put, key) for key in "ab"]
        waiting.result()
        assert [request.status for request in s3_server.requests()] == [None, None]
        pool.submit(hold.release).result()
        assert all(write.result(PATIENCE)["ETag"] for write in writes)


def test_hold_is_awaited_while_the_loop_runs_and_its_clock_is_frozen(s3_server, put):
    async def write_twice():
        await asyncio.sleep(0)  # so the requests are sent only if the loop runs during the wait
        return await asyncio.gather(*(asyncio.to_thread(put, key) for key in "ab"))

    async def race():
        asyncio.get_running_loop().time = lambda: 0.0
        async with s3_server.hold("PutObject", times=2) as hold:
            with pytest.raises(TimeoutError, match=r"0 of 1 waiting requests after 0\.01 s"):
                await hold.arrived(timeout=0.01)
            writes = asyncio.create_task(write_twice())
            await hold
            await hold.arrived(count=2, timeout=PATIENCE)
            assert [request.status for request in s3_server.requests()] == [None, None]
        assert all(write["ETag"] for write in await writes)

    asyncio.run(race())


def test_awaited_hold_ends_with_cancellation_or_removal_and_needs_no_thread(s3_server):
    async def wait_twice(hold):
        threads = set(threading.enumerate())
        cancelled, outlasting = (asyncio.create_task(hold.arrived(timeout=PATIENCE)) for _ in range(2))
        await asyncio.sleep(0)
        assert set(threading.enumerate()) <= threads
        cancelled.cancel()
        with pytest.raises(asyncio.CancelledError):
            await cancelled
        hold.remove()
        with pytest.raises(RuntimeError, match="was removed"):
            await outlasting

    asyncio.run(wait_twice(s3_server.hold(required=False)))


def test_stalled_download_is_awaited(s3_server, s3_client, put):
    async def download():
        async with s3_server.fail("GetObject", stall=1) as fault:
            body = s3_client.get_object(Bucket="reports", Key="a")["Body"]
            await fault
        assert body.read() == b"abc"

    put("a")
    asyncio.run(download())


def test_own_requests_are_neither_failed_nor_listed(s3_server, put):
    with s3_server.fail(required=False) as fault:
        s3_server.create_bucket("own")
        s3_server.delete_bucket("own")
    assert fault.hits == 0
    assert s3_server.requests() == []


def test_bad_arguments_raise_value_error_with_the_nearest_name(s3_server):
    for method in (s3_server.fail, s3_server.hold, s3_server.requests):
        with pytest.raises(ValueError, match="PutObject"):
            method("PutObjekt")
    with pytest.raises(ValueError, match="bucket"):
        s3_server.age("missing", days=1)


@pytest.mark.parametrize("value", [timedelta(seconds=1), float("nan")])
def test_argument_that_is_not_json_raises_value_error(s3_server, value):
    with pytest.raises(ValueError, match="delay cannot be"):
        s3_server.fail(delay=value)
    with pytest.raises(ValueError, match="days cannot be"):
        s3_server.age("reports", days=value)


def test_unused_fault_names_its_condition_and_the_prefix_of_a_listing(s3_server, s3_client, put):
    put("a")
    expected = r"more than 5 entries\. Requests since then:\s+ListObjectsV2 reports prefix 'a'"
    with pytest.raises(AssertionError, match=expected), s3_server.fail(page_size=5):
        s3_client.list_objects_v2(Bucket="reports", Prefix="a")


def test_age_moves_the_times_of_objects(s3_server, s3_client, put):
    put("a")
    before = s3_client.head_object(Bucket="reports", Key="a")["LastModified"]
    s3_server.age("reports", days=2, hours=1)
    after = s3_client.head_object(Bucket="reports", Key="a")["LastModified"]
    assert (before - after).total_seconds() == 49 * 3600


def test_own_requests_share_a_connection_and_replace_a_closed_one(s3_server, put):
    idle = s3_server._client._transport._idle
    connection = idle[-1][1]
    s3_server.create_bucket("first")
    assert idle[-1][1] is connection
    for _, connection in idle:
        connection.shutdown(socket.SHUT_WR)
        assert connection.recv(1) == b""  # the server has closed it
    s3_server.create_bucket("second")
    assert not any(thread.name.startswith("bleepstore") for thread in threading.enumerate())


FORKS = """
import os
from bleepstore.testing import Server

with Server() as server:
    server.create_bucket("parent")
    child = os.fork()
    for number in range(50):
        server.create_bucket(f"bucket-{child}-{number}")
        assert f"bucket-{child}-{number}" in server._request("GET", "")
    if not child:
        os._exit(0)
    assert os.waitpid(child, 0)[1] == 0
    server.fail("GetObject")
"""


@pytest.mark.full
def test_without_pytest_forks_work_and_unused_fault_fails_at_the_end():
    command = [sys.executable, "-W", "error", "-c", FORKS]
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=PATIENCE)
    assert done.stderr.splitlines()[-1].startswith("AssertionError: fail('GetObject') matched no request")


def test_fixtures_alone_do_not_make_the_server_import_the_admin_api(monkeypatch, capfd):
    monkeypatch.setenv("PYTHONPROFILEIMPORTTIME", "1")
    with Server() as server:
        server._begin_test(with_fixtures=True)
        server.create_bucket("reports")
        server._finish_faults()
        server.reset()
    assert "starlette" not in capfd.readouterr().err


@pytest.mark.full
def test_server_with_settings_is_for_tests():
    with Server({"storage": {"cold_classes": "archive"}}) as server:
        assert server.fail(required=False).hits == 0


@pytest.mark.full
@pytest.mark.parametrize(
    ("settings", "name"),
    [
        ({"server": {"workers": 2}}, "server.workers"),
        ({"plugins": {"disabled": ["rehearsal"]}}, "plugins.disabled"),
    ],
)
def test_with_other_settings_only_the_new_methods_refuse(settings, name):
    with Server(settings) as server:
        server.create_bucket("reports")
        for method in (server.fail, server.hold, server.requests, lambda: server.age("reports", days=1)):
            with pytest.raises(RuntimeError, match=f"test server: remove .* {name}"):
                method()
        server.reset()


@pytest.mark.parametrize(
    ("settings", "name"),
    [
        ({"server": {"workers": "auto"}}, "server.workers"),
        ({"server": {"for_tests": False}}, "server.for_tests"),
        ({"storage": {"backend": "aws"}}, "storage.backend"),
        ({"metadata": {"engine": "raft"}}, "metadata.engine"),
        ({"metadata": {"sqlite": {"path": "my.db"}}}, "metadata.sqlite.path"),
        ({"plugins": {"disabled": "undo, bleepstore:rehearsal"}}, "plugins.disabled"),
        ({"server": {"workers": "1"}, "storage": None, "plugins": {"disabled": ["undo"]}}, ""),
        ({"server": {"for_tests": True}, "storage": {"backend": "sqlitefs"}}, ""),
    ],
)
def test_setting_that_rules_out_a_server_for_tests_is_found(settings, name):
    assert obstacle_in(settings) == name
