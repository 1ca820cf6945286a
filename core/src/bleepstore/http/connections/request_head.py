"""Parses the *target* of a request (the URL in its first line) and its *framing* (where its body ends).

Invalid and ambiguous requests are refused, because a proxy could read them differently from this server.
Authority: RFC 9112 sections 3.2 and 6.
"""

from __future__ import annotations

from collections.abc import Sequence

import httptools

from bleepstore.errors import S3Error
from bleepstore.http.connections.cycle import log

Headers = Sequence[tuple[bytes, bytes]]
"""Names in lower case, and values."""


def read_framing(headers: Headers, version: str) -> tuple[int | None, bool]:
    """The length of the body (``None`` if it is chunked), and whether the client waits for 100 Continue.

    Raises S3Error InvalidRequest, NotImplemented.
    """
    values = dict(headers)
    if b"host" not in values and version == "1.1":
        raise S3Error("InvalidRequest", "A request must have a Host header.")

    has_repeated_names = len(values) < len(headers)
    if has_repeated_names:
        # If there are two, a proxy may have used the other one.
        names = [name for name, _ in headers]
        for name, title in ((b"host", "Host"), (b"transfer-encoding", "Transfer-Encoding")):
            if names.count(name) > 1:
                raise S3Error("InvalidRequest", f"A request must not have two {title} headers.")

    expect = values.get(b"expect")
    # HTTP/1.0 clients do not understand interim replies (RFC 9110 section 10.1.1).
    expects_continue = expect is not None and version != "1.0" and expect.strip().lower() == b"100-continue"

    coding = values.get(b"transfer-encoding")
    if coding is not None:
        if coding.strip().lower() != b"chunked":
            raise S3Error("NotImplemented", Header="Transfer-Encoding")
        return None, expects_continue
    # The parser has checked that there is only one length, and that it is a number.
    return int(values.get(b"content-length", 0)), expects_continue


def split_target(url: bytes) -> tuple[bytes | None, bytes, bytes]:
    """Host, path and query of a target. Only absolute URLs have a host. Raises S3Error InvalidURI."""
    target, _, _fragment = url.partition(b"#")
    host = None
    is_absolute_url = target[:1] != b"/"
    if is_absolute_url:
        scheme, separator, rest = target.partition(b"://")
        if not separator or scheme.lower() not in (b"http", b"https"):
            raise S3Error("InvalidURI")
        host_and_path, question_mark, query = rest.partition(b"?")
        host, _, path = host_and_path.partition(b"/")
        # A user name in a URL can be used to disguise its host (RFC 9110 section 4.2.4).
        if not host or b"@" in host:
            raise S3Error("InvalidURI")
        target = b"/" + path + question_mark + query

    raw_path, _, query = target.partition(b"?")
    if not raw_path.isascii():
        raise S3Error("InvalidURI")
    return host, raw_path, query


def parser_error(error: httptools.HttpParserError) -> S3Error:
    """The error to answer with if the parser has raised ``error``."""
    cause = error.__context__  # the parser wraps the exceptions of its callbacks
    if isinstance(cause, S3Error):
        return cause
    if isinstance(error, httptools.HttpParserCallbackError):
        log.error("Exception while reading a request", exc_info=cause)
        return S3Error("InternalError")
    if isinstance(error, httptools.HttpParserInvalidURLError):
        return S3Error("InvalidURI")
    if isinstance(error, httptools.HttpParserInvalidMethodError):
        return S3Error("MethodNotAllowed")
    return S3Error("InvalidRequest", f"The request is not HTTP/1.1: {error}.")
