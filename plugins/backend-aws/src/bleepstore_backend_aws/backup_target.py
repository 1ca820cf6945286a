"""A bucket as the target of backups.

Backups only add files and delete old ones, and they authenticate all bytes. So they need one precondition of
the service: ``If-None-Match: *`` of PutObject. Its test writes no object, because a bucket with Object Lock
would keep it.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any
from urllib.parse import urlsplit

from bleepstore.storage import BackendFailed, Target
from bleepstore.storage.cloud_backend import CloudBackend
from bleepstore.storage.native import NativeStaged

from bleepstore_backend_aws.backend import AwsBackend
from bleepstore_backend_aws.preconditions import Honoured, is_refused
from bleepstore_backend_aws.settings import AwsBackupSettings

NOT_TESTED = Honoured(put=False, complete=False, copy=False, delete=False, etags=False)


class AwsBackupTarget(AwsBackend):
    """Its marker is that of the other backends, so that a copy of the target in a folder is a target too."""

    def __init__(self, section: AwsBackupSettings, *, is_cluster: bool) -> None:
        """After a failover two nodes can write at once, so ``single_writer`` does not apply to a cluster."""
        super().__init__(section)
        self._is_cluster = is_cluster
        self.honoured = NOT_TESTED

    def connect(self) -> None:
        """Errors name the service, because AWS_ENDPOINT_URL or a profile may have chosen it."""
        super().connect()
        address = urlsplit(self.upstream.client.meta.endpoint_url).netloc.rpartition("@")[2]
        self.place = f"bucket {self.upstream.bucket} at {address}"

    def new_marker(self, store_id: str) -> dict[str, Any]:
        return CloudBackend.new_marker(self, store_id)

    def encode_marker(self, marker: Mapping[str, Any]) -> bytes:
        return CloudBackend.encode_marker(self, marker)

    def decode_marker(self, content: bytes) -> dict[str, Any]:
        is_of_gateway = content.startswith(b"{")
        return super().decode_marker(content) if is_of_gateway else CloudBackend.decode_marker(self, content)

    def write_marker(self, content: bytes, *, expect: str | None) -> None:
        """All targets have the same marker, so it needs no precondition."""
        super().write_marker(content, expect=None)

    async def start(self, store_id: str, *, fresh: bool) -> None:
        await CloudBackend.start(self, store_id, fresh=fresh)

    async def stage(
        self, name: str, *, size: int | None = None, target: Target | None = None
    ) -> NativeStaged:
        """The first write tests the service, so that a run without changes sends nothing."""
        if not self.honoured.put and (self._is_cluster or not self.upstream.single_writer):
            await self.calls.run(self.place, self._test_precondition)
        return await super().stage(name, size=size, target=target)

    def _test_precondition(self) -> None:
        if not is_refused(super().write_marker, self.encode_marker(self.marker), expect=""):
            remedy = "If one server writes there, set backup.aws.conditions: single_writer"
            raise BackendFailed(
                f"{self.place}: the service ignores If-None-Match, so two backups at the same time could "
                f"overwrite each other. {'A cluster needs another service' if self._is_cluster else remedy}"
            )
        self.honoured = replace(NOT_TESTED, put=True)
