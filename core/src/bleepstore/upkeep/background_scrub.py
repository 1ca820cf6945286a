"""Checks all data once in ``upkeep.scrub_days``, one slice at a time, while the server handles requests.

The clock determines which slice is next. So nothing has to be stored, and a server that restarts every day
still checks everything. This task only reports problems and moves no files, because requests in progress may
need them. To move files, run ``bleepstore scrub``.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable

from bleepstore.exchange import Services
from bleepstore.pacer import Pacer
from bleepstore.storage import ENDINGS
from bleepstore.upkeep.cleanup import DAY
from bleepstore.upkeep.scrub import Finding, Scrub, Totals
from bleepstore.upkeep.scrub_report import describe, summary

SLICES = len(ENDINGS)

log = logging.getLogger("bleepstore.scrub")


def periodic_scrub(days: int) -> Callable[[Services], Awaitable[None]]:
    """The background task that checks everything once in ``days``."""
    turn = days * DAY / SLICES

    async def run(services: Services) -> None:
        if not services.storage.capabilities.scrub:
            log.warning("upkeep.scrub_days has no effect: this storage backend cannot be scrubbed")
            return
        scrub = Scrub(services, log_finding, at_once=1, pacer=Pacer.of(services))
        number = int(services.clock() // turn)
        while True:
            await asyncio.sleep(max(number * turn - services.clock(), 0) / 1000)
            ending = number % SLICES
            services.report("scrub", summary(scrub.totals), ending / SLICES)
            await scrub.slice(range(ending, ending + 1))
            if ending == ENDINGS[-1]:
                if await scrub.check_metadata():
                    await scrub.check_counts()
                if not scrub.totals.missing_disks:
                    await services.storage.scrubbed()
                log.info("%s", summary(scrub.totals))
                scrub.totals = Totals()
            # If the machine slept for more than a round, skip the slices that it missed before the last
            # round.
            number = max(number + 1, int(services.clock() // turn) - SLICES + 1)

    return run


def log_finding(finding: Finding) -> None:
    log.error("%s", describe(finding))
