"""Helpers for the tests of this kit: expected errors and plain HTTP requests."""

from __future__ import annotations

import http.client
import os
import ssl
import xml.etree.ElementTree as ET
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlsplit

from botocore.exceptions import ClientError

MIB = 1024 * 1024
PART = 5 * MIB
"""The minimum size of all parts except the last, in bytes."""
NOT_IMPLEMENTED = 501


class Missing(AssertionError):
    """Raised if the server answers that it does not implement the request. The test is then skipped."""


@contextmanager
def refused(code: str, status: int | None = None) -> Iterator[dict[str, Any]]:
    """Expect this error from the call in the block. Yields a dict that gets the parsed response."""
    __tracebackhide__ = True
    reply: dict[str, Any] = {}
    try:
        yield reply
    except ClientError as error:
        reply.update(error.response)
        found = reply["Error"]["Code"]
        number = reply["ResponseMetadata"]["HTTPStatusCode"]
        expected = code if status is None else f"{code} {status}"
        if found != code or number != (status or number):
            if says_missing(error):
                raise Missing(missing(error)) from error
            message = f"{error.operation_name} returned {found} {number}, expected {expected}"
            raise AssertionError(message) from error
    else:
        raise AssertionError(f"expected {code}, but the request succeeded")


def says_missing(error: ClientError) -> bool:
    """Whether the server answers with this error that it does not implement the request."""
    response = error.response
    status = response.get("ResponseMetadata", {}).get("HTTPStatusCode")
    code = response.get("Error", {}).get("Code")
    return bool(code == "NotImplemented" or status == NOT_IMPLEMENTED)


def missing(error: ClientError) -> str:
    """Return the reason with which the test is skipped."""
    return f"{error.operation_name} is not implemented"


@dataclass
class Answer:
    """The response to a plain HTTP request. Header names are in lower case."""

    status: int
    headers: dict[str, str]
    body: bytes

    @property
    def code(self) -> str | None:
        """The ``Code`` of the error document, or ``None`` if the body is not one."""
        try:
            return ET.fromstring(self.body).findtext("Code")  # noqa: S314
        except ET.ParseError:
            return None

    @property
    def error(self) -> tuple[int, str | None]:
        """The status and the :attr:`code`."""
        return self.status, self.code


def fetch(url: str, method: str = "GET", body: bytes | None = None, **headers: str) -> Answer:
    """Send a request without additional headers. ``_`` in header names stands for ``-``."""
    return send(url, method, body, {name.replace("_", "-"): value for name, value in headers.items()})


def send(url: str, method: str, body: bytes | None, headers: Mapping[str, str]) -> Answer:
    """Send a request with exactly these headers, Host and Content-Length. Raises Missing."""
    parts = urlsplit(url)
    connection = http.client.HTTPConnection(parts.hostname or "", parts.port, timeout=60)
    if parts.scheme == "https":
        context = ssl.create_default_context(cafile=os.environ.get("AWS_CA_BUNDLE"))
        connection = http.client.HTTPSConnection(
            parts.hostname or "", parts.port, timeout=60, context=context
        )
    target = parts.path + ("?" + parts.query if parts.query else "")
    try:
        connection.request(method, target or "/", body, dict(headers))
        reply = connection.getresponse()
        found = {name.lower(): value for name, value in reply.getheaders()}
        answer = Answer(reply.status, found, reply.read())
    finally:
        connection.close()
    if answer.status == NOT_IMPLEMENTED:
        raise Missing(f"{method} of this kind is not implemented")
    return answer
