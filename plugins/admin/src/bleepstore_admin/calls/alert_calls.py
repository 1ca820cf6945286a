"""The test of the settings in ``alerts``."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from bleepstore.admin_calls import AdminError, Call, CallSpec, Json


@dataclass(frozen=True, slots=True)
class AlertTest:
    """Tests the receivers.

    It is in ``Services.shared`` if the server has a URL for alerts or for heartbeats.
    """

    run: Callable[[], Awaitable[dict[str, str | None]]]
    """Calls each URL once. Returns ``None`` or the reason of the failure, by the name of the setting."""


async def test_alerts(call: Call) -> Json:
    """TestAlerts: from the node that gets the request."""
    if call.services.is_trial:
        raise AdminError(
            "InvalidArgument", "This store is a test restore (restore --trial), which sends no alerts."
        )
    test = call.services.shared.get(AlertTest)
    if test is None:
        message = "Alerts are not configured. Set alerts.url or alerts.heartbeat_url, and restart the server."
        raise AdminError("InvalidArgument", message)
    return {
        "receivers": [
            {"setting": f"alerts.{name}", "accepted": fault is None, "answer": fault}
            for name, fault in (await test.run()).items()
        ]
    }


CALLS = (CallSpec(name="TestAlerts", method="POST", path="/alerts/test", handler=test_alerts),)
