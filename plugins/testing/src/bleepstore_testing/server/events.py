"""The events of a bucket of the test server, for the fixture ``s3_events`` and ``Server.events``."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Protocol, TypeAlias

Record: TypeAlias = "dict[str, Any]"
"""An item of ``Records`` in the messages of S3: ``{"eventName": "ObjectCreated:Put", "s3": {...}, ...}``."""
MAX_WAIT = 5.0
"""Seconds for which the server may wait before it answers."""


class _Server(Protocol):
    def _read_events(self, bucket: str, after: int | str, wait: float, arn: str | None) -> dict[str, Any]: ...


class Events:
    """Collects the events of a bucket. ``list(events)`` returns all of them so far.

    An event exists as soon as the write that caused it was answered.
    """

    def __init__(
        self, server: _Server, bucket: str, arn: str | None = None, *, after: int | None = None
    ) -> None:
        """Collect the events after the position ``after``, by default from now on."""
        self._server = server
        self._bucket = bucket
        self._arn = arn
        self._records: list[Record] = []
        reply = server._read_events(bucket, "start", 0, arn)
        self._first = self._last = reply["position"] if after is None else after
        self._bucket_id = reply["bucket"]

    def of(self, bucket: str, arn: str | None = None) -> Events:
        """The result of ``Server.events``, without the events from before this object began to collect."""
        return Events(self._server, bucket, arn, after=self._first)

    def _read(self, wait: float = 0) -> float:
        """Fetch new events.

        Returns the time of the server in seconds. A test may have frozen the clocks of this process.
        """
        reply = self._server._read_events(self._bucket, self._last, wait, self._arn)
        if reply["bucket"] != self._bucket_id:  # it was deleted and created again
            self._records = []
            self._bucket_id = reply["bucket"]
        self._records += [event["record"] for event in reply["events"]]
        self._last = reply["position"]
        return float(reply["clock"])

    def __iter__(self) -> Iterator[Record]:
        self._read()
        return iter(tuple(self._records))

    def wait(self, name: str = "", *, key: str | None = None, timeout: float = 10) -> Record:
        """The first event with this name and key. Waits up to ``timeout`` seconds, and raises TimeoutError.

        ``name``: the name or its beginning, such as ``ObjectCreated:Put`` or ``ObjectRemoved``. ``key``: the
        decoded key of the object.
        """
        from urllib.parse import unquote_plus

        now = self._read()
        end = now + timeout
        wanted = name.removeprefix("s3:").rstrip("*")
        while True:
            for record in self._records:
                if record["eventName"].startswith(wanted) and key in (
                    None,
                    unquote_plus(record["s3"]["object"]["key"]),
                ):
                    return record
            if now >= end:
                break
            now = self._read(min(end - now, MAX_WAIT))
        seen = [f"{one['eventName']} {one['s3']['object']['key']}" for one in self._records]
        raise TimeoutError(
            f"no event {name or 'at all'}{'' if key is None else f' for {key}'} in {timeout:g} s; "
            f"{self._arn or 'the bucket'} had {', '.join(seen) or 'no events'}"
        )
