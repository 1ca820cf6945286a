"""Creates the client of S3, with its timeouts and retries."""

from __future__ import annotations

import base64
import contextlib
import functools
import hashlib
import re
import ssl
import threading
from collections.abc import Callable, Iterator, Mapping
from typing import Any

import boto3
import botocore
from bleepstore import __version__
from bleepstore.storage import BackendFailed
from bleepstore.storage._cloud_bucket import required
from bleepstore.storage._s3_listings import drop_malformed_fields
from bleepstore.storage._s3_timestamps import use_fast_parser
from bleepstore.storage._stalls import measure_stalls
from botocore.config import Config
from botocore.credentials import RefreshableCredentials
from botocore.exceptions import BotoCoreError, CredentialRetrievalError

from bleepstore_backend_aws.decompression import WEAK, accept_gzip_on_request
from bleepstore_backend_aws.proxy_replies import detect_proxy_replies
from bleepstore_backend_aws.settings import AwsBackupSettings, AwsSettings
from bleepstore_backend_aws.shortcuts import use_shortcuts
from bleepstore_backend_aws.signer import use_signer

SLOW_SECONDS = 60
"""Timeout in seconds of calls that process a whole large object."""
MIB = 1 << 20
PAGE = 1000
"""Objects per page of a listing: the maximum of S3."""
EXPIRES = "BleepStoreExpires"
"""An own parameter for the header Expires: the SDK would parse the date, and read ``0`` as 1970."""
WRITE_INTERVAL = 1.1
"""Seconds between two writes of a name. Cloudflare R2 answers 429 to more than one a second ("Limits")."""
MIN_POOL = 32
"""Idle connections that a client keeps, even with fewer threads: an open download holds one between calls."""
_NEW_OBJECTS = ("PutObject", "CreateMultipartUpload", "CopyObject")
"""The operations that set the headers of an object."""
_MINIO_ID = re.compile(r"[0-9a-f]{64}")


class Upstream:
    """The bucket and its clients."""

    def __init__(self, section: AwsSettings, prefix: str, full: Callable[[str], str]) -> None:
        """Create the client; nothing is sent yet. Raises BackendFailed if the SDK rejects the settings.

        ``full`` turns the name of a blob into its key upstream.
        """
        self.bucket = section.bucket
        self.prefix = prefix
        self._full = full
        self.single_writer = section.conditions == "single_writer"
        self.has_bucket_lock = False
        """Whether a bucket lock has refused a call."""
        self._locks = [threading.Lock() for _ in range(64)]
        self._section = section
        keys: dict[str, Any] = {}
        if isinstance(section, AwsBackupSettings) and section.secret_key:
            keys = {
                "aws_access_key_id": section.access_key,
                "aws_secret_access_key": section.secret_key.reveal(),
            }
        try:
            self._session = boto3.Session(
                profile_name=section.profile or None, region_name=section.region or None, **keys
            )
            self.client: Any = _client(self._session, section, section.timeout)
        except (BotoCoreError, ValueError) as error:
            raise BackendFailed(f"{section.PATH}: {error}") from error
        self.is_minio = False
        """Whether a reply has shown that the service is MinIO."""
        self.client.meta.events.register("after-call.s3", self._recognize_service)

    def _recognize_service(self, http_response: Any, **_: Any) -> None:
        headers = http_response.headers
        # A proxy replaces the name of the server, but not its host id.
        if headers.get("server", "").startswith("MinIO") or _MINIO_ID.fullmatch(
            headers.get("x-amz-id-2", "")
        ):
            self.is_minio = True

    @functools.cached_property
    def slow_client(self) -> Any:
        """The client for calls that process a whole large object. It has a longer timeout."""
        return _client(self._session, self._section, max(self._section.timeout, SLOW_SECONDS))

    def at(self, name: str) -> dict[str, str]:
        """Arguments of the SDK that select the object with this name."""
        return {"Bucket": self.bucket, "Key": self._full(name)}

    def read(self, name: str) -> bytes:
        """The content of a small object."""
        with contextlib.closing(self.client.get_object(**self.at(name))["Body"]) as body:
            return bytes(body.read())

    def write(self, name: str, content: bytes, expect: str | None = None) -> None:
        """Write bookkeeping. A bucket with a default retention requires Content-MD5 (see "PutObject")."""
        md5 = base64.b64encode(hashlib.md5(content, usedforsecurity=False).digest()).decode()
        arguments = {**self.at(name), **expecting(expect), "ContentType": "application/json"}
        self.client.put_object(**arguments, Body=content, ContentMD5=md5)

    def pages(self, begins: str, **arguments: Any) -> Iterator[Mapping[str, Any]]:
        """The pages of a listing of all names that have this beginning."""
        paginate = self.client.get_paginator("list_objects_v2").paginate
        listing = paginate(Bucket=self.bucket, Prefix=self._full(begins), MaxKeys=PAGE, **arguments)
        pages: Iterator[Mapping[str, Any]] = iter(listing)
        return pages

    def written_before(self, begins: str, time: float) -> Iterator[str]:
        """The names with this beginning of objects from before a time, in seconds since 1970."""
        for page in self.pages(begins):
            for entry in page.get("Contents", ()):
                modified = entry.get("LastModified")
                if modified is not None and modified.timestamp() < time:
                    yield entry["Key"].removeprefix(self.prefix)

    def alone(self, name: str) -> threading.Lock:
        """A lock so that only one thread of this process changes ``name`` at a time."""
        return self._locks[hash(name) % len(self._locks)]

    def close(self) -> None:
        self.client.close()
        if "slow_client" in self.__dict__:
            self.slow_client.close()


def expecting(expect: str | None) -> dict[str, str]:
    """The precondition for a token.

    ``""`` means that there must be no object, and ``None`` that there is no precondition.
    """
    if expect is None:
        return {}
    return {"IfMatch": quoted(expect)} if expect else {"IfNoneMatch": "*"}


def quoted(token: str) -> str:
    """A token as an entity tag."""
    return f'"{token}"'


def token_of(etag: str | None) -> str:
    """The token of an entity tag. Some services send it without quotes. Raises ValueError if it is empty."""
    return required((etag or "").removeprefix(WEAK).strip('"'), "ETag")


def _client(session: boto3.Session, section: AwsSettings, silence: float) -> Any:
    addressing = section.addressing
    if addressing == "auto" and section.endpoint_url:
        addressing = "path"
    region = session.region_name or ("us-east-1" if section.endpoint_url else None)
    client = session.client(
        "s3",
        region_name=region,
        endpoint_url=section.endpoint_url or None,
        verify=_authorities(section),
        config=Config(
            signature_version="s3v4",
            s3={"addressing_style": addressing},
            retries={"mode": "standard", "total_max_attempts": section.attempts},
            connect_timeout=section.timeout,
            read_timeout=silence,
            max_pool_connections=max(section.threads, MIN_POOL),
            tcp_keepalive=True,
            # The SDK would build its own text for each call.
            user_agent=f"BleepStore/{__version__} Botocore/{botocore.__version__}",
            # This backend sends Content-MD5. The SDK would compute another digest and send it as a trailer,
            # which not every service accepts.
            request_checksum_calculation="when_required",
            response_checksum_validation="when_required",
        ),
    )
    # The SDK has no setting for its connections. All its pools share this dict, including those of proxies.
    pool_classes = client._endpoint.http_session._pool_classes_by_scheme
    pool_classes.update(measure_stalls(pool_classes))
    client.meta.events.register("after-call.s3", functools.partial(_check_renewal, session))
    client.meta.events.register_last("before-call.s3", _send_at_once)
    drop_malformed_fields(client)
    accept_gzip_on_request(client)
    detect_proxy_replies(client)
    use_fast_parser(client)
    use_signer(client)
    use_shortcuts(client)
    for operation in _NEW_OBJECTS:
        event = f"before-parameter-build.s3.{operation}"
        client.meta.events.register(event, functools.partial(_ask_for_encryption, section))
        client.meta.events.register(event, _take_expires)
        client.meta.events.register(f"before-call.s3.{operation}", _put_expires)
    if isinstance(section, AwsBackupSettings):
        client.meta.events.register_first("needs-retry.s3", functools.partial(_delay_after_429, section))
    return client


def _authorities(section: AwsSettings) -> str | None:
    """The path of ``ca_file``, if it is set. Raises ValueError if the file is unusable.

    The SDK would report that as an error of the connection.
    """
    if not isinstance(section, AwsBackupSettings) or section.ca_file is None:
        return None
    try:
        ssl.create_default_context(cafile=section.ca_file)
    except OSError as error:
        reason = "contains no PEM certificate" if isinstance(error, ssl.SSLError) else error.strerror
        raise ValueError(f"ca_file: {section.ca_file}: {reason}") from error
    return str(section.ca_file)


def _check_renewal(session: boto3.Session, http_response: Any, **_: Any) -> None:
    """Raise CredentialRetrievalError if a call was refused because its credentials could not be renewed.

    During an outage of their source, the SDK keeps signing with the expired ones.
    """
    if http_response.status_code not in (400, 403):
        return
    credentials = session.get_credentials()
    if isinstance(credentials, RefreshableCredentials) and credentials.refresh_needed(0):
        reason = "the credentials have expired and could not be renewed"
        raise CredentialRetrievalError(provider=credentials.method, error_msg=reason)


def _delay_after_429(section: AwsSettings, response: Any, attempts: int, **_: Any) -> float | None:
    """The seconds before a throttled call is repeated, or ``None`` to leave the decision to the SDK.

    The SDK repeats such a call too soon or not at all.
    """
    is_throttled = response is not None and response[0].status_code == 429
    return WRITE_INTERVAL * attempts if is_throttled and attempts < section.attempts else None


def _ask_for_encryption(section: AwsSettings, params: dict[str, Any], **_: Any) -> None:
    """Add the configured algorithm and key to a write, unless it names its own."""
    if section.server_side_encryption == "none" or "SSECustomerAlgorithm" in params:
        return
    algorithm = params.setdefault("ServerSideEncryption", section.server_side_encryption)
    if section.kms_key_id and algorithm.startswith("aws:kms"):
        params.setdefault("SSEKMSKeyId", section.kms_key_id)


def _send_at_once(params: dict[str, Any], **_: Any) -> None:
    """Remove ``Expect: 100-continue``: the SDK would wait a second if the service ignores it."""
    params["headers"].pop("Expect", None)


def _take_expires(params: dict[str, Any], context: dict[str, Any], **_: Any) -> None:
    if EXPIRES in params:
        context[EXPIRES] = params.pop(EXPIRES)


def _put_expires(params: dict[str, Any], context: dict[str, Any], **_: Any) -> None:
    if EXPIRES in context:
        params["headers"]["Expires"] = context[EXPIRES]
