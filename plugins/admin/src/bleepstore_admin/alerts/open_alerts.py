"""The problems whose beginning was sent and whose end was not, so that a restart repeats no message.

A cluster keeps them in a document among those of IAM. A single server keeps them in a file, because the
document could raise its feature level. Both have this form::

    {"disk-full": ["critical", ["node-1"]]}
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import logging
from collections.abc import Iterable, Mapping

from bleepstore.exchange import Services
from bleepstore.metadata import MetadataBusy, MetadataFull, MetadataUnavailable, Refused
from bleepstore.metadata.commands import PutIamDocuments
from bleepstore.storage.disk_files import write_file

from bleepstore_admin.alerts.changes import Change, Entry

DOCUMENT = "problems/announced"
FILE = "status/announced.json"
TIMEOUT = 3.0
"""Seconds to wait for the metadata. Messages must also be sent while it fails."""
_FAULTS = (OSError, MetadataBusy, MetadataFull, MetadataUnavailable, Refused)

log = logging.getLogger("bleepstore.problems")


class Announced:
    """Changes that cannot be stored, such as on a full disk or without a majority, wait in memory."""

    def __init__(self, services: Services) -> None:
        self._services = services
        self._is_shared = services.metadata.replicated and services.metadata.iam_seq is not None
        self._path = None if services.directory is None else services.directory / FILE
        self._stored: dict[str, Entry] = {}
        self._seq: int | None = None
        """The seq of the document, or 0 if it is missing. It is ``None`` before the first read."""
        self._unsaved: dict[str, Entry | None] = {}

    @property
    def entries(self) -> Mapping[str, Entry]:
        return {id: entry for id, entry in {**self._stored, **self._unsaved}.items() if entry is not None}

    def note(self, changes: Iterable[Change]) -> None:
        self._unsaved |= {one.id: None if one.event == "ended" else one.entry for one in changes}

    async def sync(self) -> None:
        """Read what other nodes have stored, and store the noted changes. Raises nothing."""
        try:
            async with asyncio.timeout(TIMEOUT):
                await self._read()
                if self._unsaved:
                    entries = dict(self.entries)
                    await self._write(json.dumps(entries).encode() if entries else None)
                    self._stored = entries
                    self._unsaved = {}
        except _FAULTS as fault:
            log.debug("the announced problems cannot be read or stored now: %r", fault)

    async def _read(self) -> None:
        if self._is_shared:
            document = await self._services.metadata.iam_document(DOCUMENT)
            body, seq = (b"{}", 0) if document is None else (document.body, document.seq)
            if seq != self._seq:
                self._stored = _decode(body)
                self._seq = seq
        elif self._seq is None:
            self._seq = 0
            if self._path is not None:
                with contextlib.suppress(OSError):  # then the problems are sent again
                    self._stored = _decode(await asyncio.to_thread(self._path.read_bytes))

    async def _write(self, body: bytes | None) -> None:
        services = self._services
        if self._is_shared:
            documents = {DOCUMENT: body}
            unchanged = {DOCUMENT: self._seq or 0}
            await services.metadata.apply(
                PutIamDocuments(**services.stamp(), documents=documents, unchanged=unchanged)
            )
        elif self._path is not None:
            await asyncio.to_thread(self._path.parent.mkdir, mode=0o700, exist_ok=True)
            await asyncio.to_thread(write_file, self._path, body or b"{}")


def _decode(body: bytes) -> dict[str, Entry]:
    try:
        return {id: Entry(str(one[0]), tuple(map(str, one[1]))) for id, one in json.loads(body).items()}
    except (ValueError, TypeError, LookupError, AttributeError):
        return {}
