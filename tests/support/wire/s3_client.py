"""One connection that asks a server over HTTP, and knows when it cannot know what became of a request."""

from __future__ import annotations

import http.client
import re
from collections.abc import Mapping
from dataclasses import dataclass

from tests.support.accounts import FIRST, Account
from tests.support.waiting import PATIENCE
from tests.support.wire.sigv4_by_hand import Signer

CHUNK = 65_000
"""Bytes of a signed chunk. It is not a multiple of a page."""
_CODE = re.compile(rb"<Error><Code>(\w+)</Code>")


class Lost(Exception):
    """No whole reply came: what was asked for has happened or not."""


class NotSent(Lost):
    """Nobody listens: it has not happened."""


@dataclass(frozen=True)
class Answer:
    """One whole reply; header names are lower-case."""

    status: int
    headers: Mapping[str, str]
    body: bytes

    @property
    def code(self) -> str:
        """The code of the error that it is, also of one after a status of 200; or nothing."""
        found = _CODE.search(self.body[:1024])
        return found[1].decode() if found and self.headers.get("content-type") == "application/xml" else ""

    @property
    def etag(self) -> str:
        """The ETag without quotes."""
        return self.headers["etag"].strip('"')

    @property
    def request_id(self) -> str:
        """The id that the server gave the request."""
        return self.headers["x-amz-request-id"]


class S3Client:
    """Signs and asks, one request at a time; a connection that was lost is made anew by the next."""

    def __init__(self, port: int, account: Account = FIRST, *, timeout: float = PATIENCE) -> None:
        self._host = f"127.0.0.1:{port}"
        self._connection = http.client.HTTPConnection("127.0.0.1", port, timeout=timeout)
        self._signer = Signer(account.access_key, account.secret_key)

    def __enter__(self) -> S3Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def use_http_1_0(self) -> None:
        """Send requests as nginx does by default. Such a client must get no interim replies."""
        self._connection._http_vsn, self._connection._http_vsn_str = 10, "HTTP/1.0"

    def connect(self) -> None:
        """Connect where there is no connection. Raises NotSent."""
        if self._connection.sock is None:
            try:
                self._connection.connect()
            except OSError as error:
                raise NotSent(repr(error)) from error

    def ask(
        self,
        method: str,
        target: str,
        body: bytes = b"",
        headers: Mapping[str, str] | None = None,
        *,
        in_chunks: bool = False,
    ) -> Answer:
        """The reply. ``in_chunks``: send the body in signed chunks. Raises Lost."""
        self.connect()
        headers = {"Host": self._host, **(headers or {})}
        if in_chunks:
            headers["x-amz-decoded-content-length"] = str(len(body))
            signed = self._signer.sign(method, target, headers, "STREAMING-AWS4-HMAC-SHA256-PAYLOAD")
            body = (
                signed.chunks(body[start : start + CHUNK] for start in range(0, len(body), CHUNK))[0]
                + b"\r\n"
            )
        else:
            signed = self._signer.sign(method, target, headers)
        try:
            self._connection.request(method, target, body, signed.headers)
            reply = self._connection.getresponse()
            content = reply.read()
        except TimeoutError:
            self.close()
            raise
        except (OSError, http.client.HTTPException) as error:
            self.close()
            raise Lost(f"{method} {target}: {error!r}") from error
        return Answer(reply.status, {name.lower(): value for name, value in reply.getheaders()}, content)

    @property
    def address(self) -> object:
        """This end of the connection; another after it was made anew, nothing while there is none."""
        return self._connection.sock and self._connection.sock.getsockname()

    def close(self) -> None:
        """Close the connection."""
        self._connection.close()
