"""Selects the effects of a fault on bodies and listings. Their modules are imported at first use."""

from __future__ import annotations

from functools import partial

from bleepstore.app.feature import lazy
from bleepstore.exchange import Handler

from bleepstore_testing.rehearsal.faults.active_faults import Match
from bleepstore_testing.rehearsal.faults.authorized_effects import when_authorized

_short_page = lazy(f"{__package__}.short_pages.short_page")
_error_in_body = lazy(f"{__package__}.error_in_body.error_in_body")
_fail_keys = lazy(f"{__package__}.failed_deletions.fail_keys")
_limit_bandwidth = lazy(f"{__package__}.bandwidth.limit_bandwidth")


def with_body_effects(match: Match, handler: Handler) -> Handler:
    """``handler`` with the effects of one fault on bodies and listings, except those of ``reply_damage``.

    An effect calls ``match.take()`` when it is about to act, and does nothing if the result is false.
    """
    fault = match.fault
    if fault.page_size is not None:
        handler = partial(when_authorized, partial(_short_page, match), handler)
    if fault.when == "body":
        handler = partial(when_authorized, partial(_error_in_body, match), handler)
    if fault.fails_keys_of(match.x.operation.name):
        handler = partial(when_authorized, partial(_fail_keys, match), handler)
    if fault.bandwidth is not None:
        handler = partial(_limit_bandwidth, match, handler)
    return handler
