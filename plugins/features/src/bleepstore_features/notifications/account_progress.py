"""Stores how far the accounts are that have overtaken the cursor of a target.

The cursor stays behind the oldest unfinished event of all accounts. Without this record, a restart would
repeat all messages that other accounts got since then. It is a document among those of IAM::

    notifications/TARGET    {"read": 9000, "behind": {"CANONICAL_ID": 120}}

All events up to ``read`` are finished, except those of the accounts in ``behind`` after their own seqs. An
outdated record is still true.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from time import monotonic
from typing import NamedTuple

from bleepstore.exchange import Services
from bleepstore.metadata.commands import PutIamDocuments

SAVE_INTERVAL = 5.0
"""Minimum time between two writes, in seconds. Each clears the caches of buckets and users."""


class Progress(NamedTuple):
    read: int
    behind: Mapping[str, int]

    @property
    def finished(self) -> int:
        """The seq up to which the events of all accounts are finished."""
        return min((self.read, *self.behind.values()))


class StoredProgress:
    """The record of one target. An engine without IAM documents has none."""

    def __init__(self, services: Services, target: str) -> None:
        self._services = services
        self._name = f"notifications/{target}"
        self._stored = Progress(0, {})
        self._next_save = 0.0

    async def load(self) -> Progress:
        document = await self._services.metadata.iam_document(self._name)
        if document is not None:
            self._stored = Progress(**json.loads(document.body))
        return self._stored

    async def save(self, progress: Progress) -> None:
        """Store it, unless the last write was a moment ago."""
        services = self._services
        if progress == self._stored or monotonic() < self._next_save or services.metadata.iam_seq is None:
            return
        documents = {self._name: json.dumps(progress._asdict()).encode()}
        command = PutIamDocuments(**services.stamp(), documents=documents, unchanged={})
        await services.metadata.apply(command)
        self._stored = progress
        self._next_save = monotonic() + SAVE_INTERVAL
