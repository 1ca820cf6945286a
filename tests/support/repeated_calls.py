"""Calls that are repeated after a 503, which a healthy cluster gives while the machine stalls one node."""

from __future__ import annotations

from typing import Any

from tests.support.waiting import PATIENCE

PAUSE = 0.25
"""Seconds between two attempts."""


def repeating_after_503(client: Any) -> Any:
    """Change a boto3 client. botocore's own retries would also hide a 500 and a lost connection."""
    client.meta.events.register("needs-retry", _pause_after_503)
    return client


def _pause_after_503(response: Any, attempts: int, **_: Any) -> float | None:
    is_unavailable = response is not None and response[0].status_code == 503
    return PAUSE if is_unavailable and attempts * PAUSE < PATIENCE else None
