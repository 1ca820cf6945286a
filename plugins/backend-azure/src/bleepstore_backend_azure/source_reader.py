"""Describes blobs for an import, with their index tags, legal holds and immutability policies.

Authority: "List Blobs", "Get Blob" and "Get Container Properties" of the REST API, and "Store
business-critical blob data with immutable storage".
"""

from __future__ import annotations

import base64
import hashlib
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any, TypeVar

from azure.core.exceptions import HttpResponseError
from azure.storage.blob import BlobProperties
from bleepstore.storage import Damaged, Unavailable
from bleepstore.storage._cloud_bucket import required
from bleepstore.storage._source_reader import (
    Gap,
    Retention,
    Skipped,
    SourceObject,
    SourceReader,
    may_be_alias,
    milliseconds,
)

from bleepstore_backend_azure import names, objects
from bleepstore_backend_azure.client import Retried, at, token_of
from bleepstore_backend_azure.container import AzureContainer
from bleepstore_backend_azure.encryption import SSE_KMS, encryption_of
from bleepstore_backend_azure.faults import kind
from bleepstore_backend_azure.publishing import properties_of

_TAGS = ["tags"]
_LOCKS = ["immutabilitypolicy", "legalhold"]
_INVALID_NAME = "x-ms-invalid-name"
"""A listing has this element instead of metadata whose name is not valid in XML."""
_UNREAD_TAGS = "its index tags cannot be listed: that needs a flat namespace, and the permission to read tags"
_UNKNOWN_CONTAINER = Gap(
    "legal hold and immutability policy of the container",
    "cannot tell whether they are set: use credentials that can read the container's properties",
)
_UNKNOWN_LOCKS = Gap("locks of blobs", "cannot tell whether they are set, because Azure refuses to list them")
_CONTAINER_POLICY = Gap(
    "immutability policy of the container",
    "Azure shows its period only to its management API: set the retention of the copies yourself",
    is_fault=True,
)

_T = TypeVar("_T")


class AzureSourceReader(SourceReader):
    def __init__(self, backend: AzureContainer) -> None:
        super().__init__()
        self._backend = backend
        self._include = ["metadata"]
        self._is_hierarchical = False
        self._has_hold = False

    def prepare(self) -> None:
        container = self._backend.container
        properties = _unless_refused(container.get_container_properties)
        if properties is None:  # a signature for one container never allows this call
            self.gaps.append(_UNKNOWN_CONTAINER)
        else:
            self._has_hold = bool(properties.has_legal_hold)
            # With immutable versions, the policy is only a default, and each blob shows its own.
            if (
                properties.has_immutability_policy
                and not properties.immutable_storage_with_versioning_enabled
            ):
                self.gaps.append(_CONTAINER_POLICY)

        account = _unless_refused(container.get_account_information) or {}
        self._is_hierarchical = bool(account.get("is_hns_enabled"))
        if self._is_hierarchical:
            return  # it has no immutable versions, and rejects a listing with tags
        # The credentials may not allow tags, and the account may be hierarchical without saying so.
        if self._can_list(_TAGS):
            self._include += _TAGS
        if self._can_list(_LOCKS):
            self._include += _LOCKS
        elif properties is not None and properties.immutable_storage_with_versioning_enabled:
            self.gaps.append(_UNKNOWN_LOCKS)

    def _can_list(self, include: list[str]) -> bool:
        pages = self._backend.container.list_blobs(
            self._backend.prefix or None, include=include, results_per_page=1
        ).by_page()
        return _unless_refused(partial(next, pages)) is not None

    def pages(self, begins: str, size: int | None = None) -> Iterator[list[SourceObject | Skipped]]:
        container = self._backend.container
        for page in container.list_blobs(begins or None, self._include, results_per_page=size).by_page():
            yield [self._listed(blob) for blob in page]

    def _listed(self, blob: BlobProperties) -> SourceObject | Skipped:
        if self._backend.is_directory_stub(blob.name, blob.size, blob.metadata):
            return Skipped(blob.name)
        return self.entry(blob.name, partial(self._describe, blob.name, blob, is_listed=True))

    def look(self, name: str) -> SourceObject | None:
        if self._is_hierarchical and may_be_alias(name):
            return None
        client = self._backend.container.get_blob_client(name)
        blob = properties_of(client)
        if blob is None or self._backend.is_directory_stub(name, blob.size, blob.metadata):
            return None
        if blob.tag_count and "tags" in self._include:
            blob.tags = client.get_blob_tags()
        return self._describe(name, blob, is_listed=False)

    def read_checked(self, name: str, token: str, start: int, length: int) -> bytes:
        client = self._backend.container.get_blob_client(name)
        replies: list[Any] = []
        # The SDK's own check, `validate_content`, returns no bytes unless it may decompress them.
        data: bytes = client.download_blob(
            start,
            length,
            decompress=False,
            headers={"x-ms-range-get-content-md5": "true"},
            raw_response_hook=replies.append,
            retry_hook=Retried(),
            **at(token),
        ).readall()
        md5 = base64.b64encode(hashlib.md5(data, usedforsecurity=False).digest()).decode()
        if replies[-1].http_response.headers.get("content-md5") != md5:
            raise Damaged("its bytes match neither its Content-MD5 nor the MD5 of the service's reply")
        return data

    def _describe(self, name: str, blob: BlobProperties, *, is_listed: bool) -> SourceObject:
        metadata = blob.metadata or {}
        has_kms_key = encryption_of(blob.encryption_scope).algorithm == SSE_KMS
        hides_metadata = has_kms_key or bool(blob.encrypted_metadata) or _INVALID_NAME in metadata
        return SourceObject(
            name=name,
            size=required(blob.size, "size"),
            modified=milliseconds(required(blob.last_modified, "date")),
            token=token_of(blob.etag),
            claimed_md5=(objects.md5_of(blob) or b"").hex(),
            headers=objects.headers_of(blob.content_settings),
            metadata=names.metadata_in(metadata),
            tags={key: value or "" for key, value in (blob.tags or {}).items()},
            retentions=_retentions(blob.immutability_policy),
            has_hold=self._has_hold or bool(blob.has_legal_hold),
            has_kms_key=has_kms_key,
            is_partial=is_listed and hides_metadata,
            omitted=(_UNREAD_TAGS,) if blob.tag_count and "tags" not in self._include else (),
        )


def _retentions(policy: Any) -> tuple[Retention, ...]:
    if policy.expiry_time is None:
        return ()
    is_locked = (policy.policy_mode or "").lower() == "locked"
    return (Retention(milliseconds(policy.expiry_time), is_locked),)


def _unless_refused(call: Callable[[], _T]) -> _T | None:
    try:
        return call()
    except HttpResponseError as error:
        if kind(error) is Unavailable:
            raise
        return None
