"""The number of listeners and the bytes of their events, for each listener, each user and a process."""

import pytest
from bleepstore.errors import S3Error
from bleepstore.s3.listeners.listener_limit import (
    MAX_BATCH_BYTES,
    MAX_BYTES,
    MAX_LISTENERS,
    MAX_USER_BYTES,
    ListenerLimit,
)

BUSY = ("first", "busy")
QUIET = ("first", "quiet")
OTHER = ("second", "")
MIB = 1024 * 1024


class Listener:
    def __init__(self, limit, holder, size=0):
        self._limit = limit
        self.has_ended = False
        limit.add(self, holder)
        limit.hold(self, size)

    def end(self, cause=""):
        self.has_ended = True
        self._limit.remove(self)

    abort = end


def ended(listeners):
    return [number for number, listener in enumerate(listeners) if listener.has_ended]


def test_batches_shrink_for_a_user_whose_listeners_are_blocked():
    limit = ListenerLimit()
    listeners = [Listener(limit, BUSY) for _ in range(400)]
    sizes = [limit.reserve(listener) for listener in listeners]
    assert sizes[0] == MAX_BATCH_BYTES
    assert sizes[-1] == 0
    assert sum(sizes) <= MAX_USER_BYTES // 2
    assert limit.reserve(Listener(limit, QUIET)) == MAX_BATCH_BYTES
    for listener in listeners[1:]:
        limit.release(listener)
    assert limit.reserve(listeners[-1]) > MAX_BATCH_BYTES // 2


def test_user_beyond_its_bytes_loses_the_listeners_with_the_oldest_batches():
    limit = ListenerLimit()
    spared = [Listener(limit, QUIET, MIB), Listener(limit, BUSY)]
    listeners = [Listener(limit, BUSY, MIB) for _ in range(MAX_USER_BYTES // MIB)]
    limit.hold(listeners[0], MIB)  # its client has read
    listeners += [Listener(limit, BUSY, MIB) for _ in range(2)]
    assert ended(spared) == []
    assert ended(listeners) == [1, 2]


def test_process_beyond_its_bytes_takes_from_the_largest_user_of_the_largest_account():
    limit = ListenerLimit()
    holders = [OTHER] * 7 + [QUIET] * 4 + [BUSY] * 6
    listeners = [Listener(limit, holder, MAX_BYTES // 16) for holder in holders]
    assert ended(listeners) == [11]


def test_users_of_one_account_do_not_multiply_its_listeners():
    limit = ListenerLimit()
    others = [Listener(limit, OTHER) for _ in range(MAX_LISTENERS // 2)]
    busy = [Listener(limit, BUSY) for _ in range(MAX_LISTENERS // 2)]
    for number in range(10):
        Listener(limit, ("first", f"user-{number}"))
    assert len(ended(others)) == 0
    assert len(ended(busy)) == 10
    with pytest.raises(S3Error, match="Too many clients are listening"):
        Listener(limit, BUSY)
