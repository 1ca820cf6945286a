"""Multipart uploads of S3 that the backend itself creates for one large write.

Each has a record, ``.bleepstore/writes/NAME``, with its key and upload id. The record is written before the
first part. So an upload without a record has no parts, and costs nothing. Running writes renew their records.
Upkeep of any process aborts uploads whose record is older than :data:`LEASE_SECONDS`.

A bucket lock of Cloudflare R2 keeps records from being renewed and deleted. After its first refusal, uploads
get no record. R2 aborts unfinished uploads after a week.
"""

from __future__ import annotations

import base64
import contextlib
import json
import logging
import time
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from bleepstore.storage import BackendFailed, BlobMissing, EncryptionRefused, Target, UpstreamEncryption
from botocore.exceptions import ClientError

from bleepstore_backend_aws.bucket import AwsBucket
from bleepstore_backend_aws.client import Upstream, quoted, token_of
from bleepstore_backend_aws.encryption import encryption_in, part_parameters, probe_encryption
from bleepstore_backend_aws.faults import ERRORS, LOCKED, code, kind
from bleepstore_backend_aws.names import WRITES
from bleepstore_backend_aws.objects import opaque, properties_out
from bleepstore_backend_aws.publishing import Wanted, change
from bleepstore_backend_aws.spooling import Body

log = logging.getLogger("bleepstore.aws")

LEASE_SECONDS = 3600.0


class Upload:
    """One upload. All methods make calls, so they run in threads."""

    def __init__(self, backend: AwsBucket, write: str, blob_name: str, target: Target) -> None:
        self._backend = backend
        self._upstream = backend.upstream
        self._place = self._upstream.at(blob_name)
        self._note = WRITES + write
        self._target = target
        self._id = ""
        self._noted = 0.0
        self.encryption: UpstreamEncryption | None = None
        """The encryption that the service reported for the upload."""

    def begin(self) -> None:
        """Create the upload and its record."""
        self._id, self.encryption = create(self._upstream, self._place, self._target)
        self._renew()

    def _renew(self) -> None:
        now = time.monotonic()
        is_recent = self._noted and now - self._noted < LEASE_SECONDS / 4
        if self._upstream.has_bucket_lock or is_recent:
            return
        text = json.dumps({"key": self._place["Key"], "upload": self._id})
        with unless_locked(self._upstream):
            self._upstream.write(self._note, text.encode())
        self._noted = now

    def send(self, number: int, body: Body, digest: bytes) -> str:
        """Send a part and return its token."""
        self._renew()
        upload = {**self._place, "UploadId": self._id, **part_parameters(self._target)}
        return send(self._backend, upload, number, body, digest)

    def copy(self, number: int, source: Mapping[str, Any]) -> str:
        """Copy a part from ``source`` and return its token."""
        self._renew()
        return copy(self._upstream, {**self._place, "UploadId": self._id}, number, source)

    def complete(self, parts: Sequence[tuple[int, str]], wanted: Wanted) -> str:
        """Complete the upload and return the token of the object."""
        return complete(self._backend, {**self._place, "UploadId": self._id}, parts, wanted)

    def abort(self) -> None:
        """Delete the upload with its parts."""
        if self._id:
            abort(self._upstream, {**self._place, "UploadId": self._id})

    def forget(self) -> None:
        """Delete the record."""
        if self._noted:
            with unless_locked(self._upstream):
                self._upstream.client.delete_object(**self._upstream.at(self._note))


@contextlib.contextmanager
def unless_locked(upstream: Upstream) -> Iterator[None]:
    """Ignore and record the refusal of a bucket lock."""
    try:
        yield
    except ClientError as error:
        if code(error) != LOCKED:
            raise
        upstream.has_bucket_lock = True


# --- calls ------------------------------------------------------------------------------------------


def create(
    upstream: Upstream, place: Mapping[str, str], target: Target
) -> tuple[str, UpstreamEncryption | None]:
    """Begin an upload of the object ``place``. Returns its id and its encryption."""
    answer = upstream.client.create_multipart_upload(**place, **properties_out(target))
    upload_id = str(answer["UploadId"])
    reported = encryption_in(answer)
    if reported is None and target.encryption is not None:  # MinIO reports it only for objects
        try:
            reported = probe_encryption(upstream, target.encryption)
        except (*ERRORS, EncryptionRefused):
            with contextlib.suppress(*ERRORS):
                abort(upstream, {**place, "UploadId": upload_id})
            raise
    return upload_id, reported


def send(backend: AwsBucket, upload: Mapping[str, Any], number: int, body: Body, digest: bytes) -> str:
    """Send a part and return its token."""
    answer = backend.upstream.client.upload_part(
        **upload, PartNumber=number, Body=body, ContentMD5=base64.b64encode(digest).decode()
    )
    token = token_of(answer["ETag"])
    if token != digest.hex() and backend.honoured.etags and not opaque(answer):
        raise BackendFailed(
            f"{upload['Key']}: the service stored data that differs from what was sent for part {number}"
        )
    return token


def copy(upstream: Upstream, upload: Mapping[str, str], number: int, source: Mapping[str, Any]) -> str:
    """Let the service copy a part; returns its token. Raises BlobMissing if the source has changed."""
    try:
        answer = upstream.slow_client.upload_part_copy(**upload, PartNumber=number, **source)
    except ClientError as error:
        if code(error) == "PreconditionFailed":
            raise BlobMissing(f"{source['CopySource']['Key']}: the source was changed or deleted") from error
        raise
    return token_of(answer["CopyPartResult"]["ETag"])


def copy_source(upstream: Upstream, name: str, token: str, span: tuple[int, int] | None) -> dict[str, Any]:
    """Arguments of the SDK for the source of a copy: an object, or its bytes ``[start, end)``."""
    source: dict[str, Any] = {"CopySource": upstream.at(name), "CopySourceIfMatch": quoted(token)}
    if span is not None:
        source["CopySourceRange"] = f"bytes={span[0]}-{span[1] - 1}"
    return source


def complete(
    backend: AwsBucket, upload: Mapping[str, str], parts: Sequence[tuple[int, str]], wanted: Wanted
) -> str:
    """Complete the upload with these parts and return the token of the object.

    A conflict ends the upload: "On a 409 failure you should re-initiate the multipart upload with
    CreateMultipartUpload and re-upload each part" (CompleteMultipartUpload, ``If-None-Match``).
    """
    listed = [{"PartNumber": number, "ETag": quoted(token)} for number, token in parts]
    arguments = {**upload, "MultipartUpload": {"Parts": listed}}
    call = backend.upstream.slow_client.complete_multipart_upload
    honoured = backend.honoured.complete
    token, _ = change(backend.upstream, wanted, call, arguments, honoured=honoured, attempts=1)
    return token


def abort(upstream: Upstream, upload: Mapping[str, str]) -> None:
    """Delete an upload with its parts, if it exists."""
    try:
        upstream.client.abort_multipart_upload(**upload)
    except ClientError as error:
        if kind(error) is not BlobMissing:
            raise


# --- uploads of stopped processes -------------------------------------------------------------------


def abort_abandoned(upstream: Upstream, older_than: float) -> None:
    """Abort uploads whose records are from before this time (seconds since 1970)."""
    aborted = 0
    for name in upstream.written_before(WRITES, older_than):
        # After an error, upkeep tries again later.
        with contextlib.suppress(*ERRORS, ValueError, KeyError), unless_locked(upstream):
            record = json.loads(upstream.read(name))
            abort(upstream, {"Bucket": upstream.bucket, "Key": record["key"], "UploadId": record["upload"]})
            upstream.client.delete_object(**upstream.at(name))
            aborted += 1
        if upstream.has_bucket_lock:
            break
    if aborted:
        log.info("aborted %d uploads left behind by stopped processes", aborted)
