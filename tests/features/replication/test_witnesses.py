"""Which copies a probe asks for."""

from types import SimpleNamespace

from bleepstore.metadata.replication import LedgerEntry
from bleepstore_features.replication import witnesses


def test_copy_before_a_pause_stays_a_witness_when_newer_copies_follow(monkeypatch):
    clock = SimpleNamespace(now=0.0)
    monkeypatch.setattr(witnesses, "monotonic", lambda: clock.now)
    chosen = witnesses.Witnesses(None, SimpleNamespace(bucket=1, target="far"))
    for seq in range(100):
        clock.now += 5 if seq == 31 else 0.25  # the target is restored after copy 30
        chosen.add(LedgerEntry("key", seq, f"id-{seq}"))
    due = [copy.seq for copy in chosen.due()]
    assert 30 in due
    assert due[-1] == 99
    assert len(due) == witnesses.MAX_GAPS + 1
    assert [copy.seq for copy in chosen.due()] == due  # the probe has failed, and is repeated
