"""A cluster uses a new command only after every node knows it."""

from types import SimpleNamespace
from typing import Any

import pytest
from bleepstore.metadata import (
    MetadataBusy,
    MetadataFailed,
)
from bleepstore.metadata import commands as c
from bleepstore.metadata.version_ids import VERSIONING
from bleepstore.sqlite import schema
from bleepstore.testing.metadata import Store
from bleepstore_metadata_raft.replication import level_agreement, writer

from tests.support.cluster.memory_nodes import LEVEL, nodes
from tests.support.waiting import async_wait_for

__all__ = ["nodes"]

pytestmark = pytest.mark.anyio


@pytest.fixture(autouse=True)
def cluster_of_earlier_release(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(writer, "FOUNDING_LEVEL", 0)


@pytest.mark.full
async def test_new_command_is_refused_until_every_node_supports_it(
    nodes: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """This happens in a rolling upgrade. KeepAccount stands for a command of the newer release."""
    monkeypatch.setattr(c.KeepAccount, "level", LEVEL + 1)
    monkeypatch.setattr(level_agreement, "TIMEOUT", 2500)
    one = await nodes("one")
    two = await nodes("two")
    monkeypatch.setattr(schema, "FEATURE_LEVEL", LEVEL + 1)

    async def new_command(store: Store) -> str:
        return await store.engine.apply(c.KeepAccount(**store.stamp(), account="account"))

    await one.close()
    one = await nodes("one", feature_level=LEVEL + 1)
    with pytest.raises(MetadataBusy, match="not every node"):
        await new_command(one)
    await one.make_bucket()
    await two.close()
    two = await nodes("two", feature_level=LEVEL + 1)
    assert await new_command(two) == await new_command(one) == "account"
    with pytest.raises(MetadataFailed, match=f"level {LEVEL + 1}, but this release supports only {LEVEL}"):
        await nodes("old")


async def test_notifications_are_refused_until_every_node_knows_their_events(
    nodes: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Until then, all nodes store the events that the older release knows."""
    monkeypatch.setattr(level_agreement, "TIMEOUT", 2500)
    new = await nodes("new")
    old = await nodes("old", feature_level=c.EVENT_LEVEL - 1)
    bucket = await new.make_bucket()
    await new.put(bucket, "k")
    await new.apply(c.FollowEvents, sinks=("sink",))
    document = {"bucket": bucket.id, "name": "notification", "body": b"x"}
    change = {"bucket": bucket.id, "key": "k", "version": None, "name": "tags"}
    with pytest.raises(MetadataBusy, match="not every node"):
        await new.apply(c.PutBucketDocument, **document)
    await new.apply(c.PutObjectDocument, **change, body=b"a=1")
    await old.close()
    await nodes("old")
    await new.apply(c.PutBucketDocument, **document)
    await new.apply(c.PutObjectDocument, **change, body=b"a=2", origin="who ip id")
    await new.put(bucket, "k", origin="who ip id")
    events = await new.engine.events("sink", 10)
    assert [(event.name, event.origin.request_id) for event in events] == [
        ("s3:ObjectTagging:Put", "id"),
        ("s3:ObjectCreated:Put", "id"),
    ]


@pytest.mark.full
async def test_version_is_restored_on_all_nodes_once_every_node_knows_the_command(
    nodes: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(level_agreement, "TIMEOUT", 2500)
    new = await nodes("new")
    old = await nodes("old", feature_level=c.RESTORE_LEVEL - 1)
    bucket = await new.make_bucket(documents={VERSIONING: b"Enabled"})
    first = await new.put(bucket, "k", data=b"first")
    time = new.now
    await new.put(bucket, "k", data=b"second")
    (change,) = (await new.engine.changed_keys(bucket.id, time, prefix="", after="")).keys
    restoring = {"bucket": bucket.id, "key": "k", "seq": change.seq, "latest": change.latest}
    with pytest.raises(MetadataBusy, match="not every node"):
        await new.apply(c.RestoreVersion, **restoring)
    await old.close()
    old = await nodes("old")
    restored = await old.apply(c.RestoreVersion, **restoring)
    assert restored.etag == first.etag
    assert restored.seq > change.latest
    for store in (new, old):
        await store.engine.current()
        assert (await store.object(bucket, "k", data=True)).data == b"first"
        assert (await store.engine.changed_keys(bucket.id, time, prefix="", after="")).keys == []


async def test_node_can_return_to_older_release_until_a_command_needs_the_newer_one(
    nodes: Any, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(c.KeepAccount, "level", LEVEL + 1)
    one, two = [await nodes(name, feature_level=LEVEL + 1) for name in ("one", "two")]
    number = two.engine._writer.replica.index
    await async_wait_for(lambda: two.engine._writer.replica.index > number + 4)  # beats of both
    assert one.engine._writer.replica.level == schema.FIRST_LEVEL
    await two.close()
    two = await nodes("two")
    assert "feature level" not in caplog.text
    bucket = await two.make_bucket()
    await one.put(bucket, "k")


def agreement_at(level: int, *, known: int) -> level_agreement.LevelAgreement:
    replica: Any = SimpleNamespace(level=level, known_level=known)
    return level_agreement.LevelAgreement(replica)


async def test_command_is_refused_one_level_above_the_agreed_one(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(level_agreement, "TIMEOUT", -1)
    agreement = agreement_at(100, known=101)
    await agreement.reach(100)
    with pytest.raises(MetadataBusy):
        await agreement.reach(101)


def test_node_agrees_to_no_level_that_its_release_lacks() -> None:
    agreement = agreement_at(100, known=101)
    agreement.process_note({"wants": 102})
    assert agreement.heartbeat_values()["level"] == 101


def test_node_withdraws_its_agreement_when_the_request_has_timed_out(monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise the upgrade of the last node would raise the level, and prevent a downgrade."""
    agreement = agreement_at(100, known=101)
    monkeypatch.setattr(level_agreement, "clock", lambda: 0)
    agreement.process_note({"wants": 101})
    monkeypatch.setattr(level_agreement, "clock", lambda: level_agreement.TIMEOUT)
    assert agreement.heartbeat_values()["level"] == 100
