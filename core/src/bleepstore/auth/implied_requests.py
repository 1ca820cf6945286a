"""The S3 requests that another request implies, such as the copies of an undo."""

from __future__ import annotations

from copy import copy
from dataclasses import replace

from bleepstore.exchange import Exchange

_OF_SIGNATURE = ("x-amz-content-sha256", "x-amz-date", "x-amz-security-token")


def implied_request(x: Exchange, operation: str) -> Exchange:
    """An exchange for questions to the authorizers about ``operation``, from the sender of ``x``.

    It has the address, time and signature of ``x``. Headers about objects are left out: they have no effect,
    so they must not meet a condition of a policy.
    """
    implied = copy(x)
    implied.operation = replace(x.operation, name=operation)
    implied.headers = {
        name: value
        for name, value in x.headers.items()
        if name in _OF_SIGNATURE or not name.startswith(("x-amz-", "if-"))
    }
    return implied
