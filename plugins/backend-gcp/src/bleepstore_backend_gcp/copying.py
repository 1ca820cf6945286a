"""CopyObject within the bucket: one rewrite with preconditions on the source and the target."""

from __future__ import annotations

from bleepstore.storage import Blob, Target

from bleepstore_backend_gcp.bucket import GcpBucket
from bleepstore_backend_gcp.objects import known_by
from bleepstore_backend_gcp.publishing import Publication, Published
from bleepstore_backend_gcp.staging import GcpStaged


class GcpCopy(GcpStaged):
    """A copy of an object with its own headers and metadata."""

    def __init__(self, backend: GcpBucket, name: str, source: Blob, target: Target) -> None:
        super().__init__(backend, name, target)
        self._source = source

    def seal_blocking(self) -> str:
        source = self.backend.at_token(self._source.name, self._source.token)
        self.size = source.size or 0
        return known_by(source)

    def make(self, publication: Publication) -> Published:
        return publication.rewrite(self.backend.item(self._source.name), self._source.token)
