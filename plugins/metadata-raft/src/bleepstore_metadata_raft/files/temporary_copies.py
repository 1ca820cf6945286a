"""Gets rid of the copy that a node writes of a file of which it is not a holder.

Any process reports such copies to the node's process that runs ``repair``, with ``POST /surplus``. Only that
process can delete them safely, because it also answers ``POST /held``. If a report is lost, the next round
of ``repair`` finds the copies.
"""

from __future__ import annotations

import asyncio
import logging

from bleepstore.storage import Blob, StorageFault

from bleepstore_metadata_raft.network.internal_http.client import Client

DELAY = 0.2
"""Seconds for which copies are collected for one report."""
REPORT = 500
"""Maximum number of copies in one report."""

log = logging.getLogger("bleepstore.raft")


class SurplusReporter:
    """The copies that this process has not reported yet."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._blobs: list[Blob] = []
        self._is_reporting = False

    async def report(self, blob: Blob) -> None:
        """Add a copy. The first call sends reports until no copy is left."""
        self._blobs.append(blob)
        if self._is_reporting:
            return
        self._is_reporting = True
        try:
            while self._blobs:
                await asyncio.sleep(DELAY if len(self._blobs) < REPORT else 0)
                await self._send()
        finally:
            self._is_reporting = False

    async def _send(self) -> None:
        blobs, self._blobs = self._blobs[:REPORT], self._blobs[REPORT:]
        sizes = [(blob.name, blob.size) for blob in blobs]
        try:
            await self._client.ask(self._client.membership.me, "POST", "/surplus", sizes)
        except StorageFault as fault:
            log.info("keeping %d surplus copies until the next repair: %s", len(blobs), fault)
