"""Compares the time of a signature with the clock of the server. Times are milliseconds since 1970."""

from __future__ import annotations

from collections.abc import Mapping

from bleepstore.errors import S3Error
from bleepstore.exchange import Authenticator, Exchange
from bleepstore.http.dates import iso_time

SKEW = 15 * 60 * 1000
"""Maximum difference between the clocks of client and server, in milliseconds."""


class TimedAuthenticator(Authenticator):
    """The base class of both versions of signatures."""

    def check_clock(self, x: Exchange, at: int, date: str) -> None:
        """Check that ``at``, sent as ``date``, is about now. Raises S3Error RequestTimeTooSkewed."""
        if abs(x.now - at) > SKEW:
            raise S3Error(
                "RequestTimeTooSkewed",
                RequestTime=date,
                ServerTime=iso_time(x.now),
                MaxAllowedSkewMilliseconds=str(SKEW),
            )

    def check_lifetime(self, x: Exchange, at: int, seconds: int, elements: Mapping[str, str]) -> None:
        """Refuse outside of the ``seconds`` after ``at``, with S3Error AccessDenied and ``elements``."""
        if x.now < at - SKEW:
            raise S3Error("AccessDenied", "Request is not yet valid")
        until = at + seconds * 1000
        if x.now > until or not seconds:
            raise _expired(x, until, elements)

    def check_expiry(self, x: Exchange, until: int) -> None:
        """Refuse with S3Error AccessDenied after ``until``."""
        if x.now > until:
            raise _expired(x, until, {})


def _expired(x: Exchange, until: int, elements: Mapping[str, str]) -> S3Error:
    error = S3Error("AccessDenied", "Request has expired")
    error.elements |= {**elements, "Expires": iso_time(until), "ServerTime": iso_time(x.now)}
    return error
