"""Remembers the way back from an undo until it is finished.

An undo that was stopped or killed is run again. The second run finds half of the objects changed, so the way
back comes from the first. The bucket document ``unfinished-undos`` is a JSON list of :class:`Run`.
"""

from __future__ import annotations

import json
from contextlib import suppress
from typing import NamedTuple

from bleepstore.exchange import Exchange
from bleepstore.metadata import BucketRecord, MetadataBusy, MetadataFull, MetadataUnavailable, Reason, Refused
from bleepstore.metadata.commands import PutBucketDocument, digest

DOCUMENT = "unfinished-undos"
MAX_RUNS = 100
"""Maximum runs of one bucket, each for another prefix. If there are more, the oldest is forgotten."""


class Run(NamedTuple):
    """An undo that has begun to change objects."""

    goal: str
    """The version of the snapshot that it restores, or the time."""
    prefix: str
    before: str | None
    """The time before its first change, if versioning was enabled."""
    kept_in: int | None = None
    """The id of the snapshot that it took first, if versioning was not enabled."""


class UnfinishedUndos:
    """The runs for the keys of a bucket that begin with ``prefix``."""

    def __init__(self, x: Exchange, bucket: BucketRecord, prefix: str) -> None:
        self._x = x
        self._services = x.services
        self._bucket = bucket
        self._prefix = prefix

    async def first_run(self, goal: str) -> Run | None:
        """The oldest unfinished run with this goal that may have changed some of the keys."""
        await self._services.metadata.current()
        for run in _runs(await self._services.metadata.bucket_document(self._bucket.id, DOCUMENT)):
            if run.goal == goal and (
                run.prefix.startswith(self._prefix) or self._prefix.startswith(run.prefix)
            ):
                return run
        return None

    async def begin(self, run: Run) -> None:
        """Record a run before its first change. Raises the errors of the metadata engine."""
        await self._replace([run])

    async def finish(self) -> None:
        """Forget the runs for these keys, unless the client is gone and does not get the way back.

        If this fails, the next undo with the same goal names both ways back.
        """
        connection = getattr(self._x.body, "source", None)  # another ASGI server does not show it
        if any(getattr(connection, state, False) for state in ("disconnected", "half_closed")):
            return
        with suppress(MetadataBusy, MetadataFull, MetadataUnavailable, Refused):
            await self._replace([])

    async def _replace(self, runs: list[Run]) -> None:
        services = self._services
        bucket = self._bucket.id
        while True:
            stored = await services.metadata.bucket_document(bucket, DOCUMENT)
            others = [run for run in _runs(stored) if not run.prefix.startswith(self._prefix)]
            kept = [run._asdict() for run in (*others, *runs)][-MAX_RUNS:]
            body = json.dumps(kept).encode() if kept else None
            if body == stored:
                return
            command = PutBucketDocument(
                **services.stamp(), bucket=bucket, name=DOCUMENT, body=body, replaces=digest(stored)
            )
            try:
                await services.metadata.apply(command)
            except Refused as refused:
                if refused.reason is not Reason.DOCUMENT_CHANGED:
                    raise
                await services.metadata.current()
            else:
                return


def _runs(document: bytes | None) -> list[Run]:
    return [Run(*map(run.get, Run._fields)) for run in json.loads(document or b"[]")]
