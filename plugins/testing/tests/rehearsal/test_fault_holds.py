"""Holds and delays."""

from __future__ import annotations

import socket
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from urllib.parse import urlsplit

import pytest
from bleepstore.testing import Server

from plugins.testing.tests.rehearsal.faulty_server import bucket, client_of, keys_in, refusal, s3, server
from tests.support.waiting import PATIENCE, wait_for

__all__ = ["bucket", "s3", "server"]


@pytest.fixture
def threads(server: Server) -> Iterator[ThreadPoolExecutor]:
    with ThreadPoolExecutor(8) as executor:
        yield executor
        server._admin("POST", "rehearsal", "reset")


def waiting(server: Server, id: str) -> int:
    count: int = server._admin("GET", "rehearsal", "faults", id)["waiting"]
    return count


def test_write_held_before_loses_the_race(server: Server, s3: Any, bucket: str, threads: Any) -> None:
    lock = {"Bucket": bucket, "Key": "lock", "IfNoneMatch": "*"}
    with server.hold("PutObject", key="lock") as hold:
        first = threads.submit(refusal, s3.put_object, Body=b"first", **lock)
        hold.wait(timeout=PATIENCE)
        s3.put_object(Body=b"second", **lock)
        assert not first.done()
        hold.release()
        assert first.result() == (412, "PreconditionFailed")
    assert s3.get_object(Bucket=bucket, Key="lock")["Body"].read() == b"second"


def test_read_held_after_returns_the_replaced_data(
    server: Server, s3: Any, bucket: str, threads: Any
) -> None:
    old = b"old" * (1 << 20)
    s3.put_object(Bucket=bucket, Key="a", Body=old)
    with server.hold("GetObject", when="after") as hold:
        read = threads.submit(lambda: s3.get_object(Bucket=bucket, Key="a")["Body"].read())
        hold.wait(timeout=PATIENCE)
        s3.put_object(Bucket=bucket, Key="a", Body=b"new")
    assert read.result() == old


def test_released_writes_have_one_winner(server: Server, s3: Any, bucket: str, threads: Any) -> None:
    with server.hold("PutObject", times=None) as hold:
        writes = [threads.submit(s3.put_object, Bucket=bucket, Key="a", IfNoneMatch="*") for _ in range(6)]
        hold.wait(6, timeout=PATIENCE)
        assert keys_in(s3, bucket) == []
        hold.release()
        assert sum(write.exception() is None for write in writes) == 1
        later = threads.submit(s3.put_object, Bucket=bucket, Key="b")
        hold.wait(timeout=PATIENCE)
    later.result()


def test_held_write_of_a_client_that_hung_up_is_dropped(server: Server, s3: Any, bucket: str) -> None:
    link = urlsplit(s3.generate_presigned_url("put_object", {"Bucket": bucket, "Key": "a"}))
    head = f"PUT {link.path}?{link.query} HTTP/1.1\r\nHost: {link.netloc}\r\nContent-Length: 4\r\n\r\n"
    with server.hold("PutObject") as hold:
        with socket.create_connection((link.hostname, link.port)) as connection:
            connection.sendall(head.encode() + b"data")
            hold.wait(timeout=PATIENCE)
        wait_for(lambda: not waiting(server, hold.id))
    assert keys_in(s3, bucket) == []


def test_delay_ends_by_itself_or_with_the_fault(server: Server, s3: Any, bucket: str, threads: Any) -> None:
    with server.fail("ListBuckets", delay=0.2):
        start = time.monotonic()
        s3.list_buckets()
        assert time.monotonic() - start > 0.16
    with server.fail("ListBuckets", delay=3600, error="SlowDown") as fault:
        listing = threads.submit(refusal, s3.list_buckets)
        while not fault.hits:
            assert not listing.done()
    assert listing.result() == (503, "SlowDown")


def test_get_fault_refuses_a_bad_wait(server: Server, bucket: str) -> None:
    hold = server.hold(required=False)
    for wait in ("nan", "-1", "61", "soon"):
        with pytest.raises((RuntimeError, ValueError), match="wait must be between 0 and 60 seconds"):
            server._admin("GET", "rehearsal", "faults", hold.id, wait=wait)


@pytest.mark.full
def test_stop_releases_held_requests(threads: Any) -> None:
    with Server() as stopped:
        hold = stopped.hold("ListBuckets")
        listing = threads.submit(client_of(stopped).list_buckets)
        hold.wait(timeout=PATIENCE)
        stopped._process.terminate()
        assert listing.result()["Buckets"] == []
        stopped._process.wait(60)
