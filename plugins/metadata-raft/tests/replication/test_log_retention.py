"""The log keeps each entry that a node in service could need again after a power failure."""

from pathlib import Path
from types import SimpleNamespace

import pytest
from bleepstore_metadata_raft.membership.roster import Roster
from bleepstore_metadata_raft.replication.log_retention import Retention

from tests.support.cluster.memory_nodes import nodes
from tests.support.syncs import fail_syncs, watch_syncs

__all__ = ["nodes"]

pytestmark = pytest.mark.anyio


def roster_with(field, values, out=""):
    """The members a, b and c have reported these values in their heartbeats. ``None``: no value."""
    roster = Roster()
    for node, value in zip("abc", values, strict=True):
        sender = {"node": node, "disk": node}
        roster.apply(1, {"kind": "in", "address": node, **sender})
        report = {} if value is None else {field: value}
        roster.apply(2, {"kind": "beat", **sender, **report})
        if node in out:
            roster.apply(3, {"kind": "out", "of": node, "seen": 2, **sender})
    return roster


@pytest.mark.parametrize(
    ("limit", "durable", "out", "first_kept"),
    [
        (1000, (10, 10, 10), "", 1),
        (950, (10, 10, 10), "", 1),
        (900, (10, 10, 10), "", 2),
        (300, (10, 10, 10), "", 8),
        (300, (4, 10, 6), "", 5),
        (300, (10, 6, 4), "", 5),
        (300, (10, 6, 4), "c", 7),
        (300, (10, None, 10), "", 1),
        (300, (10, 10, 10), "abc", 1),
    ],
)
async def test_cut_keeps_the_configured_size_and_unsynced_entries(
    memory_log, limit, durable, out, first_kept
):
    memory_log.entries = [bytes(100)] * 10
    replica = SimpleNamespace(roster=roster_with("durable", durable, out))
    retention = Retention(memory_log, replica, Path("metadata.db"), limit)
    for _ in range(2):
        await retention.cut()
        assert memory_log.first == first_kept


async def test_only_entries_from_before_a_successful_sync_are_durable(memory_log, tmp_path, monkeypatch):
    def apply_during_sync(path):
        assert path.name == "metadata.db-wal"
        replica.index += 1

    (tmp_path / "metadata.db-wal").touch()
    replica = SimpleNamespace(index=5)
    retention = Retention(memory_log, replica, tmp_path / "metadata.db", 0)
    fail_syncs(monkeypatch, tmp_path)
    with pytest.raises(OSError, match="Input/output"):
        await retention.sync()
    assert retention.durable == 0
    watch_syncs(monkeypatch, tmp_path, apply_during_sync)
    await retention.sync()
    assert retention.durable == 5
    assert replica.index == 6


async def test_heartbeat_does_not_report_unsynced_entries_as_durable(nodes, tmp_path, monkeypatch):
    store = await nodes("one")
    fail_syncs(monkeypatch, tmp_path)
    applied = store.engine._writer.service.applied
    await store.make_bucket()
    assert store.engine._report()["durable"] <= applied
