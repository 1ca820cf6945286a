"""Logs refused requests. The number of lines is limited, so that attempts cannot fill the disk.

The first request of each kind is logged at once. Those that follow within a minute are counted, and logged in
one line at the end of that minute.
"""

from __future__ import annotations

import asyncio
import logging
from dataclasses import dataclass

from bleepstore._values import Value
from bleepstore.auth.refusal_reasons import FORWARDED_HOST, host_was_replaced
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange

INTERVAL = 60.0
"""Seconds between two lines of a kind."""
MAX_KINDS = 64
"""Maximum number of kinds that are counted separately: errors of a plugin could all have different texts."""
BAD_CREDENTIALS = frozenset(
    {
        "AuthorizationHeaderMalformed",
        "AuthorizationQueryParametersError",
        "ExpiredToken",
        "InvalidToken",
    }
)
"""Codes of refused signatures whose status is 400. Errors with status 403 or with a note are logged too."""

log = logging.getLogger("bleepstore.auth")


@dataclass(slots=True, eq=False, repr=False)
class _Interval(Value):
    """Requests of a kind that were refused since its last line."""

    timer: asyncio.TimerHandle
    count: int = 0
    client: str = ""
    request_id: str = ""


class RefusedAttempts:
    """Logs refused requests, at most one line for each kind and interval."""

    def __init__(self, interval: float = INTERVAL) -> None:
        self._seconds = interval
        self._intervals: dict[str, _Interval] = {}

    def note(self, x: Exchange, error: S3Error) -> None:
        """Count a request that is answered with an error, if the error is a refusal.

        A note of the exception (``add_note``) says what the operator can do about it.
        """
        notes = getattr(error, "__notes__", ())
        if error.status != 403 and error.code not in BAD_CREDENTIALS and not notes:
            return
        if x.raw_path == "/" and "authorization" not in x.headers and not x.query:
            return  # health checks send this
        kind = error.code
        if notes:
            kind = f"{kind} ({notes[0]})"
        elif kind == "SignatureDoesNotMatch" and host_was_replaced(x):
            kind = f"{kind} ({FORWARDED_HOST})"
        elif kind == "AccessDenied":
            # The text after ": " is about this request only. A bare colon is part of an action.
            kind = f"{kind} ({error.message.partition(': ')[0]})"
        if len(self._intervals) >= MAX_KINDS and kind not in self._intervals:
            kind = error.code
        interval = self._intervals.get(kind)
        if interval is not None:
            interval.count += 1
            interval.client = x.client
            interval.request_id = x.request_id
            return
        log.warning("refused a request from %s: %s, request %s", _printable(x.client), kind, x.request_id)
        self._begin(kind)

    def _begin(self, kind: str) -> None:
        timer = asyncio.get_running_loop().call_later(self._seconds, self._end, kind)
        self._intervals[kind] = _Interval(timer)

    def _end(self, kind: str) -> None:
        if self._log_count(kind):
            self._begin(kind)

    def close(self) -> None:
        """Log the counts of the current intervals."""
        for kind in list(self._intervals):
            self._intervals[kind].timer.cancel()
            self._log_count(kind)

    def _log_count(self, kind: str) -> bool:
        interval = self._intervals.pop(kind)
        if not interval.count:
            return False
        log.warning(
            "refused %d more requests within %g s, the last one from %s: %s, request %s",
            interval.count,
            self._seconds,
            _printable(interval.client),
            kind,
            interval.request_id,
        )
        return True


def _printable(client: str) -> str:
    """The address, safe for the log: behind a trusted proxy it can be any text from ``X-Forwarded-For``."""
    return ascii(client[:64])[1:-1] or "a Unix socket"
