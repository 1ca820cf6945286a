"""The notification targets of the configuration: their state, and a test event."""

from __future__ import annotations

import re
from collections.abc import Mapping
from datetime import datetime
from typing import Any

from bleepstore._time_units import seconds_in_words
from bleepstore.client import ClientError
from starlette.responses import RedirectResponse, Response

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.server.verdict import Verdict
from bleepstore_console.visitor import Visitor, screen

PATH = "/notifications"
TYPES = {"webhook": "Webhook", "amqp": "AMQP", "nats": "NATS", "sqs": "SQS"}
FAILED_TEST = "failed test"
"""The note of a session with the reason, until the next page of the targets."""


async def show(visitor: Visitor) -> Response:
    _require_feature(visitor)
    targets = (await visitor.client.admin("GET", "events", "targets"))["targets"]
    return await visitor.page(
        "server/notification_targets.html",
        targets=[_for_template(target) for target in targets],
        may_test=bool(targets) and await _may_test(visitor),
        failed_test=visitor.session.notes.pop(FAILED_TEST, None),
    )


async def send_test(visitor: Visitor) -> Response:
    _require_feature(visitor)
    name = (await visitor.form()).get("target", "")
    if not name:
        raise ClientError(400, "InvalidArgument", "Select a target.")
    reply = await visitor.client.admin("POST", "events", "targets", name, "test")
    if reply["accepted"]:
        visitor.tell(f"{name} accepted the test event.")
    else:
        answer = _without_html(reply["answer"])
        visitor.session.notes[FAILED_TEST] = f"{name} did not accept the test event: {answer}"
    return RedirectResponse(PATH, 303)


async def _may_test(visitor: Visitor) -> bool:
    """Whether the visitor may test targets.

    The server checks the permission before the name, and no target can have a name with a space.
    """
    with suppress_error(403):
        with suppress_error("NoSuchTarget"):
            await visitor.client.admin("POST", "events", "targets", "no target", "test")
        return True
    return False


def _require_feature(visitor: Visitor) -> None:
    if not visitor.server.has_feature("notifications"):
        raise ClientError(404, "NoSuchPage", "This server does not send notifications.")


def _for_template(target: Mapping[str, Any]) -> Mapping[str, Any]:
    times = {
        name: target[name] and datetime.fromisoformat(target[name]) for name in ("answered", "failing_since")
    }
    type_name = TYPES.get(target["type"], target["type"])
    lag = seconds_in_words(target["lag_seconds"])
    answer = _without_html(target["answer"] or "")
    return {**target, **times, "type": type_name, "lag": lag, "answer": answer, "verdict": _verdict(target)}


def _verdict(target: Mapping[str, Any]) -> Verdict:
    if target["failing_since"]:
        return Verdict("failing", "bad")
    if target["refused"] or target["dropped"]:
        return Verdict("events were lost", "warning")
    if not target["answer"]:
        return Verdict("no delivery recorded")
    if target["answer"] != "accepted":
        return Verdict("last event not accepted", "warning")
    if target["waiting_events"]:
        return Verdict("events are waiting")
    # The server does not contact an idle target, which may have failed since.
    return Verdict("last event accepted", "good")


def _without_html(answer: str) -> str:
    """Cut an HTML page off a target's answer.

    An answer ends with the beginning of the body. The body of an error page is only markup.
    """
    return re.split(r": <(?:!doctype|html)", answer, maxsplit=1, flags=re.IGNORECASE)[0]


routes = [screen(PATH, show), screen(f"{PATH}/test", send_test, ["POST"])]
