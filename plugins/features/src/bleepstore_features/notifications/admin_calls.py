"""Notification targets: what waits for them, their last answers, and a test event."""

from __future__ import annotations

import asyncio

from bleepstore.admin_calls import AdminError, Call, CallSpec, Json, iso
from bleepstore.http.identifiers import host_id

from bleepstore_features.notifications.target_states import target_statuses
from bleepstore_features.notifications.targets import TargetFailed, Targets, deliver_test

TEST_TIMEOUT = 20.0
"""Seconds."""
TEST_BUCKET = "bleepstore-events-test"
"""The name of the bucket in a test event. This bucket need not exist."""


async def list_targets(call: Call) -> Json:
    """ListEventTargets: in a cluster, only the node that delivers knows answers and counts."""
    targets = call.services.settings.notifications.targets
    return {
        "targets": [
            {
                "name": name,
                "type": targets[name].type,
                "arn": targets[name].arns[0],
                "waiting_events": status.waiting,
                "lag_seconds": status.lag / 1000,
                "delivered": status.state.delivered,
                "refused": status.state.refused,
                "dropped": status.state.dropped,
                "answer": status.state.answer or None,
                "answered": _iso(status.state.answered),
                "failing_since": _iso(status.state.failing_since),
            }
            for name, status in (await target_statuses(call.services)).items()
        ]
    }


async def test_target(call: Call) -> Json:
    """TestEventTarget: deliver an ``s3:TestEvent`` at once, like the events if this process delivers them."""
    name = call.path["target"]
    services = call.services
    target = services.settings.notifications.targets.get(name)
    if target is None:
        raise AdminError("NoSuchTarget", "No notification target has this name. See notifications.targets.")
    running = Targets.of(services).running.get(name)
    begun = asyncio.get_running_loop().time()
    try:
        async with asyncio.timeout(TEST_TIMEOUT):
            await deliver_test(target, TEST_BUCKET, services.new_id(), host_id(), services.clock(), running)
        answer = None
    except TargetFailed as error:
        answer = str(error)
    except TimeoutError:
        answer = f"no answer in {TEST_TIMEOUT:g} s"
    seconds = asyncio.get_running_loop().time() - begun
    return {"accepted": answer is None, "answer": answer, "seconds": round(seconds, 3)}


def _iso(at: int | None) -> str | None:
    return None if at is None else iso(at)


CALLS = (
    CallSpec(name="ListEventTargets", method="GET", path="/events/targets", handler=list_targets),
    CallSpec(
        name="TestEventTarget", method="POST", path="/events/targets/{target}/test", handler=test_target
    ),
)
