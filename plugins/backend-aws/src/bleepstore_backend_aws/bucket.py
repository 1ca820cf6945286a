"""The bucket upstream, as reads and writes use it."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Awaitable, Callable, Iterator

from bleepstore.storage import OutOfSpace, Unavailable, Unsupported, UpstreamEncryption
from bleepstore.storage._cloud_bucket import CloudBucket
from bleepstore.storage._key_aliases import ODD_SLASHES, alias_reason, has_odd_slashes, is_aws
from bleepstore.storage.threads import Calls

from bleepstore_backend_aws import names
from bleepstore_backend_aws.client import MIB, Upstream
from bleepstore_backend_aws.encryption import probe_encryption
from bleepstore_backend_aws.faults import faults
from bleepstore_backend_aws.preconditions import Honoured
from bleepstore_backend_aws.publishing import remove
from bleepstore_backend_aws.settings import AwsSettings
from bleepstore_backend_aws.spooling import Budget

log = logging.getLogger("bleepstore.aws")

AWS = "https://s3.amazonaws.com"
SMALLEST_PART = 5 * MIB
ALL_HONOURED = Honoured(put=True, complete=True, copy=True, delete=True, etags=True)


class AwsBucket(CloudBucket):
    """One bucket. Objects have the names that the metadata records, without the prefix."""

    upstream: Upstream

    def __init__(self, section: AwsSettings) -> None:
        calls = Calls("aws", section.threads, self._faults, long=max(section.threads // 4, 1))
        super().__init__(f"bucket {section.bucket}", section, calls, names)
        self.part = max(section.part_mib * MIB, SMALLEST_PART)
        self.section_name = section.PATH
        self.was_full = False
        """Whether the last write failed because the service was full."""
        self.budget = Budget(section.memory_mib * MIB, section.spool_dir)
        self.honoured = ALL_HONOURED
        self.writes: set[Callable[[], Awaitable[None]]] = set()
        """Functions that discard the running writes that have an upload upstream."""
        self._confirmed: set[str] = set()
        """The algorithms of encryption that the service is known to apply."""
        self._section = section
        self._max_name_length = names.MAX_LENGTH - len(self.prefix.encode())

    @contextlib.contextmanager
    def _faults(self, what: str) -> Iterator[None]:
        try:
            with faults(what):
                yield
        except OutOfSpace:
            self.was_full = True
            raise

    def endpoint(self) -> str:
        url: str = self.upstream.client.meta.endpoint_url
        # AWS has many endpoints, and a bucket name means the same at each of them.
        return AWS if is_aws(url) else url

    def check_key(self, key: str) -> None:
        super().check_key(key)
        full_name = self.prefix + key
        if not self.honoured.slashes and has_odd_slashes(full_name):
            raise Unsupported(ODD_SLASHES)
        reason = alias_reason(full_name)
        if reason is not None and self.endpoint() != AWS:
            raise Unsupported(reason)

    def may_be_alias(self, key: str) -> bool:
        return has_odd_slashes(self.prefix + key) and self.endpoint() != AWS

    def may_list_as_tree(self) -> bool:
        return self.read_only and self.endpoint() != AWS and not self.upstream.is_minio

    def needs_plain_starts(self) -> bool:
        # After the start `a/x`, MinIO counts names such as `a-1` towards its page although it omits them.
        return self.upstream.is_minio

    async def confirm_encryption(self, requested: UpstreamEncryption | None) -> None:
        """Test an algorithm before its first write, because services other than AWS may ignore the headers.

        Raises EncryptionRefused.
        """
        if (
            requested is not None
            and self._section.endpoint_url
            and requested.algorithm not in self._confirmed
        ):
            await self.calls.run(self.place, probe_encryption, self.upstream, requested)
            self._confirmed.add(requested.algorithm)

    def delete_at(self, name: str, token: str | None) -> None:
        """Delete an object if it has this token. Runs in a thread."""
        remove(self.upstream, name, token, honoured=self.honoured.delete)

    def later(self, what: str, work: Callable[[], None]) -> None:
        """Run ``work`` in the background. If it fails, upkeep does it later."""
        with contextlib.suppress(Unavailable):
            self.calls.finish(what, work).add_done_callback(_log_failure)


def _log_failure(done: asyncio.Future[None]) -> None:
    if done.cancelled():
        return
    error = done.exception()
    if error:
        log.warning("cannot clean up now, upkeep will retry: %s", error)
