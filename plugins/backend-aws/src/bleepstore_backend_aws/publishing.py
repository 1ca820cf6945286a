"""Changes an object only if it has the expected state, and finds out whether the change happened.

S3 checks the preconditions. This module does the rest. It repeats calls that conflict with another write. If
a response was lost, or answers a second attempt, it looks at the object. If the service ignores preconditions
(``conditions: single_writer``), it reads the object before the change.

Authority: "Conditional writes" and "Conditional deletes" of the S3 user guide.
"""

from __future__ import annotations

import random
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from bleepstore.storage import BlobMissing, EncryptionRefused, Target, TokenMismatch, Unavailable
from botocore.exceptions import ClientError

from bleepstore_backend_aws.client import Upstream, expecting, quoted, token_of
from bleepstore_backend_aws.decompression import as_stored
from bleepstore_backend_aws.faults import CONFLICT, ERRORS, code, is_missing, kind, may_have_happened, status
from bleepstore_backend_aws.names import metadata_in
from bleepstore_backend_aws.objects import headers_in, opaque

MAX_ATTEMPTS = 4
"""Maximum number of attempts while the service reports a conflict with another write."""
_MAX_RETRY_DELAY = 0.2
_KEY_REQUIRED = ("InvalidRequest", "InvalidArgument")
"""Error codes for a read of an object with SSE-C that lacks the key."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Wanted:
    """The object that a change creates, and the state that it needs before."""

    name: str
    fingerprint: str
    target: Target
    expect: str | None


def change(
    upstream: Upstream,
    wanted: Wanted,
    call: Callable[..., Any],
    arguments: Mapping[str, Any],
    *,
    honoured: bool,
    attempts: int = MAX_ATTEMPTS,
) -> tuple[str, Mapping[str, Any]]:
    """Make a call with the precondition of ``wanted``. Returns the new token and the response.

    ``attempts`` is the maximum number of attempts while the service reports a conflict. Raises TokenMismatch
    and errors of the SDK. If the response was lost, it returns the response to HeadObject.
    """
    try:
        with _looked_up(upstream, wanted.name, wanted.expect, honoured=honoured):
            condition = expecting(wanted.expect) if honoured else {}
            answer: Mapping[str, Any] = _decided(call, {**arguments, **condition}, attempts)
    except ERRORS as error:
        existing = state(upstream, wanted.name) if may_have_happened(error) else None
        if existing is not None:
            if _is_wanted(existing, wanted):
                return wanted.fingerprint, existing
            if kind(error) is TokenMismatch and opaque(existing):
                # The first attempt may have written this object. After TokenMismatch, the core would take it
                # for another program's, and give it the old ACL.
                raise Unavailable(f"{wanted.name}: the response to a write was lost") from error

        has_sent_precondition = honoured and wanted.expect is not None
        if has_sent_precondition and upstream.single_writer and _is_key_mismatch(error):
            # A single writer can check the precondition itself, and repeat the call without it.
            _rewind(arguments)
            return change(upstream, wanted, call, arguments, honoured=False, attempts=attempts)

        if wanted.expect and code(error) == "NoSuchKey":
            raise TokenMismatch(f"{wanted.name}: the object was deleted") from error
        raise

    etag = answer.get("ETag") or answer.get("CopyObjectResult", {}).get("ETag")
    return token_of(etag), answer


def _is_key_mismatch(error: Exception) -> bool:
    # MinIO refuses a precondition if either the request or the old object has SSE-C, but not both.
    return kind(error) is EncryptionRefused and code(error) == "InvalidRequest"


def remove(upstream: Upstream, name: str, token: str | None, *, honoured: bool) -> None:
    """Delete an object with this token, if it exists. Without a token, raise TokenMismatch."""
    if not token:
        if state(upstream, name) is not None:
            raise TokenMismatch(f"{name}: a delete needs the object's token")
        return
    try:
        with _looked_up(upstream, name, token, honoured=honoured):
            condition = {"IfMatch": quoted(token)} if honoured else {}
            _decided(upstream.client.delete_object, {**upstream.at(name), **condition})
    except ClientError as error:
        if kind(error) is BlobMissing:
            return
        # A missing object fails the precondition too, but is no error here.
        if kind(error) is TokenMismatch and state(upstream, name) is None:
            return
        raise
    except TokenMismatch:
        if state(upstream, name) is not None:
            raise
        confirm_missing(upstream, name)


def state(upstream: Upstream, name: str) -> Mapping[str, Any] | None:
    """The response to HeadObject, or a listing if that is refused; ``None`` if there is no object."""
    try:
        head = as_stored(upstream.client.head_object, upstream.at(name))
    except ClientError as error:
        if kind(error) is BlobMissing:
            return None
        if status(error) == 400:
            return _state_after_400(upstream, name)
        listed = _listed(upstream, name) if status(error) == 403 else None
        if listed is None:
            raise  # MinIO lists no `a/b` while there is an object `a`
        return listed

    token = token_of(head.get("ETag"))
    if "ContentLength" not in head:
        listed = _listed(upstream, name)
        if listed is not None and token_of(listed.get("ETag")) == token:
            head["ContentLength"] = listed.get("Size")
    return head


def _state_after_400(upstream: Upstream, name: str) -> Mapping[str, Any] | None:
    """The state of an object whose HeadObject got 400. The cause may be its name, SSE-C or anything else."""
    error = _error_of_read(upstream, name)
    if error is None:
        raise Unavailable(f"{name}: HTTP 400 for HeadObject, although the object can be read")
    if is_missing(error):
        return None
    listed = _listed(upstream, name) if code(error) in _KEY_REQUIRED else None
    if listed is None:
        raise error
    return {**listed, "SSECustomerAlgorithm": "AES256"}


def confirm_missing(upstream: Upstream, name: str) -> None:
    """Raise an error unless the object is missing. HeadObject also gets 404 if the bucket is."""
    error = _error_of_read(upstream, name)
    if error is None:
        raise Unavailable(f"{name}: HTTP 404 for HeadObject, although the object can be read")
    if not is_missing(error):
        raise error


def _error_of_read(upstream: Upstream, name: str) -> ClientError | None:
    """The error of a GetObject. It has a code, unlike that of a HeadObject."""
    error = _error_of(upstream.client.get_object, **upstream.at(name), Range="bytes=0-0")
    if error is not None and status(error) == 416:  # it is empty, and MinIO has not looked at the key yet
        return _error_of(upstream.client.get_object, **upstream.at(name))
    return error


def _error_of(read: Callable[..., Any], **arguments: Any) -> ClientError | None:
    try:
        read(**arguments)["Body"].close()
    except ClientError as error:
        return error
    return None


def _listed(upstream: Upstream, name: str) -> Mapping[str, Any] | None:
    """The entry of one object in a listing. It has neither headers nor metadata."""
    place = upstream.at(name)
    page = upstream.client.list_objects_v2(Bucket=place["Bucket"], Prefix=place["Key"], MaxKeys=1)
    for entry in page.get("Contents", ()):
        if entry["Key"] == place["Key"]:  # it is listed before all longer names
            return {**entry, "ResponseMetadata": page["ResponseMetadata"]}
    return None


@contextmanager
def _looked_up(upstream: Upstream, name: str, expect: str | None, *, honoured: bool) -> Iterator[None]:
    """Check a precondition that the service ignores. Only one thread then changes ``name`` at a time."""
    if honoured or expect is None:
        yield
        return
    with upstream.alone(name):
        existing = state(upstream, name)
        token = "" if existing is None else token_of(existing["ETag"])
        if token != expect:
            raise TokenMismatch(f"{name}: upstream has changed; expected {expect or 'no object'}")
        yield


def _decided(call: Callable[..., Any], arguments: Mapping[str, Any], attempts: int = MAX_ATTEMPTS) -> Any:
    """Make a call, and repeat it while the service reports a conflict with another write."""
    for _ in range(attempts - 1):
        try:
            return call(**arguments)
        except ClientError as error:
            if code(error) != CONFLICT:
                raise
        time.sleep(random.uniform(0, _MAX_RETRY_DELAY))  # noqa: S311 - no secret
        _rewind(arguments)
    return call(**arguments)


def _rewind(arguments: Mapping[str, Any]) -> None:
    """Prepare another call with the same body. The SDK sends a body from its current position."""
    body = arguments.get("Body")
    if body is not None:
        body.seek(0)


def _is_wanted(existing: Mapping[str, Any], wanted: Wanted) -> bool:
    """Whether an object has the wanted content, metadata and encryption. It does not matter who wrote it."""
    if token_of(existing["ETag"]) != wanted.fingerprint:
        return False
    encryption = wanted.target.encryption
    if encryption is not None and existing.get("ServerSideEncryption") != encryption.algorithm:
        return False
    headers = headers_in(existing)
    if any(headers.get(name) != value for name, value in wanted.target.headers.items()):
        return False
    wanted_metadata = {name.lower(): value for name, value in wanted.target.metadata.items()}
    return metadata_in(existing.get("Metadata", {})) == wanted_metadata
