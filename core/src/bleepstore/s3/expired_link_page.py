"""The page for a browser that opens an expired link. People cannot read much in an error document.

The page is constant, so it has no text of the request. The error keeps its code and reason.
"""

from __future__ import annotations

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange

PAGE = b"""<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Link expired</title>
<h1>This link has expired.</h1>
<p>Ask its sender for a new link, or reload the page that had it.</p>
</html>
"""
HEADERS = {
    "content-type": "text/html; charset=utf-8",
    "cache-control": "no-store",
    "content-security-policy": "default-src 'none'",
}
EXPIRIES = {
    "AccessDenied": "Request has expired",
    "ExpiredToken": "",
    "InvalidAccessKeyId": "The access key has expired",
}
"""The link, its session or its key has expired: codes of errors, and the beginnings of their messages."""


def use_page_if_expired(x: Exchange, error: S3Error) -> None:
    """Replace the document of ``error`` by the page, if it refuses an expired link. Call it for browsers."""
    is_link = "X-Amz-Signature" in x.query or "Signature" in x.query
    if is_link and error.code in EXPIRIES and error.message.startswith(EXPIRIES[error.code]):
        error.document = PAGE
        error.status = 403  # ExpiredToken has 400
        error.headers |= HEADERS
