"""A cache for values that are computed from buckets, users or data keys."""

from __future__ import annotations

import math
from typing import Generic, TypeVar

from bleepstore.metadata.engine import MetadataEngine

K = TypeVar("K")
V = TypeVar("V")


class IamCache(Generic[K, V]):
    """A cache that is emptied when ``iam_seq`` changes or it is full.

    Without ``iam_seq`` it keeps nothing.
    """

    def __init__(self, max_size: float = math.inf) -> None:
        self._max_size = max_size
        self._seq: int | None = None
        self._entries: dict[K, V] = {}

    def entries(self, metadata: MetadataEngine) -> dict[K, V]:
        """The valid entries.

        Get them before a read, and add its result to them. An outdated result is then discarded.
        """
        seq = metadata.iam_seq
        if seq is None or seq != self._seq or len(self._entries) >= self._max_size:
            self._entries = {}
            self._seq = seq
        return self._entries
