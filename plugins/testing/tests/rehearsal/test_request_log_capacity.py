"""The log of requests is bounded, and reports what it has dropped."""

from types import SimpleNamespace
from typing import Any

import pytest
from bleepstore.exchange import Exchange, Services
from bleepstore_testing.rehearsal import request_log
from bleepstore_testing.rehearsal.request_log import RequestLog


def begin(log: RequestLog) -> Exchange:
    services: Any = SimpleNamespace(shared={})
    services.shared[Services] = services
    x = Exchange()
    x.services = services
    x.headers = {}
    x.now = 0
    x.method = "GET"
    x.error = ""
    x.raw_path = "/"
    x.bucket_name = x.key = x.source = None
    writer: Any = SimpleNamespace(status=200, sent=0)
    log.arrived(x, writer)
    return x


def add(log: RequestLog, count: int) -> None:
    for _ in range(count):
        log.ended(begin(log), whole=True)


def numbers(log: RequestLog, after: int = 0) -> list[int]:
    return [request["number"] for request in log.after(after)]


def test_full_log_drops_oldest_requests_and_counts_them() -> None:
    log = RequestLog(capacity=3)
    add(log, 5)
    assert numbers(log) == [3, 4, 5]
    assert numbers(log, 4) == [5]
    assert numbers(log, 9) == []
    assert [log.dropped_after(position) for position in (0, 1, 2, 9)] == [2, 1, 0, 0]


def test_only_the_newest_requests_keep_their_details(monkeypatch: pytest.MonkeyPatch) -> None:
    log = RequestLog()
    add(log, 1)
    monkeypatch.setattr(request_log, "DETAILS_BYTES", 2 * len(next(log.after(0))["details"]))
    for _ in range(2):
        log.clear()
        add(log, 3)
        assert [request["details"] is not None for request in log.after(0)] == [False, True, True]


def test_cleared_requests_do_not_count_as_dropped() -> None:
    log = RequestLog(capacity=3)
    add(log, 5)
    log.clear()
    add(log, 3)
    assert numbers(log) == [6, 7, 8]
    assert log.dropped_after(0) == 0


def test_keys_of_delete_objects_use_capacity() -> None:
    log = RequestLog(capacity=4)
    add(log, 3)
    x = begin(log)
    x.deletions = [("a", None, ""), ("b", None, "")]
    log.ended(x, whole=True)
    assert numbers(log) == [3, 4]


def test_request_that_ends_after_clear_uses_no_capacity() -> None:
    log = RequestLog(capacity=2)
    x = begin(log)
    log.clear()
    add(log, 2)
    x.deletions = [("a", None, "")]
    log.ended(x, whole=True)
    assert numbers(log) == [2, 3]
