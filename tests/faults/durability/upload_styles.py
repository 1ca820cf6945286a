"""The ways in which the workloads send a body, and a setting with which both kinds of write occur."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from tests.support.wire.s3_client import Answer, S3Client

DIRECT_SIZE = 128 * 1024
"""Smaller blobs are written to the page cache, and the others past it."""
LOW_DIRECT_SIZE = {"storage": {"local": {"direct_write_size": DIRECT_SIZE}}}


class Style(NamedTuple):
    """How a client uploads."""

    is_encrypted: bool = False
    in_chunks: bool = False

    @property
    def headers(self) -> dict[str, str]:
        """The headers of a request that creates an object or an upload."""
        return {"x-amz-server-side-encryption": "AES256"} if self.is_encrypted else {}

    def put(
        self, client: S3Client, target: str, body: bytes, headers: Mapping[str, str] | None = None
    ) -> Answer:
        """Put an object. Raises Lost."""
        return client.ask("PUT", target, body, {**self.headers, **(headers or {})}, in_chunks=self.in_chunks)


PLAIN = Style()
STYLES = (
    PLAIN,
    Style(is_encrypted=True, in_chunks=True),
    Style(is_encrypted=True),
    Style(in_chunks=True),
)
