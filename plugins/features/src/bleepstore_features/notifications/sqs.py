"""Queues of Amazon SQS, and of servers with the same API.

Calls run in threads of their own, so that a queue that does not answer delays no other work. They use
boto3, and not ``client``, for the credential chain of AWS.
"""

from __future__ import annotations

import asyncio
import contextlib
import re
import threading
from hashlib import sha256
from typing import Any
from urllib.parse import urlsplit

from bleepstore.notifications import MessageRefused, Notification, NotificationTarget

from bleepstore_features.notifications.settings import SqsSettings

CONNECTIONS = 24
"""Maximum number of connections that stay open."""
REGION = re.compile(r"\bsqs\.([a-z]{2,}-[a-z0-9-]+)\.")
"""The region in the host of a queue: https://docs.aws.amazon.com/general/latest/gr/sqs-service.html."""
REFUSED = {"InvalidMessageContents", "InvalidParameterValue"}
"""Errors about the message itself: it contains invalid characters, or it is too long."""


class SqsTarget(NotificationTarget):
    """Sends messages to one queue."""

    def __init__(self, settings: SqsSettings) -> None:
        self._settings = settings
        self._connecting = threading.Lock()
        self._client: Any = None

    async def deliver(self, notification: Notification) -> None:
        """Send the message, and wait until the queue has stored it.

        A FIFO queue gets one message group for each key, and drops repetitions within five minutes.
        """
        options: dict[str, Any] = {
            "MessageBody": notification.body.decode(),
            "MessageAttributes": {"id": {"DataType": "String", "StringValue": notification.id}},
        }
        if self._settings.queue_url.endswith(".fifo"):
            options["MessageGroupId"] = _name(f"{notification.bucket}/{notification.key}")
            options["MessageDeduplicationId"] = _name(notification.id)
        await self._call("send_message", **options)

    async def check(self) -> None:
        """Read an attribute of the queue. This needs the permission sqs:GetQueueAttributes."""
        await self._call("get_queue_attributes", AttributeNames=["QueueArn"])

    async def close(self) -> None:
        """Close the connections that are not in use."""
        if self._client is not None:
            self._client.close()

    async def _call(self, operation: str, **options: Any) -> None:
        """Call an operation of SQS in a thread. Raises MessageRefused and ConnectionError."""
        loop = asyncio.get_running_loop()
        done = loop.create_future()

        def end(error: Exception | None) -> None:
            if done.done():
                return  # the caller was cancelled
            if error is None:
                done.set_result(None)
            else:
                done.set_exception(error)

        def run() -> None:
            error = None
            try:
                self._call_in_thread(operation, options)
            except Exception as raised:
                error = raised
            with contextlib.suppress(RuntimeError):  # the server has stopped in the meantime
                loop.call_soon_threadsafe(end, error)

        # The end of the process waits for the threads of an executor, but not for a daemon.
        threading.Thread(target=run, name="bleepstore-sqs", daemon=True).start()
        await done

    def _call_in_thread(self, operation: str, options: dict[str, Any]) -> None:
        from botocore.exceptions import BotoCoreError, ClientError

        try:
            self._request(operation, options)
        except ClientError as error:
            code = error.response["Error"]["Code"]
            text = error.response["Error"].get("Message", "")
            if operation == "send_message" and code in REFUSED:
                raise MessageRefused(f"{code}: {text}") from None
            raise ConnectionError(f"{code}: {text}") from None
        except BotoCoreError as error:
            raise ConnectionError(str(error)) from None

    def _request(self, operation: str, options: dict[str, Any]) -> None:
        """Send a request.

        A client keeps its first credentials. If they may be the cause of an error, replace the client.

        So files and programs with new keys take effect at once, as they do for a test with a new client.
        """
        from botocore import exceptions

        with self._connecting:
            is_new = self._client is None
            client = self._client = self._client or _client(self._settings)
        try:
            getattr(client, operation)(QueueUrl=self._settings.queue_url, **options)
        except (exceptions.ConnectionError, exceptions.HTTPClientError):
            raise
        except Exception as error:
            if self._settings.access_key or (
                isinstance(error, exceptions.ClientError) and not _may_be_about_keys(error.response)
            ):
                raise
            with self._connecting:
                if self._client is client:
                    self._client = None
            client.close()
            if is_new:
                raise
            with self._connecting:
                client = self._client = self._client or _client(self._settings)
            getattr(client, operation)(QueueUrl=self._settings.queue_url, **options)


def _may_be_about_keys(response: Any) -> bool:
    status = response.get("ResponseMetadata", {}).get("HTTPStatusCode", 400)
    return bool(status < 500 and response["Error"].get("Code") not in (*REFUSED, "RequestThrottled"))


def _client(settings: SqsSettings) -> Any:
    """Create a client. It looks for credentials, which can need a request."""
    import boto3
    from botocore.config import Config

    session = boto3.Session(
        aws_access_key_id=settings.access_key or None,
        aws_secret_access_key=settings.secret_key.reveal() if settings.secret_key else None,
    )
    options = client_options(settings)
    options["region_name"] = options["region_name"] or session.region_name or "us-east-1"
    return session.client(
        "sqs",
        **options,
        config=Config(
            connect_timeout=settings.timeout / 1000,
            read_timeout=settings.timeout / 1000,
            max_pool_connections=CONNECTIONS,
            retries={"mode": "standard", "total_max_attempts": 1},  # the server itself retries, after a pause
        ),
    )


def client_options(settings: SqsSettings) -> dict[str, str | None]:
    """Endpoint and region, which the URL of a queue can contain."""
    parts = urlsplit(settings.queue_url)
    found = REGION.search(parts.netloc)
    return {
        "endpoint_url": settings.endpoint or f"{parts.scheme}://{parts.netloc}",
        "region_name": settings.region or (found[1] if found else None),
    }


def _name(text: str) -> str:
    """A name of letters and digits, because SQS allows neither spaces nor more than 128 characters."""
    return sha256(text.encode()).hexdigest()
