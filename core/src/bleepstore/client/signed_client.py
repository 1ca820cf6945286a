"""Sends requests signed with one key pair: any request, the admin API, IAM, and S3's XML documents."""

from __future__ import annotations

import asyncio
import base64
import hashlib
import json
import re
from collections.abc import AsyncGenerator, AsyncIterable, AsyncIterator, Callable, Mapping
from http import HTTPStatus
from typing import Any, Literal
from urllib.parse import quote, urlencode
from xml.etree.ElementTree import Element, ParseError

from bleepstore.client.event_stream import records
from bleepstore.client.own_folders import OwnFolders
from bleepstore.client.queries import ObjectFormat, request_document
from bleepstore.client.s3 import S3Calls
from bleepstore.client.transport import ClientError, Reply, Request, Transport
from bleepstore.secret import Secret

ADMIN = "/_bleepstore/v1"
IAM_VERSION = "2010-05-08"
STS_VERSION = "2011-06-15"
FORM = "application/x-www-form-urlencoded; charset=utf-8"
MAX_ERROR = 256 * 1024
"""Maximum size of an error document, in bytes."""
MAX_HASHED_INLINE = 256 * 1024
"""Bodies up to this size are hashed on the event loop, larger ones in a thread."""
_CONTROL = re.compile(r"[\x00-\x08\x0a-\x1f]")


class Client(S3Calls):
    """Calls one server with one key pair. All methods raise :class:`ClientError`.

    Example::

        client = Client(HttpTransport("http://127.0.0.1:9000"), "key", Secret("secret"))
        for bucket in await client.list_buckets():
            ...
    """

    def __init__(
        self,
        transport: Transport,
        access_key: str,
        secret_key: Secret,
        region: str = "us-east-1",
        *,
        user_agent: str = "",
        session_token: Secret | None = None,
    ) -> None:
        """Create a client that signs its requests with these keys.

        ``user_agent``: the header User-Agent of all requests, for logs of the server. ``session_token``: the
        token of temporary keys.
        """
        self._session_token = session_token
        self.transport = transport
        self.access_key = access_key
        self._secret_key = secret_key
        self.region = region
        self.user_agent = user_agent

    async def request(
        self,
        method: str,
        path: str,
        query: Mapping[str, str] | None = None,
        headers: Mapping[str, str] | None = None,
        body: bytes | AsyncIterable[bytes] = b"",
        *,
        length: int | None = None,
        service: str = "s3",
    ) -> Reply:
        """Send a request and return the reply, which the caller must read to its end or close.

        ``path``: ``/bucket/key``, not yet quoted. ``length``: the size of a body that is a stream. A stream
        is not signed. Raises ClientError for replies with an error, and for redirects.
        """
        target = _quoted(path)
        return await self._send(method, target, query, headers, body, length=length, service=service)

    async def admin(
        self, method: str, *path: str, content: Any = None, **query: str | int | None
    ) -> dict[str, Any]:
        """The JSON object that a call of the admin API returns. ``path``: segments, not yet quoted."""
        target = "/".join((ADMIN, *(quote(part, safe="-._~") for part in path)))
        given = {name: str(value) for name, value in query.items() if value is not None}
        headers = {} if content is None else {"content-type": "application/json"}
        body = b"" if content is None else json.dumps(content).encode()
        reply = await self._send(method, target, given, headers, body)
        try:
            document = json.loads(await reply.read())
        except ValueError:
            document = None
        if not isinstance(document, dict):
            raise _no_admin_api(reply.status)
        return document

    async def own_folders(self, bucket: str | None = None, prefix: str | None = None) -> OwnFolders:
        """The buckets and folders that the policies of this key name. It needs no right.

        ``bucket``: only the folders in this bucket. ``prefix``: a folder in it, for ``parents``.
        """
        return OwnFolders.from_reply(await self.admin("GET", "own-folders", bucket=bucket, prefix=prefix))

    async def iam(self, action: str, **parameters: str) -> Element:
        """The result of an action of IAM."""
        return await self._form_call("iam", IAM_VERSION, action, parameters)

    async def sts(self, action: str, **parameters: str) -> Element:
        """The result of an action of STS."""
        return await self._form_call("sts", STS_VERSION, action, parameters)

    async def _form_call(
        self, service: str, version: str, action: str, parameters: Mapping[str, str]
    ) -> Element:
        body = urlencode({"Action": action, "Version": version, **parameters}).encode()
        reply = await self.request("POST", "/", headers={"content-type": FORM}, body=body, service=service)
        root = _parsed(reply.status, await reply.read())
        result = root.find(f"{{*}}{action}Result")
        return root if result is None else result

    async def iam_members(self, action: str, element: str, **parameters: str) -> AsyncIterator[Element]:
        """The members of a list of IAM, from all pages: ``iam_members("ListUsers", "Users")``."""
        marker: dict[str, str] = {}
        while True:
            page = await self.iam(action, **parameters, **marker)
            for member in page.iterfind(f"{{*}}{element}/{{*}}member"):
                yield member
            if page.findtext("{*}IsTruncated") != "true":
                return
            marker = {"Marker": page.findtext("{*}Marker") or ""}

    async def document(
        self,
        method: str,
        path: str,
        query: Mapping[str, str] | None = None,
        body: bytes = b"",
        headers: Mapping[str, str] | None = None,
    ) -> Element:
        """The XML document of a reply; an element without children if the reply is empty.

        Some operations begin their reply before they have a result. So an error document also raises
        ClientError if the status is 200.
        """
        return (await self.document_and_headers(method, path, query, body, headers))[0]

    async def document_and_headers(
        self,
        method: str,
        path: str,
        query: Mapping[str, str] | None = None,
        body: bytes = b"",
        headers: Mapping[str, str] | None = None,
    ) -> tuple[Element, Mapping[str, str]]:
        """The result of :meth:`document`, and the headers of the reply."""
        given = dict(headers or {})
        if body:  # S3 requires a digest for most documents
            digest = hashlib.md5(body, usedforsecurity=False).digest()
            given.setdefault("content-md5", base64.b64encode(digest).decode())
        reply = await self.request(method, path, query, given, body)
        content = await reply.read()
        if not content.strip():
            return Element("Empty"), reply.headers
        root = _parsed(reply.status, content)
        if root.tag.rpartition("}")[2] == "Error":
            raise _refusal(reply.status, content)
        return root, reply.headers

    async def select_object_content(
        self,
        bucket: str,
        key: str,
        query: str,
        source: ObjectFormat,
        output: Literal["csv", "json"] = "json",
        *,
        on_note: Callable[[str], None] | None = None,
    ) -> AsyncGenerator[bytes, None]:
        """The result of an SQL query on an object, in pieces that can end within a row.

        Each row is a line of CSV or JSON. Close the generator to end the query early. Raises ClientError,
        also after the first rows if the query fails or the reply is damaged or incomplete. ``on_note``
        gets the server's notes for people, such as that a column of CSV is compared as text.
        """
        parameters = {"select": "", "select-type": "2"}
        body = request_document(query, source, output, notes=on_note is not None)
        async with await self.request("POST", f"/{bucket}/{key}", parameters, body=body) as reply:
            async for piece in records(reply, on_note):
                yield piece

    def presign(
        self,
        method: str,
        bucket: str,
        key: str,
        *,
        endpoint: str,
        expires: int,
        query: Mapping[str, str] | None = None,
    ) -> str:
        """A URL with which anyone can send this request for ``expires`` seconds.

        ``endpoint``: the address of the server for those who get the URL.
        """
        from bleepstore.auth.signatures.presign import presign

        if self._session_token is not None:
            query = {**(query or {}), "X-Amz-Security-Token": self._session_token.reveal()}
        try:
            return presign(
                method,
                bucket,
                key,
                access_key=self.access_key,
                secret_key=self._secret_key,
                endpoint=endpoint,
                region=self.region,
                expires=expires,
                query=query,
            )
        except ValueError as error:
            raise ClientError(400, "InvalidArgument", f"{error}.") from error

    async def aclose(self) -> None:
        """Close idle connections of the transport."""
        await self.transport.aclose()

    def _signing_time(self) -> float | None:
        """The time for signatures in seconds since 1970, or ``None`` to use the local clock."""
        return None

    async def _send(
        self,
        method: str,
        target: str,
        query: Mapping[str, str] | None,
        headers: Mapping[str, str] | None,
        body: bytes | AsyncIterable[bytes],
        *,
        length: int | None = None,
        service: str = "s3",
    ) -> Reply:
        from bleepstore.auth.signatures.canonical import UNSIGNED
        from bleepstore.auth.signatures.signed_headers import signed_headers

        if not _is_header_text(self.access_key):
            raise ClientError(403, "InvalidAccessKeyId", "The access key contains invalid characters.")
        target = self.transport.root + target
        if query:
            pairs = [f"{_quoted(name, safe='')}={_quoted(text, safe='')}" for name, text in query.items()]
            target += f"?{'&'.join(pairs)}"
        if isinstance(body, bytes):
            length = len(body)
            if length <= MAX_HASHED_INLINE:
                payload = hashlib.sha256(body).hexdigest()
            else:
                payload = (await asyncio.to_thread(hashlib.sha256, body)).hexdigest()
        elif length is None:
            raise ClientError(411, "MissingContentLength", "A streaming body requires a length.")
        else:
            body, payload = _exactly(body, length), UNSIGNED
        if self._session_token is not None:
            headers = {**(headers or {}), "x-amz-security-token": self._session_token.reveal()}
        signed = signed_headers(
            method,
            target,
            {"host": self.transport.host, **_sendable(headers or {})},
            payload,
            access_key=self.access_key,
            secret_key=self._secret_key,
            region=self.region,
            service=service,
            now=self._signing_time(),
        )
        if self.user_agent:
            signed["user-agent"] = self.user_agent
        if length or method in ("PUT", "POST"):
            signed["content-length"] = str(length)
        reply = await self.transport.send(Request(method=method, target=target, headers=signed, body=body))
        if reply.status < 300 or reply.status == HTTPStatus.NOT_MODIFIED:
            return reply
        content = await reply.read(MAX_ERROR)
        error = _refusal(reply.status, content)
        is_admin_call = target.startswith(f"{self.transport.root}{ADMIN}/")
        if is_admin_call and error.code == "NoSuchBucket" and not content.startswith(b"{"):
            raise _no_admin_api(reply.status)  # another S3 server takes ``_bleepstore`` for a bucket
        raise error


def _quoted(text: str, safe: str = "/") -> str:
    """Encode a part of a URL. Raises ClientError for text that UTF-8 cannot represent."""
    try:
        return quote(text, safe=f"{safe}-._~")
    except UnicodeEncodeError:
        raise ClientError(400, "InvalidURI", f"The name {text!r} is not valid Unicode text.") from None


def _is_header_text(text: str) -> bool:
    """Whether a header can have this text as it is."""
    return all(" " <= character <= "\xff" and character != "\x7f" for character in text)


def _sendable(headers: Mapping[str, str]) -> dict[str, str]:
    """Headers with lower-case names, whose values have a character for each byte of UTF-8."""
    sendable = {}
    for name, text in headers.items():
        value = text.encode("utf-8", "surrogateescape").decode("latin-1").strip(" \t")
        if _CONTROL.search(name + value) or not name.isascii() or ":" in name:
            raise ClientError(400, "InvalidArgument", f"The header {name!r} contains a control character.")
        sendable[name.lower()] = value
    return sendable


async def _exactly(body: AsyncIterable[bytes], length: int) -> AsyncIterator[bytes]:
    """The body. Raises ClientError if it has another size, so that the server stores nothing."""
    size = 0
    async for piece in body:
        size += len(piece)
        if size > length:
            break
        yield piece
    if size != length:
        more = "more" if size > length else "fewer"
        raise ClientError(400, "IncompleteBody", f"The body has {more} than {length} bytes.")


def _parsed(status: int, content: bytes) -> Element:
    from defusedxml.ElementTree import fromstring

    try:
        root: Element = fromstring(content)
    except (ParseError, ValueError) as error:  # defusedxml raises a ValueError for forbidden declarations
        raise ClientError(status, "NotXml", "The response is not XML: is this an S3 server?") from error
    return root


def _no_admin_api(status: int) -> ClientError:
    return ClientError(status, "NotBleepStore", "The server does not provide the BleepStore admin API.")


def _refusal(status: int, content: bytes) -> ClientError:
    """The error in a reply: XML of S3 or IAM, JSON of the admin API, or only the status."""
    code = message = ""
    if content.startswith(b"{"):
        try:
            document = json.loads(content)
            code = str(document.get("code", ""))
            message = str(document.get("message", ""))
        except ValueError:
            pass
    elif content.strip():
        try:
            root = _parsed(status, content)
            code = root.findtext(".//{*}Code") or ""
            message = root.findtext(".//{*}Message") or ""
        except ClientError:
            pass
    if not code:
        try:
            code = HTTPStatus(status).phrase.title().replace(" ", "")
        except ValueError:
            code = str(status)
    return ClientError(status, code, message, content)
