"""Stores objects in one bucket of Amazon S3, or of another service with the same protocol.

::

    BUCKET/PREFIX/
      BUCKET/KEY                    an object, with its own type, headers and metadata
      .bleepstore/store             store id, format, and the preconditions that the service honours
      .bleepstore/writes/WRITE      the record of a multipart upload that is one write (``uploading``)
      .bleepstore/probes/...        test objects of the first start (``preconditions``), deleted soon

A token is an object's ETag without quotes.
"""

from __future__ import annotations

import contextlib
import json
import logging
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict, replace
from typing import Any

from bleepstore.storage import (
    BackendFailed,
    Blob,
    BlobReader,
    StoreMismatch,
    Target,
    TokenMismatch,
    Unsupported,
    UpstreamEncryption,
)
from bleepstore.storage._cloud_bucket import Listed, Page, Unserved, if_served
from bleepstore.storage.native import (
    NativePart,
    NativeStaged,
    NativeUpload,
    UpstreamObject,
)

from bleepstore_backend_aws import names, uploading
from bleepstore_backend_aws.bucket import ALL_HONOURED, AWS, AwsBucket
from bleepstore_backend_aws.client import MIB, Upstream
from bleepstore_backend_aws.copying import AwsCopy
from bleepstore_backend_aws.encryption import ALGORITHMS, SSE_C
from bleepstore_backend_aws.multipart import AwsAssembly, AwsPart, AwsPartCopy, arguments
from bleepstore_backend_aws.objects import describe
from bleepstore_backend_aws.preconditions import Honoured, probe, remove_abandoned
from bleepstore_backend_aws.publishing import confirm_missing, state
from bleepstore_backend_aws.reading import AwsReader
from bleepstore_backend_aws.staging import AwsBody

log = logging.getLogger("bleepstore.aws")

MIN_FREE = MIB
"""After a write failed because the service was full, this many bytes must be free again."""


class AwsBackend(AwsBucket):
    repeats_tokens = True
    test_folder = names.PROBES
    encryption_algorithms = ALGORITHMS

    # --- the store ------------------------------------------------------------------------------------

    def connect(self) -> None:
        if not hasattr(self, "upstream"):
            self.upstream = Upstream(self._section, self.prefix, self.full)
            if self.upstream.client.meta.endpoint_url.startswith("https://"):
                self.encryption_algorithms = ALGORITHMS | {SSE_C}
            if self.read_only and self.endpoint() != AWS:
                # Only a write shows whether ETags are MD5. Some services send others of the same form.
                self.honoured = replace(self.honoured, etags=False)

    def read_marker(self) -> bytes:
        return self.upstream.read(names.STORE)

    def write_marker(self, content: bytes, *, expect: str | None) -> None:
        self.upstream.write(names.STORE, content, expect)

    def write_test_object(self, name: str) -> None:
        self.upstream.write(name, b"")

    def delete_test_object(self, name: str) -> None:
        self.upstream.client.delete_object(**self.upstream.at(name))

    def new_marker(self, store_id: str) -> dict[str, Any]:
        self.honoured = self._probe()
        return {**super().new_marker(store_id), "honoured": asdict(self.honoured)}

    def encode_marker(self, marker: Mapping[str, Any]) -> bytes:
        return json.dumps(marker).encode()

    def decode_marker(self, content: bytes) -> dict[str, Any]:
        try:
            marker: dict[str, Any] = json.loads(content)
        except ValueError as error:
            line = super().decode_marker(content)
            if line["version"].isdecimal():
                # A gateway writes JSON, and a backup target writes one line.
                raise StoreMismatch(
                    f"{self.place}: belongs to store {line['store']}, so it is a backup target: use "
                    "another prefix"
                ) from error
            raise StoreMismatch(
                f"{self.place}: {self.prefix}{names.STORE} was not written by BleepStore; change "
                "storage.aws.prefix"
            ) from error
        return marker

    async def start(self, store_id: str, *, fresh: bool) -> None:
        await super().start(store_id, fresh=fresh)
        recorded = Honoured(**self.marker["honoured"])
        if self.honoured is ALL_HONOURED and not recorded.everything():  # this process has not probed yet
            # After an update or another policy, the service may honour more preconditions.
            self.honoured = await self.calls.run(self.place, self._probe)

    def _probe(self) -> Honoured:
        honoured = probe(self.upstream)
        missing = ", ".join(honoured.missing())
        if missing and self._section.conditions == "upstream":
            remedy = "If one server, not a cluster, writes there, set storage.aws.conditions: single_writer"
            if self.as_bucket is not None:
                remedy = "Serve it with --read-only"
            raise BackendFailed(
                f"{self.place}: the service ignores preconditions on {missing}: two concurrent writes could "
                f"both succeed. {remedy}"
            )
        if missing:
            log.warning("%s: the service ignores preconditions on %s", self.place, missing)
        return honoured

    async def check(self) -> None:
        """Check the connection, and that the service accepts writes."""
        await super().check()
        # AWS is never full. Other services check the free space before they check the precondition. This
        # precondition is false, so nothing is written.
        if self._section.endpoint_url and self.honoured.put:
            content = self.encode_marker(self.marker) + b" " * (MIN_FREE if self.was_full else 0)
            with contextlib.suppress(TokenMismatch):
                await self.calls.run(self.place, self.write_marker, content, expect="")
            self.was_full = False

    async def stop(self) -> None:
        """Discard running writes, wait for running calls, and close the connections."""
        for stop in list(self.writes):
            await stop()
        await self.calls.stop()
        if hasattr(self, "upstream"):
            self.upstream.close()

    # --- names and single objects -----------------------------------------------------------------------

    async def open(self, blob: Blob, start: int = 0, length: int | None = None) -> BlobReader:
        return await AwsReader(self, blob, start, length).begin()

    async def open_with_key(self, blob: Blob, key: bytes, start: int, length: int) -> BlobReader:
        return await AwsReader(self, blob, start, length, key).begin()

    async def delete(self, name: str, *, token: str | None = None) -> None:
        """Delete an object. Parts are not objects here: S3 deletes them when their upload ends."""
        if self.key_of(name) is not None:
            await self.calls.run(name, self.delete_at, name, token)

    async def confirm_missing(self, name: str) -> None:
        await self.calls.run(name, confirm_missing, self.upstream, name)

    def stat_blocking(self, name: str) -> UpstreamObject | None:
        existing = state(self.upstream, name)
        if existing is None:
            return None
        return describe(name, self.key_of(name), existing, existing, digests=self.honoured.etags)

    # --- writes -----------------------------------------------------------------------------------------

    async def stage(
        self, name: str, *, size: int | None = None, target: Target | None = None
    ) -> NativeStaged:
        """Begin a write. Nothing is sent before the first part is full."""
        if target is None:
            raise Unsupported(f"{name}: an object needs a bucket and a key")
        await self.confirm_encryption(target.encryption)
        return AwsBody(self, name, target, size)

    async def stage_copy(self, name: str, source: Blob, target: Target) -> NativeStaged:
        await self.confirm_encryption(target.encryption)
        return AwsCopy(self, name, source, target)

    async def begin_upload(self, name: str, target: Target) -> str:
        handle, _ = await self.begin_encrypted_upload(name, target)
        return handle

    async def begin_encrypted_upload(
        self, name: str, target: Target
    ) -> tuple[str, UpstreamEncryption | None]:
        blob_name = self.name_of(target.bucket, target.key)
        place = self.upstream.at(blob_name)
        return await self.calls.run(blob_name, uploading.create, self.upstream, place, target)

    async def stage_part(
        self, upload: NativeUpload, number: int, name: str, *, size: int | None = None
    ) -> NativeStaged:
        """Begin a write of a part. It is sent when it is published."""
        return AwsPart(self, upload, number, name)

    async def stage_part_copy(
        self, upload: NativeUpload, number: int, name: str, source: Blob, start: int, length: int
    ) -> NativeStaged:
        return AwsPartCopy(self, upload, number, name, source, start, start + length)

    async def stage_upload(self, upload: NativeUpload, parts: Sequence[NativePart]) -> NativeStaged:
        return AwsAssembly(self, upload, parts)

    async def abort_upload(self, upload: NativeUpload) -> None:
        await self.calls.run(upload.name, uploading.abort, self.upstream, arguments(self, upload))

    async def abandoned(self) -> Iterable[str]:
        """Abort the uploads of stopped processes. There is nothing for the core to decide."""
        older = time.time() - uploading.LEASE_SECONDS
        await self.calls.run(self.place, uploading.abort_abandoned, self.upstream, older)
        await self.calls.run(self.place, remove_abandoned, self.upstream, older)
        return ()

    # --- listings ---------------------------------------------------------------------------------------

    def first_level(self) -> Iterator[Iterable[str]]:
        for page in self.upstream.pages("", Delimiter="/"):
            yield [folder["Prefix"] for folder in page.get("CommonPrefixes", ())]
            yield [entry["Key"] for entry in page.get("Contents", ())]

    def list_page(self, begins: str, start: str, marker: str | None, size: int, *, by_folder: bool) -> Page:
        optional = {"StartAfter": start, "ContinuationToken": marker, "Delimiter": "/" if by_folder else ""}
        arguments = {name: value for name, value in optional.items() if value}
        reply = self.upstream.client.list_objects_v2(
            Bucket=self.upstream.bucket, Prefix=begins, MaxKeys=size, **arguments
        )
        entries = reply.get("Contents", ())
        objects = [(entry["Key"], if_served(self._listed(entry, reply))) for entry in entries]
        folders = [folder["Prefix"] for folder in reply.get("CommonPrefixes", ())]
        return Page(objects, folders, reply["NextContinuationToken"] if reply["IsTruncated"] else None)

    def list_pages(self, begins: str, after: str) -> Iterator[list[Listed]]:
        """List objects in the order of the service. AWS orders keys by their UTF-8 bytes."""
        more = {"StartAfter": self.full(after)} if after else {}
        for page in self.upstream.pages(begins, **more):
            entries: list[Listed] = []
            for entry in page.get("Contents", ()):
                described = self._listed(entry, page)
                entries.append((described or self.short(entry["Key"]), entry.get("Size", 0)))
            yield entries

    def _listed(self, entry: Mapping[str, Any], page: Mapping[str, Any]) -> UpstreamObject | Unserved | None:
        name = self.short(entry["Key"])
        place = self.key_of(name)
        return self.describe_listed(name, lambda: describe(name, place, entry, page, digests=False))
