"""Concurrent commands, cancelled callers, and commands that are running when the engine stops."""

from __future__ import annotations

import asyncio
from typing import Any

import anyio
from bleepstore.metadata import Committed, Reason, Refused
from bleepstore.metadata import commands as c

from bleepstore_testing.kits.metadata.kit_store import KitBase, Store

TIMEOUT = 60.0
"""Seconds until a test gives up."""


async def outcomes(*calls: Any) -> tuple[list[Any], list[Reason]]:
    """Results and refusals of concurrent calls. Other errors are raised."""
    done = await asyncio.gather(*calls, return_exceptions=True)
    refusals = [result.reason for result in done if isinstance(result, Refused)]
    results = [result for result in done if not isinstance(result, Refused)]
    for result in results:
        if isinstance(result, BaseException):
            raise result
    return results, refusals


class RaceTests(KitBase):
    """Concurrent commands."""

    async def test_one_of_many_concurrent_creations_succeeds(self, store: Store) -> None:
        """Wire trap 33: ``If-None-Match: *`` is decided together with the commit."""
        bucket = await store.make_bucket()
        for number in range(5):
            calls = [
                store.put(bucket, f"k-{number}", etag=f"e-{i}", condition=c.Condition(if_none_match=True))
                for i in range(10)
            ]
            won, refusals = await outcomes(*calls)
            assert len(won) == 1
            assert refusals == [Reason.IF_NONE_MATCH] * 9
            assert (await store.object(bucket, f"k-{number}")).etag == won[0].etag

    async def test_one_of_two_replacements_of_one_etag_succeeds(self, store: Store) -> None:
        """Wire trap 33: two clients read the same ETag, and only one of them can write."""
        bucket = await store.make_bucket()
        await store.put(bucket, "k", etag="read")
        condition = c.Condition(if_match=("read",))
        won, refusals = await outcomes(
            store.put(bucket, "k", etag="one", condition=condition),
            store.put(bucket, "k", etag="two", condition=condition),
        )
        assert refusals == [Reason.IF_MATCH]
        assert (await store.object(bucket, "k")).etag == won[0].etag

    async def test_upload_completed_twice_at_once_is_one_object(self, store: Store) -> None:
        """Wire trap 41: both requests get the same result."""
        bucket = await store.make_bucket()
        upload = await store.begin_with_parts(bucket, "k")
        won, refusals = await outcomes(*(store.complete(bucket, upload, (1, 1)) for _ in range(2)))
        assert refusals == []
        assert won[0] == won[1]

    async def test_completion_and_a_part_at_once_agree(self, store: Store) -> None:
        """Wire trap 41: either the part comes first and completion is refused, or the part is refused."""
        bucket = await store.make_bucket()
        for number in range(5):
            upload = await store.begin(bucket, f"k-{number}")
            await store.part(upload, 1, size=1)
            _, refusals = await outcomes(
                store.part(upload, 1, size=2), store.complete(bucket, upload, (1, 1), generation=1)
            )
            assert refusals in ([Reason.NO_SUCH_UPLOAD], [Reason.UPLOAD_CHANGED])

    async def test_bucket_is_not_deleted_under_an_object(self, store: Store) -> None:
        """Either the object is refused, or the deletion because the bucket is not empty."""
        for number in range(5):
            bucket = await store.make_bucket(f"bucket-{number}")
            _, refusals = await outcomes(
                store.put(bucket, "k"), store.apply(c.DeleteBucket, bucket=bucket.id)
            )
            assert refusals in ([Reason.NO_SUCH_BUCKET], [Reason.BUCKET_NOT_EMPTY])

    async def test_one_of_many_creations_makes_the_bucket(self, store: Store) -> None:
        """The others are refused with the owner's id."""
        won, refusals = await outcomes(*(store.make_bucket("b", owner=f"o-{i}") for i in range(5)))
        assert refusals == [Reason.BUCKET_EXISTS] * 4
        assert await store.engine.bucket("b") == won[0]

    async def test_writes_at_once_are_all_kept(self, store: Store) -> None:
        """Each write has its own sequence number, and a read after its result sees it."""
        bucket = await store.make_bucket()

        async def write_and_read(number: int) -> int:
            made = await store.put(bucket, f"{number:04}")
            assert (await store.object(bucket, f"{number:04}")).seq == made.seq
            return made.seq

        seqs, _ = await outcomes(*(write_and_read(number) for number in range(200)))
        assert len(set(seqs)) == 200
        await store.reopen()
        assert len((await store.listing(bucket)).entries) == 200

    async def test_command_of_a_cancelled_caller_is_applied(self, store: Store) -> None:
        """If a client disconnects after its command was queued, the command still commits."""
        bucket = await store.make_bucket()
        calls = [asyncio.create_task(store.put(bucket, str(number))) for number in range(20)]
        for _ in range(self.turns_to_queue):
            await asyncio.sleep(0)
        for call in calls:
            call.cancel()
        await asyncio.gather(*calls, return_exceptions=True)
        with anyio.fail_after(TIMEOUT):
            for number in range(20):
                # The callers are cancelled, so that no event reports the end of their commands.
                while await store.find(bucket, str(number)) is None:  # noqa: ASYNC110
                    await asyncio.sleep(0.001)

    async def test_stop_finishes_what_was_queued(self, store: Store) -> None:
        """Every command gets its result, and every acknowledged write exists afterwards."""
        bucket = await store.make_bucket()
        calls = [asyncio.create_task(store.put(bucket, str(number))) for number in range(100)]
        for _ in range(self.turns_to_queue):
            await asyncio.sleep(0)
        await store.close()
        with anyio.fail_after(TIMEOUT):
            done = await asyncio.gather(*calls)
        assert all(isinstance(committed, Committed) for committed in done)
        await store.open()
        for number in range(100):
            await store.object(bucket, str(number))
