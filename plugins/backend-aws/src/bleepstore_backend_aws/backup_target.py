"""A bucket as the target of backups.

Backups only add files and delete old ones, and they authenticate all bytes. So they need one precondition of
the service: ``If-None-Match: *`` of PutObject. Its test writes no object, because a bucket with Object Lock
would keep it.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import replace
from typing import Any
from urllib.parse import urlsplit

from bleepstore.storage import BackendFailed, StorageFault, Target, TokenMismatch, Unsupported
from bleepstore.storage.cloud_backend import CloudBackend
from bleepstore.storage.native import BatchReads, FolderTarget, NativeStaged
from bleepstore.turns import shielded
from botocore.exceptions import ClientError, SSLError

from bleepstore_backend_aws.backend import AwsBackend
from bleepstore_backend_aws.batches import Batch
from bleepstore_backend_aws.client import WRITE_INTERVAL
from bleepstore_backend_aws.faults import LOCKED, code
from bleepstore_backend_aws.preconditions import Honoured, is_refused
from bleepstore_backend_aws.publishing import state
from bleepstore_backend_aws.settings import AwsBackupSettings
from bleepstore_backend_aws.spooling import Budget, Spool
from bleepstore_backend_aws.staging import AwsBody
from bleepstore_backend_aws.uploading import unless_locked

NOT_TESTED = Honoured(put=False, complete=False, copy=False, delete=False, etags=False)
PARALLEL_BATCHES = 8
"""A backup or restore copies this many batches at a time. They share the ``threads`` of the settings."""
FAST_SECONDS = 1.0
"""A batch has parallel requests only if the last file took less time. On a slow link, they would time out."""
_LOCK_REMEDY = (
    "A bucket lock protects this file until its retention ends. To let old backups expire, make one backup a "
    "day, and keep the retention shorter than backup.keep"
)


class AwsBackupFile(AwsBody):
    def create_blocking(self, content: bytes) -> bool:
        """Write and publish a new file in one step. Returns ``False`` if it is too large for that."""
        # The bytes are already in memory, so they do not count for the shared budget.
        self._spool = Spool(Budget(len(content)))
        if not self._spool.keep(content):
            return False
        self.fingerprint = self.seal_blocking()
        self.publish_blocking("")
        return True

    def publish_blocking(self, expect: str | None) -> str:
        # Two other errors can mean that the object exists: a lock refuses before the precondition does, and a
        # retry does not find a completed upload.
        try:
            return super().publish_blocking(expect)
        except ClientError as error:
            may_exist = expect == "" and code(error) in (LOCKED, "NoSuchUpload")
            if may_exist and state(self._upstream, self.blob_name) is not None:
                raise TokenMismatch(f"{self.blob_name}: upstream has changed; expected no object") from error
            raise


class AwsBackupTarget(AwsBackend, BatchReads, FolderTarget):
    """A backup target in an S3 bucket.

    The marker is the same as in other backends, so a copy of the target in a folder is also a target.
    """

    def __init__(self, section: AwsBackupSettings, *, is_cluster: bool) -> None:
        # `single_writer` does not apply to a cluster: two nodes can write at once after a failover.
        super().__init__(section)
        self._is_cluster = is_cluster
        self.honoured = NOT_TESTED
        self._test: asyncio.Future[None] | None = None
        self._is_fast = False
        """Whether the last file of a batch took less than FAST_SECONDS."""
        self._marker_free_at = 0.0
        """The monotonic time from which the service accepts another write of the marker."""

    @contextlib.contextmanager
    def _faults(self, what: str) -> Iterator[None]:
        """Add the remedies that only this backend knows."""
        try:
            with super()._faults(what):
                yield
        except StorageFault as fault:
            cause = fault.__cause__
            text = str(fault).rstrip(".")
            is_locked = isinstance(cause, ClientError) and code(cause) == LOCKED
            if is_locked and not isinstance(fault, TokenMismatch):
                raise BackendFailed(f"{text}. {_LOCK_REMEDY}") from cause
            if isinstance(cause, SSLError) and "CERTIFICATE_VERIFY_FAILED" in text:
                remedy = "If a private CA signed the certificate, set backup.aws.ca_file"
                raise BackendFailed(f"{text}. {remedy}") from cause
            raise

    def connect(self) -> None:
        # Errors name the service, because AWS_ENDPOINT_URL or a profile may have chosen it.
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
        # All targets have the same marker, so it needs no precondition.
        self._put_marker(content, None)

    def _put_marker(self, content: bytes, expect: str | None) -> None:
        time.sleep(max(self._marker_free_at - time.monotonic(), 0))
        try:
            with unless_locked(self.upstream):
                super().write_marker(content, expect=expect)
        finally:
            self._marker_free_at = time.monotonic() + WRITE_INTERVAL

    async def start(self, store_id: str, *, fresh: bool) -> None:
        await CloudBackend.start(self, store_id, fresh=fresh)

    async def stage(
        self, name: str, *, size: int | None = None, target: Target | None = None
    ) -> NativeStaged:
        if target is None:
            raise Unsupported(f"{name}: an object needs a bucket and a key")
        await self._confirm_precondition()
        await self.confirm_encryption(target.encryption)
        return AwsBackupFile(self, name, target, size)

    async def _confirm_precondition(self) -> None:
        """Make the first writes wait for one test of the service. A run without changes sends nothing."""
        may_have_other_writers = self._is_cluster or not self.upstream.single_writer
        if may_have_other_writers and not self.honoured.put:
            if self._test is None or self._test.done():
                self._test = self.calls.run(self.place, self._test_precondition)
                # If all writes that wait are cancelled, asyncio would log its error as never retrieved.
                self._test.add_done_callback(lambda test: test.cancelled() or test.exception())
            await shielded(self._test)

    async def write_batch(self, folder: str, contents: Mapping[str, bytes]) -> Collection[str]:
        """Create small files with parallel requests."""
        await self._confirm_precondition()
        files = {}
        for name, content in contents.items():
            bucket, _, key = f"{folder}/{name}".partition("/")
            file = AwsBackupFile(self, name, Target(bucket=bucket, key=key), len(content))
            files[file.blob_name] = file
        written = []

        def write(blob_name: str) -> None:
            file = files[blob_name]
            if file.create_blocking(contents[file.name]):
                written.append(file.name)

        await self._run_batch(files, write)
        return written

    async def sync_names(self, folder: str) -> None:
        """Do nothing, because an object is durable when a listing shows it."""

    async def read_batch(self, limits: Mapping[str, int]) -> Mapping[str, bytes]:
        """Read small files with one request each, whereas ``stat`` and ``open`` take two."""
        contents = {}

        def read(name: str) -> None:
            content = self._read_small(name, limits[name])
            if content is not None:
                contents[name] = content

        with contextlib.suppress(StorageFault):  # the ordinary read of that file reports it
            await self._run_batch(limits, read)
        return contents

    async def _run_batch(self, names: Collection[str], work: Callable[[str], None]) -> None:
        def timed_work(name: str) -> None:
            began = time.monotonic()
            work(name)
            self._is_fast = time.monotonic() - began < FAST_SECONDS

        threads = max(self._section.threads // PARALLEL_BATCHES, 1) if self._is_fast else 1
        await Batch(names, timed_work, self._faults).run(self.calls, self.place, threads)

    def _read_small(self, name: str, limit: int) -> bytes | None:
        response = self.upstream.client.get_object(**self.upstream.at(name))
        with contextlib.closing(response["Body"]) as body:
            size = response.get("ContentLength")
            if size is None or size > limit:
                return None
            return bytes(body.read())

    def _test_precondition(self) -> None:
        """Check that the service honours If-None-Match, or has a bucket lock, which also stops overwrites."""
        is_honoured = is_refused(self._put_marker, self.encode_marker(self.marker), "")
        if not (is_honoured or self.upstream.has_bucket_lock):
            remedy = "If only one server writes there, set backup.aws.conditions: single_writer"
            raise BackendFailed(
                f"{self.place}: the service ignores If-None-Match, so two concurrent backups could overwrite "
                f"each other. {'A cluster needs another service' if self._is_cluster else remedy}"
            )
        self.honoured = replace(NOT_TESTED, put=True)
