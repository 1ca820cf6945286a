"""A cache of compiled policies that is limited by their memory."""

from __future__ import annotations

import sys
import threading
from collections import deque
from collections.abc import Hashable
from time import monotonic
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from bleepstore.auth.policies.policy_language import Policy, Statement

MAX_BYTES = 96 * 1024 * 1024
"""Maximum estimated memory of a cache. A policy of 500 characters counts as about 7 KB."""
MAX_AGE = 3600.0
"""Seconds after which an entry gives way to a new one, so that changed policies do not fill the memory."""
_POLICY = 1000
"""Estimated bytes of the objects of a policy."""
_STATEMENT = 1000
"""Estimated bytes of a statement."""
_VALUE = 400
"""Estimated bytes of a condition or a value."""


class PolicyCache(dict[Hashable, "Policy"]):
    """The key of a policy contains its text, so no entry is ever outdated. The oldest are removed first."""

    def __init__(self) -> None:
        super().__init__()
        self._sizes: deque[tuple[Hashable, int, float]] = deque()
        """Key, bytes and time of each entry."""
        self._bytes = 0
        self._lock = threading.Lock()
        """Servers in the threads of one process share the cache of user policies."""

    def add(self, key: Hashable, policy: Policy, document: str | bytes) -> None:
        """Cache a policy, and evict old ones. ``document`` is the text in ``key``."""
        size = _POLICY + 2 * sys.getsizeof(document) + sum(map(_statement_bytes, policy.statements))
        with self._lock:
            if key in self:
                return
            now = monotonic()
            while self._sizes and (self._bytes + size > MAX_BYTES or now - self._sizes[0][2] > MAX_AGE):
                oldest, freed, _ = self._sizes.popleft()
                del self[oldest]
                self._bytes -= freed
            self[key] = policy
            self._sizes.append((key, size, now))
            self._bytes += size


def _statement_bytes(statement: Statement) -> int:
    from bleepstore.http.wildcards import Wildcard  # here, as most servers have no policy

    values: list[object] = [*statement.actions.patterns, *statement.resources.patterns]
    values += statement.principals
    for condition in statement.conditions:
        values += (condition, *condition.values)
    return _STATEMENT + sum(value.memory() if isinstance(value, Wildcard) else _VALUE for value in values)
