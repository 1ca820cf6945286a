"""A container as the target of backups.

The blocks of a large file are sent to its own name, because the service bills a staged blob even after its
deletion. They are invisible until ``publish`` commits them, and the service deletes uncommitted blocks after
a week. Each write has its own block ids. So if two write one name, the first commit deletes the blocks of the
other write, whose commit then fails.

Authority: "Put Block" and "Put Block List" of the REST API.
"""

from __future__ import annotations

from azure.core.exceptions import HttpResponseError
from azure.storage.blob import BlobBlock
from bleepstore.storage import BlobMissing, Target, TokenMismatch, Unavailable
from bleepstore.storage.native import NativeStaged
from bleepstore.storage.staging import ThreadedStaged

from bleepstore_backend_azure.backend import AzureBackend
from bleepstore_backend_azure.client import MIB, SLOW_SECONDS, Retried, at, token_of
from bleepstore_backend_azure.container import AzureContainer
from bleepstore_backend_azure.faults import kind
from bleepstore_backend_azure.objects import fingerprint, settings_of
from bleepstore_backend_azure.staging import MAX_BLOCKS, AzureBody


def block_size(smallest: int, size: int | None) -> int:
    """Size in bytes of the blocks, so that 50,000 hold the blob."""
    return max(smallest, -(-(size or 0) // (MAX_BLOCKS * MIB)) * MIB)


class AzureBackupTarget(AzureBackend):
    async def stage(
        self, name: str, *, size: int | None = None, target: Target | None = None
    ) -> NativeStaged:
        if target is None or target.encryption is not None:
            return await super().stage(name, size=size, target=target)
        return AzureBackupFile(self, name, target, size)


class AzureBackupFile(AzureBody):
    """A body whose blocks belong to the blob of the object."""

    def __init__(self, backend: AzureContainer, name: str, target: Target, size: int | None) -> None:
        super().__init__(backend, name, target, size, block=block_size(backend.block, size))
        self._private = self._to

    def seal_blocking(self) -> str:
        """Send the last block, but do not commit."""
        if not self._ids:
            return super().seal_blocking()
        rest = self.filling.rest()
        if rest is not None:
            self._stage_block(rest)
        return fingerprint(self.size, self._md5.digest(), None)

    def publish_blocking(self, expect: str | None) -> str:
        """Send the body, or commit the blocks."""
        if not self._ids:
            return super().publish_blocking(expect)
        retried = Retried()
        try:
            done = self._to.commit_block_list(
                [BlobBlock(block_id) for block_id in self._ids],
                content_settings=settings_of(self._target, self._md5.digest()),
                metadata=self._metadata,
                retry_hook=retried,
                read_timeout=SLOW_SECONDS,
                **at(expect),
            )
        except HttpResponseError as error:
            if kind(error) not in (TokenMismatch, BlobMissing):
                raise
            own_token = self._own(expect or "") if retried.yes else None
            if own_token:
                return own_token

            existing = self.backend.look(self.blob_name)
            token = "" if existing is None else token_of(existing.etag)
            if expect is not None and token != expect:
                text = f"upstream has changed; expected {expect or 'no blob'}"
                raise TokenMismatch(f"{self.blob_name}: {text}") from error
            text = f"HTTP {error.status_code}: another write to this name has deleted the blocks"
            raise Unavailable(f"{self.blob_name}: {text}") from error
        return token_of(str(done["etag"]))

    def remove_blocking(self) -> None:
        # The blocks stay: they cannot be deleted without a blob that another write may have published.
        ThreadedStaged.remove_blocking(self)
