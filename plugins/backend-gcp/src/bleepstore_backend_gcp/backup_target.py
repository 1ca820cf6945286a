"""A bucket as the target of backups.

A large file is uploaded to its own name, because the service bills a staged object even after its deletion.
A resumable upload creates the object with its last bytes, so ``publish`` sends those. The upload gets its
precondition at its beginning: the object must keep the state that it has then.
"""

from __future__ import annotations

from bleepstore.storage import Target, TokenMismatch
from bleepstore.storage.native import NativeStaged
from bleepstore.storage.threads import Block

from bleepstore_backend_gcp.backend import GcpBackend
from bleepstore_backend_gcp.objects import crc_of, fingerprint, state_of
from bleepstore_backend_gcp.staging import GcpBody, GcpStaged


class GcpBackupTarget(GcpBackend):
    async def stage(
        self, name: str, *, size: int | None = None, target: Target | None = None
    ) -> NativeStaged:
        fits_in_buffer = size is not None and size <= self.buffer
        if target is None or target.encryption is not None or fits_in_buffer:
            return await super().stage(name, size=size, target=target)
        return GcpBackupFile(self, name, target, size, self.name_of(target.bucket, target.key))


class GcpBackupFile(GcpBody):
    """A body whose upload session has the name of the object."""

    _last: Block | None = None

    def _send(self, block: Block, *, last: bool = False) -> None:
        self._look_once()
        super()._send(block, last=last)

    def _look_once(self) -> None:
        if not self._staged:
            existing = self.backend.look(self.blob_name)
            self._session.expect = "" if existing is None else state_of(existing)

    def seal_blocking(self) -> str:
        """Keep the last buffer."""
        last = self._filling.rest()
        if last is None:
            return super().seal_blocking()
        self._last = last
        return fingerprint(self.size + last.filled, crc_of(last, self._crc))

    def publish_blocking(self, expect: str | None) -> str:
        """Send the last buffer."""
        if self._last is None:
            return super().publish_blocking(expect)
        self._look_once()
        has_failed = not self._last.data  # an earlier attempt has released the buffer
        if has_failed or expect not in (None, self._session.expect):
            raise TokenMismatch(f"{self.blob_name}: upstream has changed; expected {expect or 'no object'}")
        super()._send(self._last, last=True)
        self._certain = True
        return self._session.token

    def remove_blocking(self) -> None:
        # There is no private object, and an object that another write has published must stay.
        GcpStaged.remove_blocking(self)
        self._session.cancel()

    def release(self) -> None:
        super().release()
        self._last = None
