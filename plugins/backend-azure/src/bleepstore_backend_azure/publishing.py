"""Publishes large writes with Copy Blob, a copy that the service does within the account.

Copy Blob replaces the target atomically and under a precondition. It accepts any size, and copies properties,
metadata and the list of blocks. Within one account it is usually finished when the service responds. If the
response says that the copy is pending, :func:`copy` waits for it.
"""

from __future__ import annotations

import logging
import time
from typing import Any

from azure.core import MatchConditions
from azure.core.exceptions import HttpResponseError, ResourceNotFoundError
from azure.storage.blob import BlobClient, BlobProperties
from bleepstore.backoff import Backoff
from bleepstore.storage import BackendFailed, BlobMissing, EncryptionRefused, TokenMismatch, Unavailable

from bleepstore_backend_azure.client import SLOW_SECONDS, Retried, at, quoted, token_of
from bleepstore_backend_azure.faults import kind
from bleepstore_backend_azure.objects import copied_from, path_of

log = logging.getLogger("bleepstore.azure")

PENDING_SECONDS = 600.0
DROPPED = {"bleepstore_dropped": "1"}
"""Metadata of a private blob that is about to be deleted."""


def copy(
    source: BlobClient,
    target: BlobClient,
    *,
    expect: str | None = None,
    source_token: str | None = None,
    metadata: dict[str, str] | None = None,
) -> str:
    """Copy a blob and return the token of the target. Runs in a thread.

    Raises BlobMissing if the source does not have the token ``source_token``, and TokenMismatch if the
    target does not have the token ``expect``.
    """
    conditions = at(expect)
    if source_token is not None:
        conditions["source_etag"] = quoted(source_token)
        conditions["source_match_condition"] = MatchConditions.IfNotModified
    retried = Retried()
    try:
        started: dict[str, Any] = target.start_copy_from_url(
            source.url, metadata=metadata, retry_hook=retried, read_timeout=SLOW_SECONDS, **conditions
        )
    except HttpResponseError as error:
        if kind(error) not in (TokenMismatch, BlobMissing):
            raise
        own_token = _own(source, target, expect, metadata) if retried.yes else None
        if own_token:
            return own_token
        # The error may not tell which blob has changed. If it was not the source, it was the target.
        at_token(source, source_token)
        raise TokenMismatch(
            f"{target.blob_name}: upstream has changed; expected {expect or 'no blob'}"
        ) from error
    if started["copy_status"] == "success":
        return token_of(started["etag"])
    return _pending(target, started["copy_id"])


def _own(
    source: BlobClient, target: BlobClient, expect: str | None, metadata: dict[str, str] | None
) -> str | None:
    """The token of the target, if an attempt without a response has made this copy."""
    properties = properties_of(target)
    if properties is None:
        return None
    token = token_of(properties.etag)
    if token == expect or copied_from(properties) != path_of(source.url):
        return None
    return token if metadata is None or properties.metadata == metadata else None


def properties_of(blob: BlobClient) -> BlobProperties | None:
    try:
        return blob.get_blob_properties()
    except HttpResponseError as error:
        if kind(error) is BlobMissing:
            return None
        raise


def at_token(source: BlobClient, token: str | None) -> BlobProperties:
    """The properties of the source. Raises BlobMissing if it does not have this token."""
    try:
        return source.get_blob_properties(**at(token))
    except HttpResponseError as error:
        if kind(error) in (TokenMismatch, BlobMissing):
            raise BlobMissing(
                f"{source.blob_name}: the source was changed or deleted; its token was {token}"
            ) from error
        raise


def _pending(target: BlobClient, copy_id: str) -> str:
    """Wait for a copy that is pending."""
    backoff = Backoff(0.05, 2.0)
    until = time.monotonic() + PENDING_SECONDS
    while time.monotonic() < until:
        properties = target.get_blob_properties()
        if properties.copy.id != copy_id:
            raise TokenMismatch(f"{target.blob_name}: another program replaced the blob during the copy")
        if properties.copy.status == "success":
            return token_of(properties.etag)
        if properties.copy.status != "pending":
            raise BackendFailed(f"{target.blob_name}: the copy has the status {properties.copy.status}")
        time.sleep(backoff.next_delay())
    raise Unavailable(f"{target.blob_name}: the service did not finish the copy in time")


def drop(private: BlobClient) -> None:
    """Delete a private blob, if it exists, and all its blocks, committed or not.

    The service keeps blocks without a blob for a week, unless an empty list is committed. The commit creates
    a blob, which is deleted next. If the process stops in between, :data:`DROPPED` shows upkeep that it can
    delete this blob, even if the metadata does not know the upload any more.
    """
    try:
        try:
            private.delete_blob()
        except ResourceNotFoundError:
            _commit_nothing(private)
            private.delete_blob()
    except HttpResponseError as error:
        if kind(error) is not BlobMissing:
            raise


def _commit_nothing(private: BlobClient) -> None:
    try:
        private.commit_block_list([], metadata=DROPPED)
    except HttpResponseError as error:
        if kind(error) is not EncryptionRefused:
            raise
        # The blocks have an encryption scope, which is unknown here. Put Blob deletes them too.
        private.upload_blob(b"", overwrite=True, metadata=DROPPED)


def is_dropped(properties: BlobProperties) -> bool:
    """Whether a private blob remains from an interrupted :func:`drop`."""
    return bool(properties.metadata) and properties.metadata.items() >= DROPPED.items()


def remove(private: BlobClient) -> None:
    """Delete a staged blob with :func:`drop`. If that fails, upkeep deletes it later."""
    try:
        drop(private)
    except HttpResponseError as error:
        log.warning("%s: cannot delete it now, upkeep will retry: %s", private.blob_name, error)
