"""Decides when the row of a missing file is deleted. The file may have been moved, and must stay listed.

A round deletes a row only after a second walk over all buckets, which has adopted the new names. The row
stays longer if a new key resembles it and is not in all listings yet. A move keeps the last segment or the
size of a file, so these two are its *traits*.
"""

from __future__ import annotations

import math
from array import array
from collections import defaultdict
from time import monotonic

MAX_MISSING = 1_000_000
"""Rows that one round deletes. Each takes 8 bytes."""
MAX_TRAITS = 20_000
"""Each takes about 100 bytes."""
MAX_WAIT = 60.0
"""Seconds for which a row waits for an adoption that fails."""
_TOO_MANY = -1
"""A trait that all rows have. It means that there are too many new keys."""
_UNSEEN = -2
"""A trait that all rows have. It means that a walk has failed."""


class MissingRows:
    """A set of the seqs of rows whose files a walk has not found."""

    def __init__(self) -> None:
        self.buckets: set[int] = set()
        self._seqs: defaultdict[int, array[int]] = defaultdict(lambda: array("q"))
        self._count = 0

    def add(self, bucket: int, seq: int) -> None:
        if self._count < MAX_MISSING:
            self._count += 1
            self.buckets.add(bucket)
            self._seqs[seq % 4093].append(seq)

    def __contains__(self, seq: int) -> bool:
        return seq in self._seqs.get(seq % 4093, ())


class NewKeys:
    """The traits of the files that had no row. One instance serves all rounds."""

    def __init__(self) -> None:
        self._unlisted: set[int] = set()
        """The traits of the keys that the present walk has seen and not adopted."""
        self._adopted: dict[int, float] = {}
        self._awaited: dict[int, float] = {}
        """The time since which rows have waited for each trait, as of the last round."""
        self._still_awaited: dict[int, float] = {}
        self.known_seq = 0
        """Rows with a higher seq may be new. It lags by a round, as a walk misses rows added behind it."""
        self._highest_seq = 0
        self._last_round_seq: int | None = None

    def begin_walk(self) -> None:
        self._unlisted = set()

    def note_unlisted(self, key: str, size: int) -> None:
        traits = _traits(key, size) if len(self._unlisted) < MAX_TRAITS else (_TOO_MANY,)
        self._unlisted.update(traits)

    def note_failed_walk(self) -> None:
        self._unlisted.add(_UNSEEN)

    def note_adopted(self, key: str, size: int) -> None:
        traits = _traits(key, size) if len(self._adopted) < MAX_TRAITS else (_TOO_MANY,)
        for trait in traits:
            self._adopted[trait] = monotonic()

    def note_unknown_adoptions(self) -> None:
        """Any key may have been adopted just now."""
        self._adopted[_TOO_MANY] = monotonic()

    def note_row(self, key: str, size: int, seq: int) -> None:
        """Note the row of a key that a request may have adopted, in any process."""
        self._highest_seq = max(self._highest_seq, seq)
        if self._last_round_seq is not None:
            self.note_adopted(key, size)

    def is_awaited(self, key: str, size: int) -> bool:
        """Whether a row waits for this file. Then it is adopted even if a program keeps writing it."""
        return any(trait in self._awaited for trait in (*_traits(key, size), _TOO_MANY))

    def keeps(self, key: str, size: int, oldest_listing: float) -> bool:
        """Whether the row of a missing file must stay. ``oldest_listing``: see ``PagedListings.oldest``."""
        for trait in (*_traits(key, size), _TOO_MANY, _UNSEEN):
            # A listing that began before a new key got its row may lack that key.
            adopted_at = math.inf if trait in self._unlisted else self._adopted.get(trait, -math.inf)
            if adopted_at <= oldest_listing:
                continue

            waiting_since = self._awaited.get(trait) or monotonic()
            if waiting_since + MAX_WAIT > oldest_listing:
                self._still_awaited[trait] = waiting_since
                return True
        return False

    def end_round(self, oldest_listing: float) -> None:
        self._adopted = {trait: at for trait, at in self._adopted.items() if at > oldest_listing}
        self._awaited = self._still_awaited
        self._still_awaited = {}
        self._unlisted = set()
        self.known_seq = self._highest_seq if self._last_round_seq is None else self._last_round_seq
        self._last_round_seq = self._highest_seq


def _traits(key: str, size: int) -> tuple[int, int]:
    return hash(key.rpartition("/")[2]), size
