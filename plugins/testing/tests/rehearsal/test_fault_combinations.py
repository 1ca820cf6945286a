"""Faults together with other faults, and with the keys of DeleteObjects."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from bleepstore.testing import Server
from botocore.exceptions import BotoCoreError, ConnectionClosedError, FlexibleChecksumError

from plugins.testing.tests.rehearsal.faulty_server import bucket, keys_in, refusal, s3, server
from tests.support.waiting import PATIENCE

__all__ = ["bucket", "s3", "server"]

DATA = bytes(range(100))


def fill(s3: Any, bucket: str, *keys: str) -> None:
    for key in keys:
        s3.put_object(Bucket=bucket, Key=key, Body=DATA)


def delete(s3: Any, bucket: str, *keys: str) -> Any:
    return s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": key} for key in keys]})


def read(s3: Any, bucket: str) -> Any:
    return s3.get_object(Bucket=bucket, Key="a")["Body"].read()


def test_one_key_holds_a_whole_delete_objects(server: Server, s3: Any, bucket: str) -> None:
    fill(s3, bucket, "a", "b", "lock")
    with ThreadPoolExecutor() as pool, server.hold(key="lock") as hold:
        delete(s3, bucket, "a")
        deleting = pool.submit(delete, s3, bucket, "b", "lock")
        hold.wait(timeout=PATIENCE)
        assert keys_in(s3, bucket) == ["b", "lock"]
        hold.release()
        assert len(deleting.result()["Deleted"]) == 2
    assert keys_in(s3, bucket) == []


@pytest.mark.parametrize(("when", "left"), [("before", ["b", "c"]), ("after", [])])
def test_one_key_disconnects_a_delete_objects(
    server: Server, s3: Any, bucket: str, when: Any, left: list[str]
) -> None:
    fill(s3, bucket, "a", "b", "c")
    with server.fail("DeleteObjects", key="c", disconnect=when):
        delete(s3, bucket, "a")
        with pytest.raises(ConnectionClosedError):
            delete(s3, bucket, "b", "c")
    assert keys_in(s3, bucket) == left


def test_error_with_a_delay_still_fails_single_keys(server: Server, s3: Any, bucket: str) -> None:
    fill(s3, bucket, "a", "b")
    with server.fail("DeleteObjects", key="b", error="SlowDown", delay=0.001), server.fail(bandwidth=10**6):
        assert [error["Key"] for error in delete(s3, bucket, "a", "b")["Errors"]] == ["b"]
    assert keys_in(s3, bucket) == ["b"]


def test_invalid_list_of_keys_keeps_its_error(server: Server, s3: Any, bucket: str) -> None:
    with server.fail("DeleteObjects", key="*", disconnect="before", required=False):
        assert refusal(s3.delete_objects, Bucket=bucket, Delete={"Objects": []}) == (400, "MalformedXML")


@pytest.mark.parametrize("second", [{"truncate": 2}, {"truncate": 50}, {"corrupt": 50}])
def test_fault_does_not_count_a_truncated_reply(server: Server, s3: Any, bucket: str, second: Any) -> None:
    fill(s3, bucket, "a")
    with server.fail(truncate=5, times=1), server.fail(**second, times=1):
        for _ in range(2):
            with pytest.raises(BotoCoreError):
                read(s3, bucket)
        assert read(s3, bucket) == DATA


def test_two_wrong_bytes_do_not_cancel_each_other(server: Server, s3: Any, bucket: str) -> None:
    fill(s3, bucket, "a")
    with server.fail(corrupt=5, times=1), server.fail(corrupt=5, times=1):
        for _ in range(2):
            with pytest.raises(FlexibleChecksumError):
                read(s3, bucket)


def test_reply_that_an_error_replaces_is_not_counted(server: Server, s3: Any, bucket: str) -> None:
    fill(s3, bucket, "a")
    with server.fail(truncate=5, times=1) as truncating, server.fail(when="after", times=1):
        assert refusal(s3.get_object, Bucket=bucket, Key="a") == (500, "InternalError")
        assert truncating.hits == 0
        with pytest.raises(BotoCoreError):
            read(s3, bucket)
