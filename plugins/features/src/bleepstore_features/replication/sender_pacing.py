"""Decides from the results of requests when a sender may send again. It does no I/O.

============================  ==========  ===============================================================
error                         status      next attempt
============================  ==========  ===============================================================
temporary, for a key          PENDING     the key backs off, up to :data:`MAX_DELAY`
the target is down or busy    PENDING     all keys back off in the same way
a version is refused          FAILED      after the retry interval; others follow until one is refused
the target refuses all        FAILED      one request per retry interval
============================  ==========  ===============================================================
"""

from __future__ import annotations

from time import monotonic

from bleepstore.backoff import Backoff
from bleepstore.metadata.replication import DATA, DOWN, PENDING, REFUSING, QueuedVersion
from bleepstore.storage import DiskUnavailable

from bleepstore_features.replication import failures

MIN_DELAY, MAX_DELAY = 0.1, 15.0
"""Seconds after a temporary error."""
MAX_FAILURES = 5
"""After this many temporary errors or denials in a row, the error counts as an error of the whole target."""
MAX_DELAYED_KEYS = 10_000
LATE = 5000
"""Milliseconds. A catch-up begins with a version of this age, and ends after this time without one."""


class Pacing:
    def __init__(self, retry_interval: float) -> None:
        # The interval is in seconds.
        self.halt: Exception | None = None
        """An error of the whole target. While it is set, no further version is sent."""
        self._retry_interval = retry_interval
        self._retry_at = 0.0
        self._failures = 0
        self._backoff = Backoff(MIN_DELAY, MAX_DELAY)
        self._delayed_keys: dict[str, tuple[float, Backoff]] = {}
        """The time of the next attempt of each key, and its backoff."""

    @property
    def may_retry(self) -> bool:
        """Whether FAILED versions may be sent."""
        return monotonic() >= self._retry_at

    def retry_now(self) -> None:
        self._retry_at = 0.0

    def is_delayed(self, key: str) -> bool:
        return key in self._delayed_keys and monotonic() < self._delayed_keys[key][0]

    def succeeded(self, key: str) -> None:
        self._failures = 0
        self._backoff.reset()
        self._delayed_keys.pop(key, None)

    def delay_key(self, key: str) -> None:
        _, backoff = self._delayed_keys.pop(key, (0.0, Backoff(MIN_DELAY, MAX_DELAY)))
        if len(self._delayed_keys) >= MAX_DELAYED_KEYS:
            del self._delayed_keys[next(iter(self._delayed_keys))]
        self._delayed_keys[key] = monotonic() + backoff.next_delay(), backoff

    def failed(self, queued: QueuedVersion, error: Exception, state: str) -> None:
        """Record that a version failed while its target had this ``state``."""
        if isinstance(error, DiskUnavailable):  # the target works, and so do the keys on other disks
            self.delay_key(queued.key)
            return
        if failures.is_temporary(error):
            self.delay_key(queued.key)
            self._failures += 1
        else:
            if self.may_retry:
                self._retry_at = monotonic() + self._retry_interval
            # A version that is denied at each retry says nothing about other versions.
            if failures.is_denial(error) and queued.state == PENDING:
                self._failures += 1

        may_be_general = failures.is_temporary(error) or failures.is_denial(error)
        keeps_failing = state == REFUSING or self._failures >= MAX_FAILURES
        if failures.concerns_target(error) or (may_be_general and keeps_failing):
            self.halt = self.halt or error

    def next_delay(self, state: str) -> float:
        """Seconds to wait for a target that is DOWN or REFUSING."""
        self._failures = 0
        return self._backoff.next_delay() if state == DOWN else self._retry_interval


class CatchUp:
    """Finds the versions that were waiting when the sender fell behind. Only they give way to clients.

    So a sender keeps up with steady writes, however busy the server is.
    """

    def __init__(self) -> None:
        self._begun = self._last_late = 0

    def includes(self, queued: QueuedVersion, now: int) -> bool:
        """Whether a version is late, and was waiting when the sender fell behind.

        Call this for each version that is sent. Changes of tags and locks have no age.
        """
        if now - queued.modified < LATE or not queued.work & DATA:
            return False
        if now - self._last_late >= LATE:
            self._begun = now
        self._last_late = now
        return queued.modified < self._begun
