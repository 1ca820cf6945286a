"""Renews the token of the provider ``transit``, also while no key is used.

Data keys under the root key stay in memory. So without this task, a server would notice only at its next
start that its token has ended.
"""

from __future__ import annotations

import asyncio
import logging

from bleepstore.exchange import Services
from bleepstore.keys.transit import TokenState, TransitProvider
from bleepstore.keys.transit_settings import TransitSettings
from bleepstore.kms import KeyUnavailable

TASK = "transit token"
PAUSES = 0.5, 300.0
"""Seconds between two renewals: a third of the token's remaining time, within these bounds."""
RETRY_INTERVAL = 30.0
"""Maximum number of seconds before the next attempt after a failure."""
REMEDY = "create one with `vault token create -orphan -period=768h`"

log = logging.getLogger("bleepstore.encryption")


async def keep_token(settings: TransitSettings, services: Services) -> None:
    """Renew the token until cancelled. Each fault is logged once."""
    pause, logged = RETRY_INTERVAL, ""
    while True:
        try:
            token = await _renew(settings)
        except KeyUnavailable as error:
            pause = min(pause, RETRY_INTERVAL)
            state = fault = f"the token cannot be renewed: {error}"
        else:
            shortest, longest = PAUSES
            pause = longest if token.seconds is None else max(shortest, min(token.seconds / 3, longest))
            fault = _weakness(token)
            state = "does not expire" if token.seconds is None else f"is valid for {token.seconds} s"
            state = f"{state}; {fault}" if fault else state
        if fault and fault != logged:
            log.warning("%s", fault)
        logged = fault
        services.report(TASK, state)
        await asyncio.sleep(pause)


async def _renew(settings: TransitSettings) -> TokenState:
    provider = TransitProvider(settings)
    try:
        return await provider.renew_token()
    finally:
        await provider.close()


def _weakness(token: TokenState) -> str:
    """Why the token will end although it is renewed."""
    if token.seconds is None:
        return ""
    if not token.is_orphan:
        return f"encryption.transit: the token ends with the login that created it: {REMEDY}"
    if not token.is_periodic:
        return f"encryption.transit: the token is not periodic, so an agent must replace it; or {REMEDY}"
    return ""
