"""Tells the requests of a test from those of the fixtures and of the server itself."""

from __future__ import annotations

from bleepstore.exchange import Exchange, Services
from bleepstore_admin.request_log.reply_batches import CONSOLE

OWN_HEADER = "x-bleepstore-rehearsal"
"""With the value ``own``, a request is neither failed nor counted."""
INJECTED = "injected by a fault of a test"
"""The reason of a refusal in the logs."""


def is_of_test(x: Exchange) -> bool:
    """Whether faults and the request log apply to a request, which may lack its headers."""
    headers = getattr(x, "headers", {})
    return (
        x.services is x.services.shared[Services]  # jobs and replication use a copy with other authenticators
        and headers.get(OWN_HEADER) != "own"
        and headers.get("user-agent") != CONSOLE
    )
