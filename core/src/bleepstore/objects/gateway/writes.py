"""The gateway of one process: all writes and deletes of objects in the cloud, and updates of stale metadata.

After Reserve, a write continues even if its client disconnects. Writes of the same key wait for each other:
within a process by a lock, and between processes by the intent. So the last write wins as on S3, and a client
gets an error for a conflict only if it sent a condition.
"""

from __future__ import annotations

import asyncio
import contextlib
import functools
import logging
from collections.abc import Callable, Coroutine, Iterator
from dataclasses import dataclass, replace
from typing import Any, Concatenate, ParamSpec, TypeVar

from bleepstore.backoff import Backoff
from bleepstore.metadata import (
    BucketRecord,
    Committed,
    Deleted,
    Intent,
    MetadataBusy,
    MetadataFull,
    MetadataUnavailable,
    ObjectRecord,
    Reason,
    Refused,
    Reserved,
)
from bleepstore.metadata.commands import CommitObject, CompleteUpload, Content, DeleteObject, Release, Reserve
from bleepstore.objects.gateway.engines import Engines, attempts, blob_of
from bleepstore.objects.gateway.intent_resolution import resolve, resolve_if_interrupted
from bleepstore.objects.gateway.key_locks import KeyLocks
from bleepstore.objects.gateway.upstream_changes import adopt
from bleepstore.objects.gateway.upstream_encryption import as_reported, result_of
from bleepstore.shares import Slots
from bleepstore.storage import (
    AccessRefused,
    NotMounted,
    OutOfSpace,
    StorageFault,
    TokenMismatch,
    Unavailable,
    Unsupported,
    UploadConflict,
)
from bleepstore.storage.native import NativeStaged

P = ParamSpec("P")
T = TypeVar("T")

MAX_ATTEMPTS = 6
"""How often a write is attempted if other programs change the object in the cloud at the same time."""
DELETES = 32
"""Maximum of concurrent deletes. DeleteObjects can request a thousand."""
GRACE = 30.0
"""How many seconds writes in progress have when the server stops."""
OUTCOME_TIMEOUT = 3.0
"""How many seconds a client whose write failed waits until its data is removed and the result is known."""
MIN_POLL_INTERVAL, MAX_POLL_INTERVAL = FIRST_POLL_INTERVAL, LONGEST_POLL_INTERVAL = 0.5, 30.0  # old names
"""Seconds between two attempts to find out the result of a write."""
REFUSALS = (AccessRefused, NotMounted, OutOfSpace, Unsupported, UploadConflict)
"""After one of these errors, the cloud is certainly unchanged."""
FAULTS = (StorageFault, Refused, MetadataBusy, MetadataFull, MetadataUnavailable)

log = logging.getLogger("bleepstore.objects")


@dataclass(slots=True)
class _Write:
    bucket: BucketRecord
    staged: NativeStaged
    fingerprint: str
    command: CommitObject | CompleteUpload
    ended: bool = False
    """Whether ``staged`` was published or discarded."""


async def discard(staged: NativeStaged) -> None:
    """Remove the data of a failed write. If the cloud does not answer, the client does not wait for it."""
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(OUTCOME_TIMEOUT):
            await staged.discard()


def uninterrupted(
    work: Callable[Concatenate[Gateway, P], Coroutine[Any, Any, T]],
) -> Callable[Concatenate[Gateway, P], Coroutine[Any, Any, T]]:
    """Decorate a function so that it runs to its end even if its caller is cancelled."""

    @functools.wraps(work)
    async def run(gateway: Gateway, /, *args: P.args, **options: P.kwargs) -> T:
        return await gateway.finish(work(gateway, *args, **options))

    return run


class Gateway:
    def __init__(self, engines: Engines) -> None:
        self.engines = engines
        self.storage = engines.storage
        self.keys = KeyLocks()
        self._deletes = Slots(DELETES, spare=1)
        self._tasks: set[asyncio.Task[Any]] = set()
        self._unknown_results: set[tuple[int, str]] = set()
        self._checker: asyncio.Task[None] | None = None

    async def stop(self) -> None:
        """Wait up to GRACE seconds for writes in progress, and cancel the others. Idempotent.

        The intents of cancelled writes stay. The next process resolves them.
        """
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(GRACE):
                while self._tasks:
                    await asyncio.wait(self._tasks)
        if self._tasks:
            log.warning(
                "interrupting %d writes to %s: the next start finds out which of them succeeded",
                len(self._tasks),
                self.engines.upstream,
            )
            for task in self._tasks:
                task.cancel()
            await asyncio.wait(self._tasks)
        if self._checker is not None:
            self._checker.cancel()
            await asyncio.wait((self._checker,))
            self._checker = None

    async def finish(self, work: Coroutine[Any, Any, T]) -> T:
        """Run ``work`` to its end even if the caller is cancelled."""
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._finished)
        return await asyncio.shield(task)

    def _finished(self, task: asyncio.Task[Any]) -> None:
        self._tasks.discard(task)
        if not task.cancelled():
            task.exception()  # else asyncio logs it as never retrieved if the caller was cancelled

    # --- writes -----------------------------------------------------------------------------------------

    @uninterrupted
    async def write(
        self,
        bucket: BucketRecord,
        staged: NativeStaged,
        fingerprint: str,
        command: CommitObject | CompleteUpload,
    ) -> Committed:
        """Publish sealed data and commit it. A write that fails leaves no data behind.

        Raises Refused, StorageFault and the errors of the metadata engine.
        """
        write = _Write(bucket, staged, fingerprint, command)
        try:
            async with self.keys.hold((bucket.id, command.key)):
                for _ in range(MAX_ATTEMPTS):
                    try:
                        committed = await self._publish(write)
                    except Refused as refused:
                        if not await self._was_stale(bucket, command.key, refused):
                            raise
                    else:
                        if committed is not None:
                            return committed
            raise self._keeps_changing(command.key)
        except Exception:
            # Keep published data even if its row failed: it has already replaced the old object.
            if not write.ended:
                await discard(staged)
            raise

    async def _publish(self, write: _Write) -> Committed | None:
        """Attempt a write once. ``None``: another program changed the object, and its row is now updated."""
        command, staged = write.command, write.staged
        with self.acting() as reservation:
            expected = await self._reserve(reservation, write.fingerprint, command)
            try:
                blob = await staged.publish(expect=expected.token)
            except TokenMismatch:
                await self._release(command, reservation)
            except REFUSALS:
                # Do not ask the cloud for the result: it may refuse this request for the same reason.
                write.ended = True
                await discard(staged)
                await self._release(command, reservation)
                raise
            except StorageFault:
                write.ended = True
                outcome = await self._outcome(command, reservation, staged)
                if isinstance(outcome, Committed):
                    return outcome
                raise
            else:
                write.ended = True
                await staged.settle()
                content = Content(size=blob.size, blob=blob.name, token=blob.token)
                if self.storage.repeats_tokens:
                    # Reads compare the date of the row with that in the cloud, which must not be later.
                    command = replace(command, at=self.engines.clock())
                if isinstance(command, CommitObject):
                    command = as_reported(command, staged.reported_encryption)
                command = replace(command, content=content, reservation=reservation)
                return result_of(command, await self._record(command))
        await self._adopt(write.bucket, command.key, expected)
        return None

    @uninterrupted
    async def delete(self, bucket: BucketRecord, command: DeleteObject) -> Deleted:
        """Delete an object in the cloud and then its row. Raises the errors of :meth:`write`."""
        async with self._deletes, self.keys.hold((bucket.id, command.key)):
            if command.match:  # from a lifecycle rule, which used the date of the row
                await self._update_if_rewritten(bucket, command.key)
            for _ in range(MAX_ATTEMPTS):
                with self.acting() as reservation:
                    try:
                        expected = await self._reserve(reservation, "", command)
                    except Refused as refused:
                        if not await self._was_stale(bucket, command.key, refused):
                            raise
                        continue
                    if expected.blob is None:
                        return Deleted(was_there=False)
                    try:
                        await self.storage.delete(expected.blob, token=expected.token)
                    except TokenMismatch:
                        await self._release(command, reservation)
                    except REFUSALS:
                        await self._release(command, reservation)
                        raise
                    except StorageFault:
                        outcome = await self._outcome(command, reservation)
                        if isinstance(outcome, Deleted):
                            return outcome
                        raise
                    else:
                        deleted: Deleted = await self._record(replace(command, reservation=reservation))
                        return deleted
                await self._adopt(bucket, command.key, expected)
        raise self._keeps_changing(command.key)

    def _keeps_changing(self, key: str) -> Unavailable:
        return Unavailable(f"{key}: other programs keep changing this object in {self.engines.upstream}")

    # --- intents ----------------------------------------------------------------------------------------

    @contextlib.contextmanager
    def acting(self) -> Iterator[str]:
        """Yield the name for an intent that this process does not resolve during the block."""
        reservation = self.engines.new_id()
        self.engines.active.add(reservation)
        try:
            yield reservation
        finally:
            self.engines.active.discard(reservation)

    async def _reserve(
        self, reservation: str, fingerprint: str, command: CommitObject | CompleteUpload | DeleteObject
    ) -> Reserved:
        expected: Reserved = await self.reserve(Reserve, reservation, fingerprint, command, command.key)
        return expected

    async def reserve(
        self, kind: type[Any], reservation: str, fingerprint: str, command: Any, *keys: str
    ) -> Any:
        """Wait for other writes of the keys, check the preconditions of a command, and record the intent.

        Raises Refused, Unavailable.
        """
        holder = self.engines.metadata.holder
        async for last in attempts():
            try:
                return await self.engines.apply(
                    kind, reservation=reservation, holder=holder, fingerprint=fingerprint, command=command
                )
            except Refused as refused:
                if refused.reason is not Reason.HELD or last:
                    raise
            for key in keys:
                await self.settle(command.bucket, key)
        raise AssertionError("unreachable")

    async def settle(self, bucket: int, key: str) -> Intent | None:
        """Resolve the intent of a key, or return it if its write is still in progress."""
        intent = await self.engines.metadata.intent(bucket, key)
        if intent is None or await resolve_if_interrupted(self.engines, intent):
            return None
        return intent

    async def _release(self, command: CommitObject | CompleteUpload | DeleteObject, reservation: str) -> None:
        await self.engines.apply(Release, bucket=command.bucket, key=command.key, reservation=reservation)

    async def _record(self, command: CommitObject | CompleteUpload | DeleteObject) -> Any:
        try:
            return await self.engines.record(command)
        except FAULTS:
            self.check_later(command.bucket, command.key)
            raise

    async def _outcome(
        self,
        command: CommitObject | CompleteUpload | DeleteObject,
        reservation: str,
        staged: NativeStaged | None = None,
    ) -> Committed | Deleted | None:
        """The result of a write that the cloud did not answer. ``None``: it failed, or is unknown."""
        try:
            async with asyncio.timeout(OUTCOME_TIMEOUT):
                if staged is not None:
                    # Discard unpublished data first, so that the object cannot change after the check below.
                    await staged.discard()
                intent = await self.engines.metadata.intent(command.bucket, command.key)
                if intent is not None and intent.reservation == reservation:
                    return await resolve(self.engines, intent)
        except (*FAULTS, TimeoutError) as fault:
            log.warning(
                "cannot tell whether a write of %s succeeded, will ask %s again: %s",
                command.key,
                self.engines.upstream,
                str(fault) or "no answer",
            )
            self.check_later(command.bucket, command.key)
        return None

    def check_later(self, bucket: int, key: str) -> None:
        """Check repeatedly in the background whether the write of a key succeeded."""
        self._unknown_results.add((bucket, key))
        if self._checker is None or self._checker.done():
            self._checker = asyncio.create_task(self._check_unknown_results(), name="outcomes")

    async def _check_unknown_results(self) -> None:
        backoff = Backoff(MIN_POLL_INTERVAL, MAX_POLL_INTERVAL)
        while self._unknown_results:
            await asyncio.sleep(backoff.next_delay())
            for place in list(self._unknown_results):
                try:
                    await self.settle(*place)
                except FAULTS as fault:
                    log.info("still cannot tell whether a write of %s succeeded: %s", place[1], fault)
                else:
                    self._unknown_results.discard(place)

    # --- what others changed ----------------------------------------------------------------------------

    async def _adopt(self, bucket: BucketRecord, key: str, expected: Reserved) -> None:
        name = expected.blob or self.storage.name_of(bucket.name, key)
        await adopt(self.engines, name, bucket=bucket.id, key=key, seq=expected.seq, owner=bucket.owner)

    async def _was_stale(self, bucket: BucketRecord, key: str, refused: Refused) -> bool:
        """Return whether a precondition failed because the row was stale. The row is then updated."""
        if refused.reason not in (Reason.IF_MATCH, Reason.IF_NONE_MATCH):
            return False
        _, found = await self.engines.metadata.object(bucket.name, key)
        if found is None or found.bucket != bucket.id:
            return False
        now = await self.renew(bucket, found)
        return now is None or now.seq != found.seq

    async def _update_if_rewritten(self, bucket: BucketRecord, key: str) -> None:
        """Update the row if another program wrote the same bytes again. Raises as :meth:`renew`."""
        if not self.storage.repeats_tokens:
            return  # the object has a new token, so the cloud refuses the delete
        _, row = await self.engines.metadata.object(bucket.name, key)
        if row is not None and row.bucket == bucket.id:
            await self.renew(bucket, row)

    @uninterrupted
    async def renew(self, bucket: BucketRecord, found: ObjectRecord) -> ObjectRecord | None:
        """Update a row after the cloud was found in another state, and return the new record.

        ``None``: the object was deleted. Raises StorageFault and the errors of the metadata engine.
        """
        metadata, key = self.engines.metadata, found.key
        async with self.keys.hold(("renew", bucket.id, key)):
            async for last in attempts():
                # Read the intent before the row: a write that ends in between has changed the row.
                intent = await self.settle(bucket.id, key)
                _, now = await metadata.object(bucket.name, key)
                if now is None or now.bucket != bucket.id:
                    return None
                if (now.seq, now.token) != (found.seq, found.token):
                    return now
                if intent is None:
                    name = now.blob or self.storage.name_of(bucket.name, key)
                    upstream = await self.storage.stat(name)
                    if upstream is not None and self.storage.is_at(blob_of(now), upstream):
                        return now
                    await adopt(self.engines, name, bucket=bucket.id, key=key, seq=now.seq)
                elif last:
                    break
        raise Unavailable(f"{key}: another write of this object is in progress")
