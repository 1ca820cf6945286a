"""The effects on bodies and listings."""

from __future__ import annotations

from bleepstore.exchange import Handler
from bleepstore.features.rehearsal.faults.active_faults import Match


def with_body_effects(match: Match, handler: Handler) -> Handler:
    """``handler`` with the effects of one fault on bodies and listings.

    An effect calls ``match.take()`` when it is about to act, and does nothing if the result is false.
    """
    return handler
