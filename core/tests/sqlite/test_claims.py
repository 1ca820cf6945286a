"""If file locks do not work, claim files admit only one process."""

import fcntl
import os
import threading

import pytest
from bleepstore.sqlite import claims
from bleepstore.sqlite.claims import check_unclaimed, claimed, claims_of, has_working_locks

from tests.support.waiting import PATIENCE, wait_for


@pytest.fixture
def lock(tmp_path, monkeypatch):
    """A lock file on a file system where ``flock`` does nothing."""
    monkeypatch.setattr(fcntl, "flock", lambda *_: None)
    monkeypatch.setattr(claims, "HEARTBEAT", 0.01)
    (tmp_path / "lock").touch()
    return tmp_path / "lock"


def test_working_locks_need_no_claim(tmp_path):
    (tmp_path / "lock").touch()
    assert has_working_locks(tmp_path / "not" / "created" / "yet")
    with claimed(tmp_path / "lock"):
        assert list(tmp_path.iterdir()) == [tmp_path / "lock"]


def test_second_claim_is_refused_until_the_first_ends(lock):
    assert not has_working_locks(lock.parent)
    with claimed(lock):
        with pytest.raises(OSError, match=rf"already in use .* \(pid {os.getpid()}\)"), claimed(lock):
            pass
        assert len(claims_of(lock)) == 1
    assert list(lock.parent.iterdir()) == [lock]


def test_claim_from_another_container_counts_while_it_changes(lock, monkeypatch):
    monkeypatch.setattr(claims, "SILENCE", PATIENCE)
    monkeypatch.setattr(claims, "_this_process", lambda: ["another-container", "1", "5"])
    with claimed(lock), pytest.raises(OSError, match=r"\(pid 1\)"):
        check_unclaimed(lock)


@pytest.mark.parametrize(
    "content", ["another-container 1 5 7\n", "", "\0\0\0"], ids=["valid", "empty", "zeros"]
)
def test_silent_claim_is_removed(lock, monkeypatch, content):
    monkeypatch.setattr(claims, "SILENCE", 0.02)
    dead = lock.with_name(".lock-claim-dead")
    dead.write_text(content)
    with claimed(lock):
        assert not dead.exists()


def test_process_that_lost_its_claim_during_a_pause_ends(lock, monkeypatch):
    ended = threading.Event()
    monkeypatch.setattr(os, "_exit", lambda _: ended.set())
    with claimed(lock):
        (own,) = claims_of(lock)
        own.unlink()
        wait_for(own.exists, "a new claim, because no other process has one")
        assert not ended.is_set()

        def ends_after_a_takeover():
            own.rename(lock.with_name(".lock-claim-other"))
            return ended.wait(0.5)

        wait_for(ends_after_a_takeover, "the end")
