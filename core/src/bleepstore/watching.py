"""Lets an operation send the events of its bucket to a client while the client is connected.

No target or sink is configured. The handler calls :func:`watch_bucket`, and returns a ``Reply`` with
``endless=True`` whose body reads the watch and closes it.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Protocol

from bleepstore.events import Event
from bleepstore.exchange import Exchange
from bleepstore.metadata import BucketRecord


class Watch(Protocol):
    """The later events of a bucket, in order and without gaps, from all workers and nodes."""

    bucket: BucketRecord
    """The bucket of the events that the last :meth:`read` returned."""

    async def read(self, seconds: float) -> Sequence[Event] | None:
        """The next events, all of one bucket; empty if none happened in time. ``None``: end the reply.

        The request is authorized again after the events happened. An event has ``headers`` only if the
        caller may read the object, and names its writer only if the caller may configure notifications.

        The watch ends if the caller has lost the right, the bucket was deleted, the client is gone or too
        slow, events were lost, or the server stops.

        The events count for the memory of the caller's listeners until the next call: send them first.
        """

    async def aclose(self) -> None:
        """End the watch. Always call it."""


async def watch_bucket(
    x: Exchange, *, prefix: str = "", wants: Callable[[Event], bool] | None = None
) -> Watch:
    """Begin to watch ``x.bucket``. The ``prefix`` of keys and ``wants`` select events.

    If the operation loads no bucket, all buckets are watched, which only the first account and its users may
    do. Then ``s3:BucketCreated:*`` and ``s3:BucketRemoved:*`` are events too, with an empty key.

    Raises S3Error AccessDenied if a policy denies the listing of ``prefix``, NotImplemented if the engine or
    a node of the cluster cannot do it, and SlowDown for too many listeners. Raises errors of the engine.
    """
    from bleepstore.s3.listeners.bucket_listener import BucketListener

    listener = BucketListener(x, prefix, wants)
    await listener.start()
    return listener
