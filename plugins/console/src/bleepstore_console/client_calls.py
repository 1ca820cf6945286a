"""Helpers for calls of the server."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator, Iterator
from contextlib import contextmanager

from bleepstore.client import Client, ClientError

SIGNED_OUT = ("InvalidAccessKeyId", "InvalidClientTokenId", "SignatureDoesNotMatch")
"""Errors of S3 and IAM after which the keys of a session are worth nothing."""
WRONG_REGION = re.compile(r"is wrong; expecting '(?P<expected>[\w-]+)'")


@contextmanager
def suppress_error(*expected: int | str) -> Iterator[None]:
    """Suppress a ClientError that has one of these statuses or codes, unless it ends the session."""
    try:
        yield
    except ClientError as error:
        if error.code in SIGNED_OUT or (error.status not in expected and error.code not in expected):
            raise


def with_region_advice(error: ClientError) -> ClientError:
    """Name the option that corrects a wrong region. Only ``bleepstore console`` can have a wrong one."""
    region = WRONG_REGION.search(error.message)
    if error.status != 400 or region is None:
        return error
    message = f"The server expects another region. Restart the console with --region {region['expected']}."
    return ClientError(error.status, error.code, message)


async def pages_of_keys(client: Client, bucket: str, prefix: str) -> AsyncIterator[list[str]]:
    """The keys of all objects below a prefix."""
    after = ""
    while True:
        page = await client.list_objects(bucket, prefix=prefix, after=after)
        yield [found.key for found in page.objects]
        after = page.following
        if not after:
            return
