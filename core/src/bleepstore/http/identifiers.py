"""Random digits, and the ids of a reply: ``x-amz-request-id`` and ``x-amz-id-2``."""

from __future__ import annotations

import base64
import hashlib
import os
import socket

from bleepstore.interprocess import system

_REFILL = 256
_digits: list[str] = []
_request_ids: list[str] = []
# A forked process must not use the digits that it inherits, because its parent and siblings use them.
system.after_fork(_digits.clear)
system.after_fork(_request_ids.clear)


def random_digits() -> str:
    """20 random lower-case hex digits."""
    try:
        return _digits.pop()
    except IndexError:
        first, *rest = _random_words(10).split()
        _digits.extend(rest)
        return first


def new_request_id() -> str:
    """16 upper-case hex digits, random."""
    try:
        return _request_ids.pop()
    except IndexError:
        first, *rest = _random_words(8).upper().split()
        _request_ids.extend(rest)
        return first


def _random_words(size: int) -> str:
    """Many groups of ``size`` random bytes in hex, separated by spaces.

    Each call to the system releases the interpreter lock, and under load, getting the lock back takes ten
    times as long as the call.
    """
    return os.urandom(_REFILL * size).hex(" ", size)


def host_id() -> str:
    """The opaque name of this machine in ``x-amz-id-2`` and ``<HostId>``."""
    digest = hashlib.sha256(b"bleepstore host " + socket.gethostname().encode()).digest()
    return base64.b64encode(digest).decode()
