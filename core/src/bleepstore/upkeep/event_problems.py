"""The problems of event sinks: a sink that keeps failing, and events that a sink will never get."""

from __future__ import annotations

from bleepstore.events import NOTIFICATION
from bleepstore.exchange import Services
from bleepstore.monitoring.failing_work import one_line
from bleepstore.problems import Problem
from bleepstore.upkeep.cleanup import BATCH

SINK_PREFIX = "notifications."
"""The name of a notification target's sink is this prefix and the target's name."""
SINK_FAILING = "event-sink-failing"
WAITED = "They had waited too long, or too many were waiting (events.keep_days, events.backlog)."
REMOVED = "It was removed from the configuration while they were waiting."


def sink_failing(sink: str, error: Exception) -> Problem:
    """The problem of a failing sink."""
    # The message of a plugin's error can contain a secret, so only its type is shown.
    return Problem(
        kind=SINK_FAILING,
        subject=sink,
        severity="warning",
        text=f"The event sink {one_line(sink)} keeps failing with {type(error).__name__}. Its events remain "
        "queued.",
        remedy="Fix the error shown in the server log. The events are then delivered automatically.",
    )


def record_dropped(services: Services, sink: str, cause: str) -> None:
    """Record that events were dropped."""
    # The text has no number, so that further drops do not write the record again.
    name = sink.removeprefix(SINK_PREFIX)
    noun = "event sink" if name == sink else "notification target"
    services.problems.record(
        Problem(
            kind="events-dropped",
            subject=sink,
            severity="critical",
            text=f"Events for the {noun} {name} were dropped. {cause} The server log shows how many.",
            remedy="Have the receiver compare its state with a listing of the buckets. Then run `bleepstore "
            "status --acknowledge events-dropped`.",
            is_loss=True,
        )
    )


async def is_awaited(services: Services, sink: str) -> bool:
    """Whether the oldest stored events of a removed sink were meant for it.

    A notification target follows the events of all buckets with rules, also after its own rules are removed.
    """
    metadata = services.metadata
    name = sink.removeprefix(SINK_PREFIX)
    events = await metadata.events(sink, BATCH)
    if name == sink:
        return bool(events)
    for bucket, seq in {event.bucket: event.seq for event in reversed(events)}.items():
        document = None
        if former := await metadata.notified_bucket(bucket, seq):
            document = former[1]
        elif record := await metadata.bucket(bucket):
            document = await metadata.bucket_document(record.id, NOTIFICATION)
        if document and f":{name}:".encode() in document:  # in the ARN
            return True
    return False
