"""boto3 clients for a cluster whose nodes a busy machine stalls now and then.

A stalled node leaves service for a moment. It may then answer 503 or return old data, so a load balancer
avoids it. Tests that talk to one node wait for it instead.
"""

from __future__ import annotations

from typing import Any

from tests.support.waiting import PATIENCE

WAIT_HEADER = "x-test-wait-for-service"
"""``cluster/service_header.py`` holds a request with this header until the node is in service."""
PAUSE = 0.25
"""Seconds between two attempts."""


def waiting_for_service(client: Any) -> Any:
    client.meta.events.register("before-send", _add_header)
    return client


def patient(client: Any) -> Any:
    """Also repeat calls after a 503. botocore's own retries would hide a 500 and a lost connection too."""
    client.meta.events.register("needs-retry", _pause_after_503)
    return waiting_for_service(client)


def _add_header(request: Any, **_: Any) -> None:
    request.headers[WAIT_HEADER] = "yes"


def _pause_after_503(response: Any, attempts: int, **_: Any) -> float | None:
    is_unavailable = response is not None and response[0].status_code == 503
    return PAUSE if is_unavailable and attempts * PAUSE < PATIENCE else None
