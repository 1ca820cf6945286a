"""Finds out which preconditions a service honours, with test objects under the reserved prefix.

AWS honours all of them. Other services with the same protocol ignore some. Without this test, that would show
only when two writes happen at the same time.
"""

from __future__ import annotations

import base64
import contextlib
import hashlib
import logging
import secrets
from collections.abc import Callable, Mapping
from dataclasses import asdict, dataclass
from typing import Any

from bleepstore.storage import BlobMissing, EncryptionRefused, TokenMismatch
from botocore.exceptions import ClientError

from bleepstore_backend_aws.client import Upstream, quoted, token_of
from bleepstore_backend_aws.faults import ERRORS, code, is_missing, kind
from bleepstore_backend_aws.names import PROBES

log = logging.getLogger("bleepstore.aws")

_PLAIN = "900150983cd24fb0d6963f7d28e17f72"
"""MD5 of ``abc``, the content of the test objects."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Honoured:
    """The preconditions that a service honours, and other properties of S3 that it has."""

    put: bool
    complete: bool
    copy: bool
    """Preconditions on the source and on the target of copies."""
    delete: bool
    etags: bool
    """ETags are the MD5 of the bytes, or ``MD5-N`` for N parts."""
    folders: bool = True
    """Objects whose names end in a slash may have bytes."""
    slashes: bool = True
    """``a/b``, ``a//b`` and ``a\\b`` are three different names."""

    def missing(self) -> list[str]:
        """Names of operations whose preconditions are ignored, although the backend needs them."""
        names = {"PutObject": self.put, "CompleteMultipartUpload": self.complete, "DeleteObject": self.delete}
        return [name for name, honoured in names.items() if not honoured]

    def everything(self) -> bool:
        """Whether the service has all these properties."""
        return all(asdict(self).values())


def probe(upstream: Upstream) -> Honoured:
    """Test the service with about twenty calls."""
    name = f"{PROBES}{secrets.token_hex(8)}"
    existing = upstream.at(name)
    other = upstream.at(f"{name}-copy")
    folder = upstream.at(f"{name}-folder/")
    inside = upstream.at(f"{name}-folder/x")
    aliases = [upstream.at(f"{name}-folder//x"), upstream.at(f"{name}-folder\\x")]
    client = upstream.client
    source = dict(existing)
    try:
        etag = token_of(client.put_object(**existing, **with_md5(b"abc"))["ETag"])

        # Both conditions are false, so the service must refuse each call that has one of them.
        bad = {"IfMatch": quoted("0" * 32)}
        absent = {"IfNoneMatch": "*"}
        put = all(
            is_refused(client.put_object, **existing, **with_md5(b"x"), **condition)
            for condition in (bad, absent)
        )
        complete = all(is_refused(_complete, client, existing, condition) for condition in (bad, absent))
        delete = is_refused(client.delete_object, **existing, **bad)
        if not put or not complete or not delete:  # a call that should have failed has changed the object
            client.put_object(**existing, **with_md5(b"abc"))
        client.put_object(**other, **with_md5(b"abc"))
        copies = ({"CopySourceIfMatch": quoted("0" * 32)}, bad, absent)
        copy = all(
            is_refused(client.copy_object, **other, CopySource=source, **condition) for condition in copies
        )

        folders = _holds_bytes(client, folder)
        # If the test fails, such keys are refused until a later start has repeated it.
        has_aliases = not _holds_bytes(client, inside) or any(_may_exist(client, alias) for alias in aliases)
        return Honoured(
            put=put,
            complete=complete,
            copy=copy,
            delete=delete,
            etags=etag == _PLAIN,
            folders=folders,
            slashes=not has_aliases,
        )
    finally:
        for place in (existing, other, inside, folder):
            with contextlib.suppress(*ERRORS):
                client.delete_object(**place)


def with_md5(body: bytes) -> dict[str, Any]:
    """Arguments of the SDK for a test body. A bucket with a default retention requires Content-MD5."""
    digest = hashlib.md5(body, usedforsecurity=False).digest()
    return {"Body": body, "ContentMD5": base64.b64encode(digest).decode()}


def remove_abandoned(upstream: Upstream, older_than: float) -> None:
    """Delete test objects from before this time (seconds since 1970): their process has stopped."""
    client = upstream.client
    bucket = {"Bucket": upstream.bucket}
    for name in upstream.written_before(PROBES, older_than):
        key = upstream.prefix + name
        try:
            for upload in client.list_multipart_uploads(**bucket, Prefix=key).get("Uploads", ()):
                client.abort_multipart_upload(**bucket, Key=upload["Key"], UploadId=upload["UploadId"])
        except ERRORS as error:
            log.warning(
                "cannot abort uploads of %s (a lifecycle rule on the bucket can remove them): %s", key, error
            )
        with contextlib.suppress(*ERRORS):  # the next round tries again
            client.delete_object(**bucket, Key=key)


def is_refused(call: Callable[..., Any], *args: Any, **kwargs: Any) -> bool:
    """Whether the service refuses a call whose precondition is false. 501 means that it does not know it."""
    try:
        call(*args, **kwargs)
    except ClientError as error:
        if kind(error) in (TokenMismatch, BlobMissing):
            return True
        is_unknown = code(error) in ("NotImplemented", "InvalidArgument", "InvalidRequest")
        if is_unknown and kind(error) is not EncryptionRefused:
            return False
        raise
    return False


def _holds_bytes(client: Any, place: Mapping[str, str]) -> bool:
    with contextlib.suppress(ClientError):
        client.put_object(**place, **with_md5(b"abc"))
        return int(client.head_object(**place)["ContentLength"]) == len(b"abc")
    return False


def _may_exist(client: Any, place: Mapping[str, str]) -> bool:
    try:
        client.get_object(**place)["Body"].close()
    except ClientError as error:
        return not is_missing(error)
    return True


def _complete(client: Any, place: Mapping[str, str], condition: Mapping[str, str]) -> None:
    upload = {**place, "UploadId": client.create_multipart_upload(**place)["UploadId"]}
    try:
        etag = client.upload_part(**upload, PartNumber=1, **with_md5(b"x"))["ETag"]
        parts = {"Parts": [{"PartNumber": 1, "ETag": etag}]}
        client.complete_multipart_upload(**upload, MultipartUpload=parts, **condition)
    except ERRORS:
        with contextlib.suppress(*ERRORS):
            client.abort_multipart_upload(**upload)
        raise
