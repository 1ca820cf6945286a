"""Renews the token of the provider ``transit``, also while no key is used.

Data keys under the root key stay in memory. So without this task, a server would notice only at its next
start that its token has ended.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import math
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta

from bleepstore._time_units import seconds_in_words
from bleepstore.exchange import Services
from bleepstore.kms import KeyUnavailable
from bleepstore.problems import Problem
from bleepstore.terminal import format_time
from bleepstore.turns import is_set_within

from bleepstore_upkeep.keys.transit import TokenState, TransitProvider
from bleepstore_upkeep.keys.transit_settings import TransitSettings

TASK = "transit token"
RENEWAL_INTERVALS = 0.5, 300.0
"""Seconds between two renewals: a third of the token's remaining time, within these bounds."""
RETRY_INTERVAL = 30.0
"""Maximum number of seconds before the next attempt after a failure."""
# Bounds for the seconds before its end at which a token becomes a problem. See ``_notice``.
MIN_NOTICE = 120.0
MAX_NOTICE = 7 * 86_400.0

REMEDY = "create one with `vault token create -orphan -period=768h`"

log = logging.getLogger("bleepstore.encryption")


class TokenWatch:
    """The result of the last renewals, for ``bleepstore status``."""

    def __init__(self, settings: TransitSettings) -> None:
        self._settings = settings
        self._problem: Problem | None = None
        self._failures = 0
        self._file_state = self._read_file_state()
        self.replaced = asyncio.Event()
        """Set when the file of the token has changed."""

    def renewed(self, token: TokenState) -> float:
        """Note a renewal.

        Returns the seconds until the token is near its end; infinity if it is, or never will be.
        """
        self._problem = None
        self._failures = 0
        if token.seconds is None or token.is_periodic:
            return math.inf
        margin = token.seconds - _notice(token, is_in_file=self._settings.token_file is not None)
        if margin >= 0:
            return margin + 1
        end = datetime.now(UTC) + timedelta(seconds=token.seconds)
        self._problem = self._warning(
            f"The token of encryption.transit expires at {format_time(end)}, and cannot be renewed beyond "
            "that. Once it expires, requests that need Vault will fail with 500.",
            "Create",
        )
        return math.inf

    def failed(self, error: KeyUnavailable) -> bool:
        """Note a failed renewal. Returns whether it is the first in a row, which is not a problem yet."""
        self._failures += 1
        if self._failures > 1:
            text = f"The token cannot be renewed ({error}). Without it, requests that need Vault fail."
            self._problem = self._warning(text, "If Vault is down, start or unseal it. Otherwise create")
        return self._failures == 1

    def problems(self) -> Sequence[Problem]:
        """The problem of the token, if it has one. The call also detects a new token in the file."""
        if (state := self._read_file_state()) != self._file_state:
            self._file_state = state
            self.replaced.set()
        return () if self._problem is None else (self._problem,)

    def _warning(self, text: str, create: str) -> Problem:
        file = self._settings.token_file
        use = "set encryption.transit.token and restart the server" if file is None else f"write it to {file}"
        remedy = f"{create} a token with `vault token create -orphan -period=768h -policy=POLICY`, and {use}."
        return Problem(kind="vault-token", severity="warning", text=text, remedy=remedy)

    def _read_file_state(self) -> tuple[int, int] | None:
        with contextlib.suppress(OSError):
            if self._settings.token_file is not None:
                status = self._settings.token_file.stat()
                return status.st_ino, status.st_ctime_ns
        return None


async def find_token_problems(services: Services) -> Sequence[Problem]:
    watch: TokenWatch | None = services.shared.get(TokenWatch)
    return () if watch is None else watch.problems()


async def keep_token(settings: TransitSettings, services: Services) -> None:
    """Renew the token until cancelled. Each fault is logged once."""
    services.shared[TokenWatch] = watch = TokenWatch(settings)
    interval = RETRY_INTERVAL
    logged = ""
    while True:
        minimum, maximum = RENEWAL_INTERVALS
        watch.replaced.clear()
        try:
            token = await _renew(settings)
        except KeyUnavailable as error:
            delay = minimum if watch.failed(error) else min(interval, RETRY_INTERVAL)
            state = fault = f"the token cannot be renewed: {error}"
        else:
            interval = maximum if token.seconds is None else max(minimum, min(token.seconds / 3, maximum))
            delay = min(interval, watch.renewed(token))
            fault = _weakness(token)
            state = (
                "does not expire"
                if token.seconds is None
                else f"is valid for {seconds_in_words(token.seconds)}"
            )
            state = f"{state}; {fault}" if fault else state
        if fault and fault != logged:
            log.warning("%s", fault)
        logged = fault
        services.report(TASK, state)
        await is_set_within(watch.replaced, delay)


def _notice(token: TokenState, *, is_in_file: bool) -> float:
    """The remaining seconds below which a token that is not periodic is near its end."""
    seconds = MAX_NOTICE
    if is_in_file:  # an agent may be about to replace it
        seconds = min(seconds, max(token.lifetime / 10, MIN_NOTICE))
    if token.is_renewable:  # while a renewal grants the whole lifetime, the maximum is not reached
        seconds = min(seconds, token.lifetime * 0.9)
    return seconds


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
        return f"encryption.transit: the token expires with the login that created it: {REMEDY}"
    if not token.is_periodic:
        return f"encryption.transit: the token is not periodic, so an agent must replace it; or {REMEDY}"
    return ""
