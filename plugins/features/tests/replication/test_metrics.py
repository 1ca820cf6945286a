"""The counts of replication queues are reused in proportion to their duration, and are bounded."""

import asyncio
from types import SimpleNamespace

import pytest
from bleepstore.metadata import MetadataUnavailable
from bleepstore.metadata.replication import WORKING, Backlog, TargetState
from bleepstore_features.replication import metrics
from bleepstore_features.replication.metrics import KEEP_FACTOR, MAX_KEEP, ReplicationCounts

pytestmark = pytest.mark.anyio

RULES = b"""<ReplicationConfiguration><Role/><Rule><ID>all</ID><Status>Enabled</Status>
<Destination><Bucket>arn:aws:s3:::backup</Bucket></Destination></Rule></ReplicationConfiguration>"""


class SlowEngine:
    """Reading a queue takes one second of its clock. The number of reads is reported as ``pending``."""

    def __init__(self, buckets=1):
        self.replication = self
        self.buckets = buckets
        self.now = 0.0
        self.reads = 0
        self.fault = None
        self.may_answer = asyncio.Event()
        self.may_answer.set()
        self.counts = ReplicationCounts(SimpleNamespace(metadata=self, clock=lambda: 0), lambda: self.now)

    async def bucket_document(self, bucket, name):
        return RULES

    async def targets(self, bucket=None):
        ids = [bucket] if bucket else range(1, self.buckets + 1)
        return [TargetState(n, f"bucket-{n}", "backup", None, "", WORKING, "", None, True) for n in ids]

    async def backlogs(self, bucket):
        await self.may_answer.wait()
        if self.fault:
            raise self.fault
        self.now = self.now + 1
        self.reads = self.reads + 1
        return [Backlog("backup", "all", self.reads, 0, 0, "", None, "")]

    async def pending(self):
        return [status.pending for status in await self.counts.statuses()]


async def test_count_is_shared_by_requests_and_reused_for_a_multiple_of_its_duration():
    engine = SlowEngine()
    assert await asyncio.gather(engine.pending(), engine.pending()) == [[1], [1]]
    engine.now += KEEP_FACTOR - 1
    assert await engine.pending() == [1]
    engine.now += 1
    assert await engine.pending() == [2]


async def test_request_gets_the_previous_count_while_a_slow_one_continues(monkeypatch):
    engine = SlowEngine()
    await engine.pending()
    engine.now += KEEP_FACTOR
    engine.may_answer.clear()
    with monkeypatch.context() as patch:
        patch.setattr(metrics, "MAX_WAIT", 0.001)
        assert await engine.pending() == [1]
    engine.may_answer.set()
    assert await engine.pending() == [2]


async def test_old_count_is_dropped_while_the_metadata_is_unavailable():
    engine = SlowEngine()
    await engine.pending()
    engine.now = engine.now + MAX_KEEP
    engine.fault = MetadataUnavailable("stopped")
    assert await engine.pending() == []


async def test_number_of_rules_is_limited(monkeypatch):
    monkeypatch.setattr(metrics, "MAX_RULES", 2)
    engine = SlowEngine(buckets=5)
    assert await engine.pending() == [1, 2]
    assert engine.reads == 2
