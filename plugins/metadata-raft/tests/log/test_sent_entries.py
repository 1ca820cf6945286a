"""The cache of entries that were sent to the nodes."""

from bleepstore_metadata_raft.log.nats import sent_entries
from bleepstore_metadata_raft.log.nats.sent_entries import SentEntries


def test_sent_entries_are_returned_in_log_order_up_to_first_gap() -> None:
    sent = SentEntries()
    for name in ("a", "b", "d"):
        sent.propose(name, name.encode())
    sent.append(12, "b")
    sent.append(11, "a")
    sent.append(13, "c")  # the message with the entry was lost
    sent.append(14, "d")
    assert sent.after(10) == [(11, b"a"), (12, b"b")]
    assert sent.after(12) == []
    assert sent.after(13) == [(14, b"d")]


def test_sent_entries_drop_old_entries_and_limit_their_size(monkeypatch) -> None:
    monkeypatch.setattr(sent_entries, "KEPT", 100)
    sent = SentEntries()
    for index in range(1, 50):
        sent.propose("again", b"x" * 40)
        sent.propose("again", b"x" * 40)
        sent.append(index, "again")
        assert sent.after(index - 1) == [(index, b"x" * 40)]
    for index in range(50, 53):
        sent.propose(str(index), b"x" * 40)
        sent.append(index, str(index))
    assert sent.after(49) == []
    assert sent.after(51) == [(52, b"x" * 40)]


def test_forgotten_entries_are_not_returned_and_later_ones_are() -> None:
    sent = SentEntries()
    for name in ("old", "new"):
        sent.propose(name, name.encode())
    sent.append(2, "old")
    sent.forget_appended()
    sent.append(1, "new")
    assert sent.after(0) == [(1, b"new")]
