"""Garbage, references to blobs, and events for sinks."""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

from bleepstore.events import Event, Origin
from bleepstore.metadata import AgedVersion, Attributes, ObjectProperties, Reason, VersionEntry
from bleepstore.metadata import commands as c
from bleepstore.metadata.version_ids import VERSIONING

from bleepstore_testing.kits.metadata.kit_store import OWNER, KitBase, Store, refused
from bleepstore_testing.kits.metadata.version_tests import versions


class UpkeepTests(KitBase):
    """What background tasks need from an engine."""

    async def test_garbage_comes_oldest_first_until_it_is_forgotten(self, store: Store) -> None:
        """Garbage that was not removed is returned again, also after a restart."""
        bucket = await store.make_bucket()
        for number in range(5):
            await store.put(bucket, "k", blob=f"old-{number}")
        dropped = await store.engine.garbage(10)
        assert [found.blob for found in dropped] == ["old-0", "old-1", "old-2", "old-3"]
        assert [found.seq for found in dropped] == sorted({found.seq for found in dropped})
        assert await store.engine.garbage(2) == dropped[:2]
        await store.forget("old-0", "old-2")
        await store.reopen()
        assert await store.garbage() == ["old-1", "old-3"]

    async def test_reads_are_current_and_the_only_node_ends_garbage(self, store: Store) -> None:
        """With one node, ``current`` does not wait, and one removal ends the garbage record."""
        bucket = await store.make_bucket()
        for number in range(3):
            await store.put(bucket, "k", blob=f"old-{number}")
        await store.engine.current()
        assert store.engine.runs_store_tasks is store.engine.is_writer
        assert await store.garbage() == ["old-0", "old-1"]
        await store.engine.forget_garbage(
            c.ForgetGarbage(**store.stamp(), blobs=("old-0",)), everywhere=False
        )
        assert await store.garbage() == ["old-1"]

    async def test_versions_come_with_all_that_lifecycle_rules_look_at(self, store: Store) -> None:
        """They are sorted by key, and a page can end anywhere."""
        bucket = await store.make_bucket()
        await store.put(await store.make_bucket("other"), "a")
        attributes = Attributes(storage_class="STANDARD_IA")
        properties = ObjectProperties(owner=OWNER, tags=b"k=v", attributes=attributes)
        made = {key: await store.put(bucket, key, properties=properties) for key in ("a/é", "b", "a", "a/z")}

        async def pages(prefix: str, limit: int) -> list[AgedVersion]:
            found: list[AgedVersion] = []
            after = ("", 0)
            while page := await store.engine.aged_versions(
                bucket.id, prefix=prefix, after=after, limit=limit
            ):
                found += page
                after = found[-1].key, found[-1].seq
            return found

        for prefix, keys in (("", ["a", "a/z", "a/é", "b"]), ("a/", ["a/z", "a/é"]), ("c", [])):
            for limit in (1, 2, 10):
                assert await pages(prefix, limit) == [
                    AgedVersion(key, made[key].seq, None, 10, made[key].modified, b"k=v", "STANDARD_IA")
                    for key in keys
                ]

    async def test_copied_versions_are_those_of_a_listing(self, store: Store, tmp_path: Path) -> None:
        """An engine may also be unable to copy them."""
        bucket = await store.make_bucket(documents={VERSIONING: b"Enabled"})
        await store.put(await store.make_bucket("other"), "a/1")
        for key in ("a/2", "a/1", "b", "a", "a/1"):
            await store.put(bucket, key)
        await store.delete(bucket, "a/2")
        for older, prefix in ((False, ""), (True, ""), (True, "a/")):
            file = tmp_path / f"{older}{len(prefix)}"
            if not await store.engine.copy_versions(bucket.id, file, prefix=prefix, older=older):
                assert not file.exists()
                return
            listing = await versions(store, bucket, prefix=prefix)
            with closing(sqlite3.connect(file)) as copied:
                rows = copied.execute("SELECT key, seq, version, latest, marker FROM versions ORDER BY rowid")
                assert [(key.decode(), *others) for key, *others in rows] == [
                    entry[:5]
                    for entry in listing.entries
                    if isinstance(entry, VersionEntry) and (older or (entry.is_latest and not entry.marker))
                ]

    async def test_object_is_deleted_in_the_state_that_was_seen_alone(self, store: Store) -> None:
        """Lifecycle rules must not delete an object that a client has written since."""
        bucket = await store.make_bucket()
        seen = await store.put(bucket, "k")
        now = await store.put(bucket, "k")
        with refused(Reason.IF_MATCH):
            await store.delete(bucket, "k", match={"seq": seen.seq})
        assert await store.delete(bucket, "k", match={"seq": now.seq})
        with refused(Reason.NO_SUCH_KEY):
            await store.delete(bucket, "k", match={"seq": now.seq})

    async def test_storage_class_changes_and_nothing_else(self, store: Store) -> None:
        """The storage class is one of the attributes, and the others stay."""
        bucket = await store.make_bucket()
        attributes = Attributes(headers={"content-type": "text/ü"}, metadata={"b": "1", "a": "2"})
        before = await store.new_object(
            bucket, "k", properties=ObjectProperties(owner=OWNER, attributes=attributes)
        )
        await store.put_document(bucket, "k", "class", b"STANDARD_IA", seq=before.seq)
        after = await store.object(bucket, "k")
        assert after.properties.attributes.storage_class == "STANDARD_IA"
        after.properties.attributes.storage_class = "STANDARD"
        assert after == before

    async def test_reading_holds_back_what_is_dropped_meanwhile(self, store: Store) -> None:
        """A download must find every blob that its object had at the beginning."""
        bucket = await store.make_bucket()
        await store.put(bucket, "k", blob="read")
        with store.engine.reading():
            await store.put(bucket, "k", blob="next")
            assert await store.garbage() == []
        assert await store.garbage() == ["read"]

    async def test_readings_overlap(self, store: Store) -> None:
        """Reads can end in any order."""
        bucket = await store.make_bucket()
        first = store.engine.reading()
        second = store.engine.reading()
        await store.put(bucket, "k", blob="1")
        with first:
            await store.put(bucket, "k", blob="2")
            with second:
                await store.put(bucket, "k", blob="3")
            assert await store.garbage() == []
        assert await store.garbage() == ["1", "2"]
        third = store.engine.reading()
        fourth = store.engine.reading()
        third.__enter__()
        await store.put(bucket, "k", blob="4")
        fourth.__enter__()
        third.__exit__(None, None, None)
        await store.put(bucket, "k", blob="5")
        assert "4" not in await store.garbage()
        fourth.__exit__(None, None, None)
        assert await store.garbage() == ["1", "2", "3", "4"]

    async def test_reading_ends_when_the_body_fails(self, store: Store) -> None:
        """A reading that never ends would keep the garbage for ever."""
        bucket = await store.make_bucket()
        await store.put(bucket, "k", blob="read")
        with suppress(ConnectionError), store.engine.reading():
            await store.delete(bucket, "k")
            raise ConnectionError("the client is gone")
        assert await store.garbage() == ["read"]

    async def test_known_blobs_are_those_that_any_row_names(self, store: Store) -> None:
        """Blobs of objects, of unfinished parts, and of garbage."""
        bucket = await store.make_bucket()
        await store.put(bucket, "k", blob="current")
        await store.put(bucket, "gone", blob="dropped")
        await store.put(bucket, "gone", blob="forgotten")
        await store.delete(bucket, "gone")
        await store.forget("forgotten")
        await store.begin_with_parts(bucket, "m", {"part": 10})
        asked = ["current", "dropped", "forgotten", "part", "stranger"]
        assert await store.engine.known(asked) == {"current", "dropped", "part"}
        assert await store.engine.known([]) == set()

    # --- scrub ------------------------------------------------------------------------------------------

    async def test_blobs_are_all_that_rows_need(self, store: Store) -> None:
        """Each blob has its whole size, and garbage is omitted."""
        bucket = await store.make_bucket()
        await store.put(bucket, "k", blob="dropped")
        await store.put(bucket, "k", blob="current", size=11)
        upload = await store.begin_with_parts(bucket, "m", {"part": 12})
        await store.copy_part(upload, 2, await store.object(bucket, "k"), 3, 4)
        done = await store.begin(bucket, "n")
        await store.part(done, 4, blob="done", size=13)
        await store.complete(bucket, done, (4, 4))
        found = {(blob.name, blob.size) async for blob in store.engine.blobs()}
        assert found == {("current", 11), ("part", 12), ("done", 13)}

    async def test_blobs_come_by_the_ends_of_their_names(self, store: Store) -> None:
        """Any division into ranges returns all blobs, each in one range."""
        bucket = await store.make_bucket()
        names = {f"{n:030x}{ending}" for n, ending in enumerate(("00", "0f", "10", "7f", "80", "a9", "ff"))}
        for number, name in enumerate(sorted(names)):
            upload = await store.begin(bucket, f"m{number}")
            if number % 2:
                await store.part(upload, 1, blob=name)
            else:
                await store.put(bucket, f"k{number}", blob=name)
        slices = (range(0x10), range(0x10, 0x80), range(0x80, 0xFF), range(0xFF, 0x100))
        found = [{blob.name async for blob in store.engine.blobs(slice)} for slice in slices]
        assert [len(part) for part in found] == [2, 2, 2, 1]
        assert set().union(*found) == names
        assert {name[-2:] for name in found[1]} == {"10", "7f"}

    async def test_holders_are_whatever_names_a_blob_now(self, store: Store) -> None:
        """Objects, their copies, segment lists, and parts of unfinished uploads."""
        bucket = await store.make_bucket()
        other = await store.make_bucket("other")
        await store.put(bucket, "k", blob="one")
        await store.put(bucket, "gone", blob="dropped")
        await store.delete(bucket, "gone")
        source = await store.object(bucket, "k")
        await store.copy(other, "copy", source)
        done = await store.begin(bucket, "list")
        await store.copy_part(done, 1, source, 0, 5)
        await store.part(done, 2, blob="two")
        await store.complete(bucket, done, (1, 2))
        upload = await store.begin(other, "m")
        await store.copy_part(upload, 7, source, 5, 5)
        held = await store.engine.holders(["one", "two", "dropped", "stranger"])
        assert {(found.blob, found.bucket, found.key, found.upload) for found in held} == {
            ("one", "bucket", "k", None),
            ("one", "other", "copy", None),
            ("one", "bucket", "list", None),
            ("two", "bucket", "list", None),
            ("one", "other", "m", upload.id),
        }
        assert len(held) == 5
        assert list(await store.engine.holders([])) == []

    # --- events -----------------------------------------------------------------------------------------

    async def test_events_are_kept_for_sinks_that_follow(self, store: Store) -> None:
        """Events are stored from then on, in order."""
        bucket = await store.make_bucket()
        await store.put(bucket, "before")
        await store.apply(c.FollowEvents, sinks=("kit",))
        put = await store.put(bucket, "k", size=5, etag="e")
        at = store.now
        await store.copy(bucket, "copy", await store.object(bucket, "k"))
        await store.delete(bucket, "k")
        await store.new_multipart(bucket, "m")
        events = await store.engine.events("kit", 100)
        assert events[0] == Event(
            seq=put.seq,
            name="s3:ObjectCreated:Put",
            bucket="bucket",
            key="k",
            size=5,
            etag="e",
            at=at,
        )
        assert _told(events) == [
            ("s3:ObjectCreated:Put", "k"),
            ("s3:ObjectCreated:Copy", "copy"),
            ("s3:ObjectRemoved:Delete", "k"),
            ("s3:ObjectCreated:CompleteMultipartUpload", "m"),
        ]
        assert [event.seq for event in events] == sorted({event.seq for event in events})

    async def test_refused_and_empty_changes_write_no_event(self, store: Store) -> None:
        """A refused command writes no event, and neither does the deletion of a missing object."""
        bucket = await store.make_bucket()
        await store.put(bucket, "k")
        await store.apply(c.FollowEvents, sinks=("kit",))
        with refused(Reason.IF_NONE_MATCH):
            await store.put(bucket, "k", condition=c.Condition(if_none_match=True))
        await store.delete(bucket, "nothing")
        assert await store.engine.events("kit", 100) == []

    async def test_event_has_the_origin_of_its_command(self, store: Store) -> None:
        """The origin has the requester, the address, and the id of the request."""
        bucket = await store.make_bucket()
        await store.apply(c.FollowEvents, sinks=("kit",))
        upload = await store.begin_with_parts(bucket, "m")
        origin = Origin(requester="AIDAEXAMPLE", address="2001:db8::1", request_id="5F2A9C0011AA22BB")
        caused: dict[str, Any] = {"origin": origin.dump()}
        await store.put(bucket, "k", **caused)
        await store.copy(bucket, "copy", await store.object(bucket, "k"), **caused)
        await store.complete(bucket, upload, (1, 1), **caused)
        await store.delete(bucket, "k", **caused)
        await store.delete(bucket, "copy")
        events = await store.engine.events("kit", 100)
        assert [event.origin for event in events] == [origin] * 4 + [None]

    async def test_changed_storage_class_is_an_event(self, store: Store) -> None:
        """Lifecycle rules change it."""
        bucket = await store.make_bucket(documents={"notification": b"x"})
        await store.put(bucket, "k")
        await store.apply(c.FollowEvents, sinks=("kit",), followers=("kit",))
        for storage_class in (b"GLACIER", b"GLACIER", None):
            await store.put_document(bucket, "k", "class", storage_class)
        events = await store.engine.events("kit", 100)
        assert [(event.name, event.storage_class) for event in events] == [
            ("s3:LifecycleTransition", "GLACIER"),
            ("s3:LifecycleTransition", "STANDARD"),
        ]

    async def test_changes_of_tags_acl_and_retention_are_events(self, store: Store) -> None:
        """Wire trap 129. A change that leaves the document as it was is none, and neither is a legal hold."""
        documents = {"versioning": b"Enabled", "object-lock": b"", "notification": b"x"}
        bucket = await store.make_bucket(documents=documents)
        made = await store.put(bucket, "k", size=5, etag="e")
        await store.put(bucket, "k")
        await store.apply(c.FollowEvents, sinks=("kit",), followers=("kit",))
        ids = {"bucket": bucket.id, "key": "k", "version": made.version}
        for name, body in (("tags", b"a=1"), ("tags", b"a=2"), ("tags", None), ("acl", b"acl")):
            for _ in range(2):
                await store.apply(c.PutObjectDocument, **ids, name=name, body=body, origin="who ip id")
        changes: tuple[dict[str, Any], ...] = (
            {"hold": True},
            {"mode": "GOVERNANCE", "until": store.now + 10**6},
            {"mode": "GOVERNANCE", "until": store.now + 10**6},
            {"hold": False},
            {"bypass": True},
        )
        for change in changes:
            await store.apply(c.LockVersion, **ids, seq=made.seq, **change, origin="who ip id")
        events = await store.engine.events("kit", 100)
        assert [event.name for event in events] == [
            "s3:ObjectTagging:Put",
            "s3:ObjectTagging:Put",
            "s3:ObjectTagging:Delete",
            "s3:ObjectAcl:Put",
            "s3:ObjectRetention:Put",
            "s3:ObjectRetention:Put",
        ]
        origin = Origin(requester="who", address="ip", request_id="id")
        assert {(event.key, event.size, event.etag, event.version, event.origin) for event in events} == {
            ("k", 5, "e", made.version, origin)
        }

    async def test_cursors_move_apart_and_survive_a_restart(self, store: Store) -> None:
        """A sink that is behind loses no events, and a cursor never moves back."""
        bucket = await store.make_bucket()
        await store.apply(c.FollowEvents, sinks=("fast", "slow"))
        seqs = [(await store.put(bucket, str(number))).seq for number in range(4)]
        await store.apply(c.MoveCursor, sink="fast", seq=seqs[2])
        await store.apply(c.MoveCursor, sink="fast", seq=seqs[0])
        await store.reopen()
        await store.apply(c.FollowEvents, sinks=("fast", "slow"))
        assert [event.seq for event in await store.engine.events("fast", 100)] == seqs[3:]
        assert [event.seq for event in await store.engine.events("slow", 100)] == seqs
        assert [event.seq for event in await store.engine.events("slow", 2)] == seqs[:2]

    async def test_events_end_with_the_sinks_that_follow(self, store: Store) -> None:
        """A sink that was removed and is added again gets only new events."""
        bucket = await store.make_bucket()
        await store.apply(c.FollowEvents, sinks=("kit",))
        await store.put(bucket, "missed")
        await store.apply(c.FollowEvents, sinks=())
        await store.put(bucket, "unseen")
        await store.apply(c.FollowEvents, sinks=("kit",))
        await store.put(bucket, "seen")
        events = await store.engine.events("kit", 100)
        assert _told(events) == [("s3:ObjectCreated:Put", "seen")]
        assert await store.engine.events("stranger", 100) == []

    async def test_events_of_other_buckets_are_not_kept_for_a_follower(self, store: Store) -> None:
        """Only buckets with a document ``notification`` count, unless another sink wants all events."""
        plain = await store.make_bucket("plain")
        followed = await store.make_bucket("followed")
        await store.apply(c.PutBucketDocument, bucket=followed.id, name="notification", body=b"x")
        await store.apply(c.FollowEvents, sinks=("kit",), followers=("kit",))
        for bucket in (plain, followed):
            await store.put(bucket, "k")
        await store.reopen()
        for bucket in (plain, followed):
            await store.put(bucket, "again")
        events = await store.engine.events("kit", 100)
        assert [(event.bucket, event.key) for event in events] == [("followed", "k"), ("followed", "again")]
        await store.apply(c.FollowEvents, sinks=("kit", "other"), followers=("kit",))
        await store.put(plain, "for the other")
        assert _told(await store.engine.events("other", 100)) == [("s3:ObjectCreated:Put", "for the other")]

    async def test_events_are_surplus_by_age_and_by_number(self, store: Store) -> None:
        """The stricter limit applies. Commands without an event do not count."""
        bucket = await store.make_bucket()
        surplus = store.engine.last_surplus_event
        await store.apply(c.FollowEvents, sinks=("kit",))
        assert await surplus(before=store.now + 1, most=10) == 0
        seqs = []
        times = []
        for number in range(6):
            times.append(store.now)
            seqs.append((await store.put(bucket, str(number))).seq)
            await store.apply(c.PutBucketDocument, bucket=bucket.id, name="tagging", body=b"")
        assert await surplus(before=times[0], most=6) < seqs[0]
        assert await surplus(before=times[0], most=4) == seqs[1]
        assert seqs[2] <= await surplus(before=times[3], most=6) < seqs[3]
        assert seqs[2] <= await surplus(before=times[3], most=4) < seqs[3]
        assert await surplus(before=store.now + 1, most=6) == seqs[5]


def _told(events: Sequence[Event]) -> list[tuple[str, str]]:
    return [(event.name, event.key) for event in events]
