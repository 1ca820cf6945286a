"""Updates the row of a file whose bytes have changed while its token has not.

A file keeps its token if it is written twice within one tick of the file system's clock, or through a memory
mapping. No scan notices that, and each download would fail for ever. Damage on the disk looks the same, so
the change is logged. A file that an S3 client has uploaded counts as damaged instead, and keeps its checksum.
"""

from __future__ import annotations

import logging
from collections.abc import AsyncIterator

from bleepstore.metadata import ObjectRecord
from bleepstore.objects.body import BodyStream
from bleepstore.objects.gateway.engines import Engines, blob_of
from bleepstore.objects.gateway.foreign_files import adopt_file, was_uploaded
from bleepstore.storage import Damaged, TokenMismatch

log = logging.getLogger("bleepstore.scan")


async def as_change(engines: Engines, row: ObjectRecord, fault: Damaged) -> TokenMismatch:
    """Update a row that the bytes did not match. Returns the fault that makes a reader try again.

    Raises ``fault`` if the file was uploaded, and nothing shows that it has been written since.
    """
    blob = blob_of(row)
    name = blob.name
    if was_uploaded(row):
        file = await engines.storage.stat(name)
        if file is not None and engines.storage.is_at(blob, file):
            raise fault
    else:
        log.warning("%s, although its size and times are the same: the file gets a new ETag", fault)
    await adopt_file(engines, name, bucket=row.bucket, key=row.key, seq=row.seq, is_distrusted=True)
    return TokenMismatch(f"{name}: another program has changed the file")


class FileBody:
    """A :class:`~bleepstore.objects.body.BodyStream` that treats damage with :func:`as_change`."""

    def __init__(self, engines: Engines, row: ObjectRecord, body: BodyStream) -> None:
        self._engines = engines
        self._row = row
        self._body = body

    async def __aiter__(self) -> AsyncIterator[bytes]:
        try:
            async for piece in self._body:
                yield piece
        except Damaged as fault:
            raise await as_change(self._engines, self._row, fault) from fault

    async def aclose(self) -> None:
        await self._body.aclose()
