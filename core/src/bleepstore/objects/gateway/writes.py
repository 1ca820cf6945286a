"""Writes and deletes objects in the cloud, and keeps their rows in the local metadata consistent with it.

No transaction covers both places. So a write first records an *intent* in the metadata, which says what it
is about to do. A key has at most one intent. After a crash, the intent shows which object must be checked.
"""

# Terms:
#
# - The *cloud*, or *upstream*, stores the bytes. It can also be a served folder.
# - A *token* identifies a state of an object in the cloud, and `seq` a state of its row.
# - *Staged* data is received, but not visible under its key until it is *published*. Its *fingerprint* is a
#   digest, by which the write can be recognized in the cloud.
# - A *reservation* is the id of an intent. To *release* an intent is to end it and leave the row as it is.
#   To *resolve* it is to ask the cloud whether its write arrived, and to record or release it accordingly.
# - To *adopt* an object is to update its row after another program changed it in the cloud.
#
# A write or delete has three steps, and is acknowledged after the last:
#
# 1. Reserve: check the client's preconditions, record the intent, and get the token of the row.
# 2. Publish or delete in the cloud, on condition that the object still has this token.
#    - It has another token: adopt the object and begin again, up to MAX_ATTEMPTS times.
#    - The cloud refuses: discard the staged data, release the intent, and fail.
#    - No clear answer: discard the staged data and resolve the intent. If that fails too, the client gets
#      the error, the intent stays, and a background task keeps asking.
# 3. Commit the row, which ends the intent. Published data is kept even if this fails.
#
# These steps continue even if the client disconnects. Writes of the same key wait for each other: within a
# process by a lock, and between processes by the intent. So the last write wins as on S3, and a client gets
# an error for a conflict only if it sent a condition, or if the wait times out.
#
# Reads do not wait until the writer ends its intent. If the write has reached the cloud, they record it.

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
from bleepstore.metadata.commands import (
    CommitObject,
    CompleteUpload,
    Condition,
    Content,
    DeleteObject,
    Release,
    Reserve,
)
from bleepstore.objects.gateway.engines import Engines, attempts, blob_of
from bleepstore.objects.gateway.intent_resolution import (
    complete_if_published,
    resolve,
    resolve_if_interrupted,
)
from bleepstore.objects.gateway.key_locks import KeyLocks
from bleepstore.objects.gateway.lost_intents import (
    current_row,
    is_unrecorded,
    recorded_result,
    replaced_result,
)
from bleepstore.objects.gateway.ownership import MarkerWatch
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
from bleepstore.turns import shielded
from bleepstore.waiting_client import CLIENT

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
MIN_POLL_INTERVAL = 0.5
"""Seconds before the first background attempt to find out the result of a write."""
MAX_POLL_INTERVAL = 30.0
"""The longest pause between two such attempts."""
HEAD_START = 1000
"""For this many milliseconds, a read leaves an intent to its writer, which usually is about to commit."""
MAX_RESERVE_TIME = 45_000
"""A write that took more milliseconds to get its intent is given up. A cluster may release it after 60 s."""
REFUSALS = (AccessRefused, NotMounted, OutOfSpace, Unsupported, UploadConflict)
"""After one of these errors, the cloud is certainly unchanged."""
FAULTS = (StorageFault, Refused, MetadataBusy, MetadataFull, MetadataUnavailable)
"""These errors can leave an intent unresolved. It is then checked again later."""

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
        self.marker = MarkerWatch(engines.metadata, engines.storage)
        self._deletes = Slots(DELETES, spare=1)
        self._tasks: set[asyncio.Task[Any]] = set()
        self._unknown_results: set[tuple[int, str]] = set()
        """Bucket id and key of each write whose result ``_checker`` must still find out."""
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
                "interrupting %d writes to %s: the server will determine at its next startup which of them "
                "succeeded",
                len(self._tasks),
                self.engines.upstream,
            )
            for task in self._tasks:
                task.cancel()
            await asyncio.wait(self._tasks)

        # The checker stops last, because a write that fails would start it again.
        if self._checker is not None:
            self._checker.cancel()
            await asyncio.wait((self._checker,))
            self._checker = None

    async def finish(self, work: Coroutine[Any, Any, T]) -> T:
        """Run ``work`` to its end even if the caller is cancelled."""
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._finished)
        return await shielded(task)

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
        """Publish staged data and commit its row. If the write fails, unpublished data is discarded.

        Raises Refused, StorageFault and the errors of the metadata engine.
        """
        write = _Write(bucket, staged, fingerprint, command)
        try:
            await self.marker.confirm()  # again, because the body may have taken long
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
        """Attempt a write once. Returns ``None`` if another program changed the object: try again then."""
        command = write.command
        staged = write.staged
        with self.acting() as reservation:
            # The intent comes first. Otherwise a crash could leave new bytes under the old row and its ACL.
            expected = await self._reserve(reservation, write.fingerprint, command)
            try:
                blob = await staged.publish(expect=expected.token)
            except TokenMismatch:
                await self._release_for_retry(command, reservation)
            except REFUSALS:
                # Do not ask the cloud for the result: it may refuse this request for the same reason.
                write.ended = True
                await discard(staged)
                await self._release(command, reservation)
                raise
            except StorageFault:
                # The write may have arrived although its reply did not.
                write.ended = True
                outcome = await self._outcome(write.bucket, command, reservation, expected, staged)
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
                return await self._commit(write, command, expected)

        # Only a TokenMismatch leads here. The next attempt checks its preconditions against the new row.
        await self._adopt(write.bucket, command.key, expected)
        return None

    async def _commit(
        self, write: _Write, command: CommitObject | CompleteUpload, expected: Reserved
    ) -> Committed:
        """Record a published write, unless a read has already done so."""
        try:
            return result_of(command, await self._record(command))
        except Refused as refused:
            if refused.reason is not Reason.RESERVATION_LOST:
                raise

            # The intent has ended: a read has recorded this write, or the writer was taken for dead.
            if await is_unrecorded(self.engines, write.bucket, command, expected):
                await self._record_late_write(write, command, expected)
                raise  # other writes may have ignored this one, so its preconditions may not have held
            if isinstance(command, CompleteUpload):
                raise  # if a read had completed the upload, the command would have returned its result

        result = await recorded_result(self.engines, write.bucket, command, expected)
        if isinstance(result, Committed):
            return result
        return replaced_result(command)  # the write succeeded, and the object has changed again since

    async def _record_late_write(
        self, write: _Write, command: CommitObject | CompleteUpload, expected: Reserved
    ) -> None:
        """Record a write whose intent was released before its bytes arrived."""
        # Otherwise these bytes would be served with the ACL of the object that they replaced.
        log.warning("a write of %s reached %s after it was abandoned", command.key, self.engines.upstream)
        CLIENT.set(None)  # the bytes have arrived, even if their client has left
        command = replace(command, condition=Condition(), reservation=None)
        with self.acting() as reservation:
            await self._reserve(reservation, write.fingerprint, command)
            # Another write may have replaced the object while this one waited for the key.
            if await is_unrecorded(self.engines, write.bucket, command, expected):
                await self._record(replace(command, reservation=reservation))
            else:
                await self._release(command, reservation)

    @uninterrupted
    async def delete(self, bucket: BucketRecord, command: DeleteObject) -> Deleted:
        """Delete an object in the cloud and then its row. Raises the errors of :meth:`write`."""
        await self.marker.confirm()
        async with self._deletes, self.keys.hold((bucket.id, command.key)):
            if command.match:  # this precondition may compare the date of the row, which must be current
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
                        return Deleted(was_there=False)  # without a row, nothing is deleted in the cloud

                    try:
                        await self.storage.delete(expected.blob, token=expected.token)
                    except TokenMismatch:
                        await self._release_for_retry(command, reservation)
                    except REFUSALS:
                        await self._release(command, reservation)
                        raise
                    except StorageFault:
                        # The delete may have arrived although its reply did not.
                        outcome = await self._outcome(bucket, command, reservation, expected)
                        if isinstance(outcome, Deleted):
                            return outcome
                        raise
                    else:
                        command = replace(command, reservation=reservation)
                        return await self._commit_delete(bucket, command, expected)

                # Only a TokenMismatch leads here.
                await self._adopt(bucket, command.key, expected)
        raise self._keeps_changing(command.key)

    async def _commit_delete(
        self, bucket: BucketRecord, command: DeleteObject, expected: Reserved
    ) -> Deleted:
        """Delete the row of an object that the cloud has deleted, unless a read has already done so."""
        try:
            deleted: Deleted = await self._record(command)
        except Refused as refused:
            if refused.reason is not Reason.RESERVATION_LOST:
                raise
            row = await current_row(self.engines, bucket, command.key)
            if row is not None and row.seq == expected.seq:
                raise  # the intent was released, so the next read deletes the row
            return Deleted(was_there=True)
        return deleted

    def _keeps_changing(self, key: str) -> Unavailable:
        return Unavailable(f"{key}: other programs keep changing this object in {self.engines.upstream}")

    # --- intents ----------------------------------------------------------------------------------------

    @contextlib.contextmanager
    def acting(self) -> Iterator[str]:
        """Yield a new reservation. During the block, this process regards its write as in progress."""
        reservation = self.engines.new_id()
        self.engines.active.add(reservation)
        try:
            yield reservation
        finally:
            self.engines.active.discard(reservation)

    async def _reserve(
        self, reservation: str, fingerprint: str, command: CommitObject | CompleteUpload | DeleteObject
    ) -> Reserved:
        began = self.engines.clock()
        expected: Reserved = await self.reserve(Reserve, reservation, fingerprint, command, command.key)
        if self.engines.clock() - began > MAX_RESERVE_TIME:
            # The process stood still. If its intent is released by now, it would publish a late write.
            await self._release(command, reservation)
            raise Unavailable(f"{command.key}: the server stalled during this write")
        return expected

    async def reserve(
        self, kind: type[Any], reservation: str, fingerprint: str, command: Any, *keys: str
    ) -> Any:
        """Wait for other writes of the keys, check the preconditions of a command, and record the intent.

        Raises Refused, Unavailable.
        """
        holder = self.engines.metadata.holder
        async for is_last_attempt in attempts():
            try:
                return await self.engines.apply(
                    kind, reservation=reservation, holder=holder, fingerprint=fingerprint, command=command
                )
            except Refused as refused:
                if refused.reason is not Reason.HELD or is_last_attempt:
                    raise

            # Another intent holds a key. Its writer may have died, and would then never end it.
            for key in keys:
                await self.settle(command.bucket, key)
        raise AssertionError("unreachable")

    async def settle(self, bucket: int, key: str) -> Intent | None:
        """Resolve the intent of a key, or return it if its write is still in progress."""
        intent = await self.engines.metadata.intent(bucket, key)
        if intent is None or await resolve_if_interrupted(self.engines, intent):
            return None
        return intent

    async def _settle_for_read(self, row: ObjectRecord, *, is_last_attempt: bool) -> Intent | None:
        """Complete the intent of a key if its write has reached the cloud. Return it if a read must wait."""
        intent = await self.engines.metadata.intent(row.bucket, row.key)
        if intent is None or intent.seq != row.seq:
            return intent

        # The clock of another node may be ahead.
        is_new = abs(self.engines.clock() - intent.at) < HEAD_START
        if is_new and not is_last_attempt:
            return intent

        blob = blob_of(row)
        upstream = await self.storage.stat(blob.name)
        if upstream is not None and self.storage.is_at(blob, upstream):
            return None  # the old object can be read, and the intent stays because its write may still arrive
        if await complete_if_published(self.engines, intent, upstream):
            return None
        # These bytes may be a part of the write, such as a pending copy. They must not get the old ACL.
        return await self.settle(row.bucket, row.key)

    async def _release(self, command: CommitObject | CompleteUpload | DeleteObject, reservation: str) -> bool:
        """Release an intent, and return whether it still existed."""
        existed: bool = await self.engines.apply(
            Release, bucket=command.bucket, key=command.key, reservation=reservation
        )
        return existed

    async def _release_for_retry(
        self, command: CommitObject | CompleteUpload | DeleteObject, reservation: str
    ) -> None:
        """Release the intent after a TokenMismatch. Raises Unavailable if the intent has already ended."""
        if not await self._release(command, reservation):
            # The cloud may have refused only the SDK's second attempt, and a read has recorded the first.
            raise Unavailable(f"{command.key}: the result of this write is unknown")

    async def _record(self, command: CommitObject | CompleteUpload | DeleteObject) -> Any:
        """Commit the row for a change of the cloud. After a fault, the intent is resolved later."""
        try:
            return await self.engines.record(command)
        except FAULTS:
            self.check_later(command.bucket, command.key)
            raise

    async def _outcome(
        self,
        bucket: BucketRecord,
        command: CommitObject | CompleteUpload | DeleteObject,
        reservation: str,
        expected: Reserved,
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
                    try:
                        return await resolve(self.engines, intent)
                    except Refused as refused:
                        if refused.reason is not Reason.RESERVATION_LOST:
                            raise

                # A read or another process has ended the intent, so the row shows the result.
                return await recorded_result(self.engines, bucket, command, expected)
        except (*FAULTS, TimeoutError) as fault:
            log.warning(
                "cannot tell whether a write of %s succeeded, will query %s again: %s",
                command.key,
                self.engines.upstream,
                str(fault) or "no response",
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
            for bucket, key in list(self._unknown_results):
                try:
                    await self.settle(bucket, key)
                except FAULTS as fault:
                    log.info("still cannot tell whether a write of %s succeeded: %s", key, fault)
                else:
                    self._unknown_results.discard((bucket, key))

    # --- changes by other programs ----------------------------------------------------------------------

    async def _adopt(self, bucket: BucketRecord, key: str, expected: Reserved) -> None:
        name = expected.blob or self.storage.name_of(bucket.name, key)
        await adopt(self.engines, name, bucket=bucket.id, key=key, seq=expected.seq, owner=bucket.owner)

    async def _was_stale(self, bucket: BucketRecord, key: str, refused: Refused) -> bool:
        """Return whether a precondition failed because the row was stale. The row is then updated."""
        if refused.reason not in (Reason.IF_MATCH, Reason.IF_NONE_MATCH):
            return False
        row = await current_row(self.engines, bucket, key)
        if row is None:
            return False
        renewed = await self.renew(bucket, row)
        return renewed is None or renewed.seq != row.seq

    async def _update_if_rewritten(self, bucket: BucketRecord, key: str) -> None:
        """Update the row if another program wrote the same bytes again. Raises as :meth:`renew`."""
        if not self.storage.repeats_tokens:
            return  # the object has a new token, so the cloud refuses the delete
        row = await current_row(self.engines, bucket, key)
        if row is not None:
            await self.renew(bucket, row)

    @uninterrupted
    async def renew(self, bucket: BucketRecord, stale: ObjectRecord) -> ObjectRecord | None:
        """Update a row that may not match the cloud. Returns the new record, or ``None`` if it was deleted.

        Raises StorageFault and the errors of the metadata engine.
        """
        key = stale.key
        # This is not the lock of the writes, which call this method while they hold theirs.
        async with self.keys.hold(("renew", bucket.id, key)):
            async for is_last_attempt in attempts():
                # Read the intent before the row: a write that ends in between has changed the row.
                intent = await self._settle_for_read(stale, is_last_attempt=is_last_attempt)
                row = await current_row(self.engines, bucket, key)
                if row is None:
                    return None
                if (row.seq, row.token) != (stale.seq, stale.token):
                    return row
                if intent is not None:
                    continue  # a write is in progress, and its bytes must not be adopted with the old ACL

                name = row.blob or self.storage.name_of(bucket.name, key)
                upstream = await self.storage.stat(name)
                if upstream is not None and self.storage.is_at(blob_of(row), upstream):
                    return row  # it matches the cloud after all
                # The next attempt reads the adopted row.
                await adopt(self.engines, name, bucket=bucket.id, key=key, seq=row.seq)
        raise Unavailable(f"{key}: another write of this object is in progress")
