"""CopyObject within the container.

Copy Blob cannot change headers. If the headers change, the source is copied to a private blob, which gets the
new headers. Then ``publish`` copies this blob over the object.
"""

from __future__ import annotations

from bleepstore.storage import Blob, Target
from bleepstore.storage._cloud_bucket import required

from bleepstore_backend_azure.container import AzureContainer
from bleepstore_backend_azure.objects import fingerprint, headers_of, md5_of, path_of, settings_of
from bleepstore_backend_azure.publishing import at_token, copy, remove
from bleepstore_backend_azure.staging import AzureStaged


class AzureCopy(AzureStaged):
    """A copy of an object within the container."""

    def __init__(self, backend: AzureContainer, name: str, source: Blob, target: Target) -> None:
        super().__init__(backend, name, target)
        self._source = backend.blob(source.name)
        self._token = source.token
        self._direct = True

    def seal_blocking(self) -> str:
        """Check the source, and create the private blob if the headers change."""
        original = at_token(self._source, self._token)
        self.size = required(original.size, "size")
        self._reads_archive = original.blob_tier == "Archive" and self._source.url != self._to.url
        md5 = md5_of(original)
        settings = settings_of(self._target, md5)
        has_same_headers = headers_of(settings) == headers_of(original.content_settings)
        # If the call has no metadata, the service copies the metadata of the source.
        must_clear_metadata = not self._metadata and bool(original.metadata)
        self._direct = has_same_headers and not must_clear_metadata
        if not self._direct:
            self._staged = True
            copy(self._source, self._private, source_token=self._token, metadata=self._metadata or None)
            self._private.set_http_headers(settings)
            if must_clear_metadata:
                self._private.set_blob_metadata({})

        copied_from = self._source if self._direct else self._private
        return fingerprint(original.size, md5, path_of(copied_from.url))

    def publish_blocking(self, expect: str | None) -> str:
        """Copy the source or the private blob over the object."""
        if self._direct:
            metadata = self._metadata or None
            return copy(self._source, self._to, expect=expect, source_token=self._token, metadata=metadata)
        at_token(self._source, self._token)  # raises if the source has changed since it was copied
        token = copy(self._private, self._to, expect=expect)
        remove(self._private)
        self._staged = False
        return token
