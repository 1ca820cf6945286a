"""The key provider ``aws``: AWS Key Management Service.

Authority: DescribeKey, Encrypt and Decrypt in https://docs.aws.amazon.com/kms/latest/APIReference/

A wrapped data key is the ``CiphertextBlob`` of Encrypt. If a fault affects all keys, its message names no
key, so that the server logs it only once.
"""

from __future__ import annotations

import asyncio
import re
import threading
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

import boto3
from bleepstore.kms import KeyProvider, KeyUnavailable, UnknownKey, key_name
from bleepstore.shares import SharedThreads
from botocore import exceptions
from botocore.config import Config

if TYPE_CHECKING:
    from bleepstore_backend_aws.settings import AwsKmsSettings

THREADS = 4
ATTEMPTS = 2
DENIED = "AccessDeniedException"
"""The credentials are valid, but a policy does not allow the call."""
UNKNOWN = ("NotFoundException", "InvalidArnException", "ValidationException", DENIED)
"""Errors of DescribeKey that the name of the key causes."""
OF_ONE_KEY = (
    *UNKNOWN,
    *("DisabledException", "KMSInvalidStateException", "KeyUnavailableException"),
    *("InvalidCiphertextException", "IncorrectKeyException", "InvalidKeyUsageException"),
)
QUOTED = (
    *(exceptions.ConnectionError, exceptions.ConnectionClosedError),
    *(exceptions.NoRegionError, exceptions.InvalidRegionError, exceptions.ProfileNotFound),
    *(exceptions.NoCredentialsError, exceptions.PartialCredentialsError),
)
"""Errors of the SDK whose text has no secret. Other errors can quote headers with a session token."""
_MANAGED_ALIAS = re.compile(r"(?:^|:)alias/aws/")


class AwsKeyProvider(KeyProvider):
    """Calls the service in its own threads, so that an outage delays no other work."""

    def __init__(self, settings: AwsKmsSettings) -> None:
        self._settings = settings
        self._threads = SharedThreads(THREADS, "bleepstore-aws-kms", spare=1)
        self._creating = threading.Lock()
        self._client: Any = None

    async def describe(self, key: str) -> str:
        key_name(key)  # raises UnknownKey for invalid names
        if _MANAGED_ALIAS.search(key):  # DescribeKey would create the key
            raise UnknownKey(f"Key '{key}' is reserved for AWS services: use a customer managed key.")
        description = await self._call("describe_key", "KeyMetadata", KeyId=key)
        if description.get("KeySpec") != "SYMMETRIC_DEFAULT":
            raise UnknownKey(f"Key '{key}' cannot be used: specify a symmetric encryption key.")
        if not description.get("Enabled"):
            raise UnknownKey(f"Key '{key}' cannot be used: its state is {description.get('KeyState')}.")
        return str(description["Arn"])

    async def wrap(self, arn: str, secret: bytes, context: Mapping[str, str]) -> bytes:
        arguments = {"KeyId": arn, "Plaintext": secret, "EncryptionContext": dict(context)}
        return bytes(await self._call("encrypt", "CiphertextBlob", **arguments))

    async def unwrap(self, arn: str, wrapped: bytes, context: Mapping[str, str]) -> bytes:
        arguments = {"KeyId": arn, "CiphertextBlob": wrapped, "EncryptionContext": dict(context)}
        return bytes(await self._call("decrypt", "Plaintext", **arguments))

    async def close(self) -> None:
        self._threads.shutdown(wait=False, cancel_futures=True)
        if self._client is not None:
            self._client.close()

    async def _call(self, operation: str, result: str, **arguments: Any) -> Any:
        """The member ``result`` of the reply. The timeout includes the wait for a thread and all attempts."""
        key = arguments["KeyId"]
        try:
            async with asyncio.timeout(self._settings.timeout / 1000):
                call = self._threads.submit(lambda: getattr(self._kms(), operation)(**arguments))
                return (await asyncio.wrap_future(call))[result]
        except (TimeoutError, exceptions.ConnectTimeoutError, exceptions.ReadTimeoutError):
            reason = "the request to AWS KMS timed out"
        except exceptions.ClientError as error:
            code = error.response.get("Error", {}).get("Code")
            if operation == "describe_key" and code in UNKNOWN:
                raise UnknownKey(f"Key '{key}' does not exist, or the server may not use it.") from None
            subject = f" to {error.operation_name} with {key}" if code in OF_ONE_KEY else ""
            reason = f"AWS KMS returned {code}{subject}"
        except QUOTED as error:
            reason = str(error)
        except Exception as error:
            reason = f"the call to AWS KMS failed with {type(error).__name__}"
        raise KeyUnavailable(f"encryption.aws: {reason}")

    def _kms(self) -> Any:
        """The client. Runs in a thread, because the search for credentials can take seconds."""
        with self._creating:
            if self._client is None:
                self._client = _new_client(self._settings)
            return self._client


def _new_client(settings: AwsKmsSettings) -> Any:
    session = boto3.Session(
        aws_access_key_id=settings.access_key or None,
        aws_secret_access_key=settings.secret_key.reveal() if settings.secret_key else None,
        profile_name=settings.profile or None,
        region_name=settings.region or None,
    )
    if session.get_credentials() is None:  # a client would never search for them again
        raise exceptions.NoCredentialsError
    seconds = settings.timeout / 1000 / ATTEMPTS
    return session.client(
        "kms",
        region_name=session.region_name or ("us-east-1" if settings.endpoint_url else None),
        endpoint_url=settings.endpoint_url or None,
        config=Config(
            retries={"mode": "standard", "total_max_attempts": ATTEMPTS},
            connect_timeout=seconds,
            read_timeout=seconds,
            max_pool_connections=THREADS + 1,
        ),
    )
