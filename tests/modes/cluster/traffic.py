"""What all clients of a cluster share: the keys in use, the contents that were written, and all answers."""

from __future__ import annotations

import hashlib
import itertools
import random
import threading
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial
from math import inf

from tests.modes.cluster.linearizability import Operation, Value

KEYS = 8
"""Keys that are used at once."""
USES = 60
"""Operations on a key, after which a new one takes its place: the judge's work grows with what is unknown."""


_md5 = partial(hashlib.md5, usedforsecurity=False)


def content(name: str, size: int) -> bytes:
    """The bytes of an object: they name the write that made them."""
    line = f"{name} {size}\n".encode()
    return (line * (size // len(line) + 1))[: max(size, len(line))]


@dataclass
class Traffic:
    """All that clients do, and are answered."""

    history: list[Operation] = field(default_factory=list)
    answers: Counter[str] = field(default_factory=Counter)
    """The number of replies by method and status. A request without a reply counts as 'lost'."""
    keys: list[str] = field(default_factory=lambda: [f"key-{n:06}" for n in range(KEYS)])
    key_numbers: Iterator[int] = field(default_factory=lambda: itertools.count(KEYS))
    uses: Counter[str] = field(default_factory=Counter)
    values: dict[str, str] = field(default_factory=dict)
    """What an object with this ETag holds: the name of a write, with ``+`` where it came in parts."""
    began: float = field(default_factory=time.monotonic)
    ending: threading.Event = field(default_factory=threading.Event)
    faults: list[str] = field(default_factory=list)
    """What no client should have seen."""

    @property
    def last_write(self) -> float:
        """When a write was acknowledged last."""
        ends = (one.end for one in reversed(self.history) if one.kind == "write" and one.end < inf)
        return next(ends, 0.0)

    def now(self) -> float:
        """Seconds since it began."""
        return time.monotonic() - self.began

    def key(self, chance: random.Random) -> str:
        """One of those in use."""
        place = chance.randrange(KEYS)
        key = self.keys[place]
        self.uses[key] += 1
        if self.uses[key] >= USES:  # several threads may count at once
            self.keys[place] = f"key-{next(self.key_numbers):06}"
        return key

    def learn(self, name: str, body: bytes, parts: Sequence[bytes] = ()) -> None:
        """Remember what will be written, whole or in parts, and by which ETag it is known."""
        self.values[_md5(body).hexdigest()] = name  # also that of a copy of what came in parts
        if parts:
            digest = _md5(b"".join(_md5(part).digest() for part in parts)).hexdigest()
            self.values[f"{digest}-{len(parts)}"] = f"{name}+"

    def value(self, etag: str, body: bytes | None = None) -> Value:
        """What was written with this ETag; whatever is wrong makes a value that nobody wrote."""
        value = self.values.get(etag, f"unknown ETag {etag}")
        if body is not None:
            words = body.split(b"\n", 1)[0].decode(errors="replace").split()
            if len(words) != 2 or words[0] != value.rstrip("+") or body != content(words[0], int(words[1])):
                return f"wrong bytes: {len(body)}, {body[:80]!r}, of {value}"
        return value
