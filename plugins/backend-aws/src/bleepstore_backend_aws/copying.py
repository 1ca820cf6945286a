"""CopyObject within the bucket.

If the ETag of the source is an MD5, one CopyObject copies it, and the ETag stays the same. An object of
several parts would get an ETag that cannot be known before. A large object would take minutes, while the core
waits for ``publish``. Such objects are copied part by part in ``seal``, and ``publish`` completes the upload.
"""

from __future__ import annotations

from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

from bleepstore.storage import Blob, BlobMissing, Target, TokenMismatch, Unsupported
from bleepstore.storage.native import is_rewritten
from botocore.exceptions import ClientError

from bleepstore_backend_aws.bucket import AwsBucket
from bleepstore_backend_aws.client import MIB, token_of
from bleepstore_backend_aws.encryption import encryption_in
from bleepstore_backend_aws.faults import code, kind
from bleepstore_backend_aws.objects import opaque, written
from bleepstore_backend_aws.publishing import change, state
from bleepstore_backend_aws.staging import AwsObject, etag_of_parts, part_size
from bleepstore_backend_aws.uploading import Upload, copy_source

AT_ONCE = 256 * MIB
"""Largest object in bytes that one CopyObject copies."""
PART = 128 * MIB
PARALLEL = 4
"""Number of parts that are copied at the same time."""


class AwsCopy(AwsObject):
    """A copy of an object, maybe onto itself."""

    long = True

    def __init__(self, backend: AwsBucket, name: str, source: Blob, target: Target) -> None:
        super().__init__(backend, name, target)
        if not backend.honoured.copy or source.token is None:
            raise Unsupported("the service ignores preconditions on copies")
        self._source = source
        self._token = source.token
        self.size = source.size
        self._parts: list[tuple[int, str]] = []

    def seal_blocking(self) -> str:
        """Copy the parts, if the object needs more than one call."""
        source = self._check_source()
        if "-" not in self._token and self.size <= AT_ONCE:
            return "" if opaque(source) else self._token
        if not self.size:
            raise Unsupported("an empty object has no parts to copy")
        self._upload = Upload(self.backend, self.name, self.blob_name, self._target)
        self._upload.begin()
        size = part_size(PART, self.size, 1)
        with ThreadPoolExecutor(PARALLEL, thread_name_prefix="bleepstore-aws-copy") as threads:
            # After an error, ``map`` cancels the copies that have not begun.
            tokens = threads.map(partial(self._copy_part, size), range(0, self.size, size))
            self._parts = list(enumerate(tokens, 1))
        return etag_of_parts(self._parts)

    def _copy_part(self, size: int, start: int) -> str:
        assert self._upload is not None
        number = start // size + 1
        end = min(start + size, self.size)
        span = None if (start, end) == (0, self.size) else (start, end)
        source = copy_source(self._upstream, self._source.name, self._token, span)
        return self._upload.copy(number, source)

    def _check_source(self) -> Mapping[str, Any]:
        """The response to HeadObject. Raises BlobMissing if the source has changed."""
        source = state(self._upstream, self._source.name)
        if source is None or token_of(source["ETag"]) != self._token:
            raise BlobMissing(
                f"{self._source.name}: the source was changed or deleted; its token was {self._token}"
            )
        if is_rewritten(self._source, written(source["LastModified"], source)):
            raise BlobMissing(f"{self._source.name}: another program has rewritten it with the same bytes")
        return source

    def publish_blocking(self, expect: str | None) -> str:
        """Complete the upload, or copy the object with one call."""
        wanted = self._wanted(expect)
        if self._upload is not None:
            self._check_source()
            return self._complete(self._parts, wanted)
        arguments = {
            **self._upstream.at(self.blob_name),
            **self._properties,
            **copy_source(self._upstream, self._source.name, self._token, None),
            "MetadataDirective": "REPLACE",
        }
        try:
            token, answer = change(self._upstream, wanted, self._copy_object, arguments, honoured=True)
        except (ClientError, TokenMismatch) as error:
            if isinstance(error, ClientError) and kind(error) not in (TokenMismatch, BlobMissing):
                raise
            # The error does not tell which object has changed. If it was not the source, it was the target.
            self._check_source()
            raise TokenMismatch(
                f"{self.blob_name}: upstream has changed; expected {expect or 'no object'}"
            ) from error
        self.reported_encryption = encryption_in(answer)
        return token

    def _copy_object(self, **arguments: Any) -> Any:
        """Call CopyObject. If that is denied, leave out the tags and annotations of other programs.

        Copying them needs more permissions ("CopyObject" of the API reference). The first attempt has no
        directives, because some services refuse them.
        """
        client = self._upstream.slow_client
        try:
            return client.copy_object(**arguments)
        except ClientError as error:
            if code(error) != "AccessDenied":
                raise
            denial = error
        arguments["TaggingDirective"] = "REPLACE"
        parameters = client.meta.service_model.operation_model("CopyObject").input_shape.members
        if "AnnotationDirective" in parameters:  # older versions of the SDK lack it
            arguments["AnnotationDirective"] = "EXCLUDE"
        try:
            return client.copy_object(**arguments)
        except ClientError as error:
            if kind(error) is Unsupported:  # the service has no tags, so the denial had another reason
                raise denial from error
            raise
