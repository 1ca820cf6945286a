"""Replies to slow requests: first status 200, then whitespace to keep the connection open, then XML.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_CompleteMultipartUpload.html
CompleteMultipartUpload, CopyObject, UploadPartCopy and UpdateObjectEncryption reply in this way. SDKs treat
an ``<Error>`` in such a reply as a failure. Nearly all requests are fast and get a normal reply with the
right status.

RenameObject also needs it, because it may have to read its source. AWS's never takes long, so not all SDKs
look for an ``<Error>`` there. A late failure therefore aborts its reply, which all clients notice.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Awaitable

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Reply
from bleepstore.s3.documents import XML_TYPE
from bleepstore.s3.error_replies import FAULTS, error_document, s3_error
from bleepstore.waiting_client import CLIENT

STATUS_TIMEOUT = 10.0
"""Seconds after which the status is sent although the result is not known."""
KEEP_ALIVE_INTERVAL = 10.0
"""Seconds between two spaces."""
DECLARATION = b'<?xml version="1.0" encoding="UTF-8"?>\n'

log = logging.getLogger("bleepstore.s3")


async def keep_alive_until(x: Exchange, work: Awaitable[Reply], *, aborts: bool = False) -> Reply:
    """The reply of ``work``. If it takes long, the reply begins before the result is known.

    ``aborts``: a failure after that breaks the connection, instead of ending the body with an error document.
    """
    task = asyncio.ensure_future(work)
    try:
        done, _ = await asyncio.wait((task,), timeout=STATUS_TIMEOUT)
    except BaseException:
        task.cancel()
        raise
    if done:
        return task.result()
    if (client := CLIENT.get()) is not None:
        client.continue_in(task)
    return Reply(headers={"content-type": XML_TYPE}, body=_KeptAlive(x, task, aborts=aborts))


class _KeptAlive:
    """A body that consists of whitespace until the task has the document."""

    def __init__(self, x: Exchange, task: asyncio.Future[Reply], *, aborts: bool) -> None:
        self._x = x
        self._task = task
        self._aborts = aborts

    async def __aiter__(self) -> AsyncIterator[bytes]:
        yield DECLARATION
        while not (await asyncio.wait((self._task,), timeout=KEEP_ALIVE_INTERVAL))[0]:
            yield b" "
        if self._aborts:
            self._task.result()  # raises the failure
        yield self._document().removeprefix(DECLARATION)

    def _document(self) -> bytes:
        x = self._x
        try:
            body = self._task.result().body
            assert isinstance(body, bytes)
            # boto3 takes a body without an element for a failure.
            return body or f"<{x.operation.name}Result/>".encode()
        except S3Error as error:
            return error_document(error, x.raw_path, x.request_id, x.host_id)
        except FAULTS as fault:
            answer = s3_error(fault, x)
            for cause in getattr(answer, "__notes__", ()):
                log.warning("%s failed, request %s: %s", x.operation.name, x.request_id, cause)
            return error_document(answer, x.raw_path, x.request_id, x.host_id)
        except Exception:
            log.exception("%s failed, request %s", x.operation.name, x.request_id)
            return error_document(S3Error("InternalError"), x.raw_path, x.request_id, x.host_id)

    async def aclose(self) -> None:
        """Let the task continue, even if the client has disconnected."""
        if not self._task.done():
            self._task.add_done_callback(_ignore)


def _ignore(task: asyncio.Future[Reply]) -> None:
    if not task.cancelled() and task.exception() is not None:
        log.info("a request failed after its client disconnected: %s", task.exception())
