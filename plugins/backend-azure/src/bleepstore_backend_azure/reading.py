"""Reads a span of a blob in ranges. Each request has the token as its precondition."""

from __future__ import annotations

from functools import partial
from typing import Any

from azure.core.exceptions import HttpResponseError
from bleepstore.storage import Blob, BlobMissing, Damaged, StorageFault, TokenMismatch
from bleepstore.storage._cloud_bucket import required
from bleepstore.storage.reading import RangeReader

from bleepstore_backend_azure.client import Retried, at
from bleepstore_backend_azure.container import AzureContainer
from bleepstore_backend_azure.faults import kind


class AzureReader(RangeReader):
    """An open span of one blob."""

    def __init__(self, backend: AzureContainer, blob: Blob, start: int, length: int | None) -> None:
        super().__init__(backend.calls, blob, start, length)
        self._backend = backend
        self._client = backend.blob(blob.name)

    def fetch_blocking(self, start: int, want: int) -> bytes:
        try:
            return self._range(start, want)
        except HttpResponseError as error:
            if kind(error) is TokenMismatch and self._backend.look(self.blob.name) is None:
                raise BlobMissing(self.blob.name) from error  # a missing blob also fails the precondition
            raise

    def _range(self, start: int, want: int) -> bytes:
        conditions = at(self.blob.token)
        if not want:
            size = required(self._client.get_blob_properties(**conditions).size, "size")
            if size != self.blob.size:
                raise Damaged(f"{self.blob.name}: has {size} bytes upstream instead of {self.blob.size}")
            return b""
        data: bytes = self._client.download_blob(
            start,
            want,
            max_concurrency=1,
            decompress=False,
            retry_hook=Retried(),
            raw_response_hook=partial(self._check_reply, start, want),
            **conditions,
        ).readall()
        if len(data) != want:
            raise Damaged(f"{self.blob.name}: the service sent fewer bytes than it stores")
        return data

    def _check_reply(self, start: int, want: int, response: Any) -> None:
        """Check the range before the SDK reads the body. The SDK only reports the range that it requested."""
        reply = response.http_response
        if reply.status_code >= 300:
            return
        try:
            self._check_reply_range(reply.headers, start, want)
        except StorageFault:
            reply.internal_response.close()
            raise
