"""Applies the faults to a request.

1. The faults with ``when="before"``, the oldest first: delay, hold, then error or disconnect.
2. The operation, inside the other effects on bodies and listings.
3. If it has succeeded, the faults with ``when="after"``, as in step 1.
4. The faults that damage the body of the reply, the oldest first.

An error or a disconnect ends the request. The remaining faults do not count it.
"""

from __future__ import annotations

import re
from functools import partial

from bleepstore.app.feature import lazy
from bleepstore.exchange import Exchange, Handler, Reply
from bleepstore.http.bodies.request_body import RequestBody
from bleepstore.http.connections.cycle import ClientGone

from bleepstore_testing.rehearsal.client_requests import is_of_test
from bleepstore_testing.rehearsal.faults.active_faults import ActiveFaults, Match
from bleepstore_testing.rehearsal.faults.authorized_effects import when_authorized
from bleepstore_testing.rehearsal.faults.fault import ERROR_IN_BODY
from bleepstore_testing.rehearsal.faults.fault_errors import error_of

_ERROR_CODE = re.compile(rb"<Error><Code>([^<]+)")
_select_by_keys = lazy(f"{__package__}.keys_in_body.select_by_keys")
_damage_reply = lazy(f"{__package__}.reply_damage.damage_reply")
_short_page = lazy(f"{__package__}.short_pages.short_page")
_error_in_body = lazy(f"{__package__}.error_in_body.error_in_body")
_fail_keys = lazy(f"{__package__}.failed_deletions.fail_keys")
_limit_bandwidth = lazy(f"{__package__}.bandwidth.limit_bandwidth")


async def inject(x: Exchange, handler: Handler) -> Reply:
    """The reply of ``handler`` with the effects of the faults that exist now."""
    matches = [Match(active, x) for active in ActiveFaults.of(x.services).values() if active.matches(x)]
    if not matches or not is_of_test(x):
        return await handler(x)
    if x.operation.name == "DeleteObjects" and any(match.fault.key for match in matches):
        matches, handler = await _select_by_keys(x, matches, handler)
    reply = await _run(x, matches, handler)
    if damaging := [match for match in matches if match.fault.damages_replies]:
        reply = await _damage_reply(damaging, x, reply)
    return reply


async def _run(x: Exchange, matches: list[Match], handler: Handler) -> Reply:
    """Run the handler with the faults before and after it, which are steps 1 to 3."""
    for match in matches:
        if match.fault.when != "after":
            await _act(match)
    after = [match for match in matches if match.fault.when == "after"]
    if after and x.operation.name in ERROR_IN_BODY:
        handler = partial(completed, handler)
    for match in reversed(matches):
        handler = _with_body_effects(match, handler)
    reply = await handler(x)
    if not after or reply.status >= 400 or x.error:
        return reply
    if isinstance(x.body, RequestBody):
        x.body.release()  # a waiting reply must not use the memory budget of other requests
    try:
        for match in after:
            await _act(match)
    except BaseException:
        if not isinstance(reply.body, bytes):
            await reply.body.aclose()
        raise
    return reply


async def completed(handler: Handler, x: Exchange) -> Reply:
    """The reply when the operation has ended. A slow one would begin its reply earlier (``slow_reply``)."""
    reply = await handler(x)
    if not isinstance(stream := reply.body, bytes):
        try:
            reply.body = b"".join([piece async for piece in stream])
        finally:
            await stream.aclose()
        if code := _ERROR_CODE.search(reply.body):
            x.error = code[1].decode()
    return reply


async def _act(match: Match) -> None:
    fault = match.fault
    x = match.x
    fails = fault.error is not None and fault.when != "body" and not fault.fails_keys_of(x.operation.name)
    if not (fails or fault.disconnect or fault.delay or fault.hold) or not match.take():
        return
    if fault.delay is not None:
        await match.active.sleep(x, fault.delay)
    if fault.hold:
        await match.active.wait_for_release(x)
    if fault.disconnect is not None:
        raise ClientGone  # the server aborts the connection and logs nothing
    if fails:
        raise error_of(fault, x)


def _with_body_effects(match: Match, handler: Handler) -> Handler:
    """Wrap ``handler`` in the effects of one fault on bodies and listings, except those of ``reply_damage``.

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
