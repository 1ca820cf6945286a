"""Rules for every request of the console.

- **Host**: a name that anyone can register is refused (DNS rebinding), unless it is configured.
  So is the local name of a website, whose pages would share the console's cookies.
- **Origin**: cookies ignore ports, so any page of this host could send the visitor's cookie. A write needs an
  ``Origin`` that is the console's own address.
- **Queries** have few parameters, because they are parsed at once.
- **Replies**: no scripts but the console's own, no frames, no guessing of types, no caching of pages.
"""

from __future__ import annotations

from collections.abc import Iterable
from urllib.parse import urlsplit

from bleepstore.client.hosts import WEBSITE_DOMAIN, is_private_name
from bleepstore.errors import RETRY_AFTER, S3Error
from starlette.datastructures import MutableHeaders
from starlette.requests import Request
from starlette.responses import PlainTextResponse
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from bleepstore_console.static_files import STATIC

POLICY = "; ".join(
    (
        "default-src 'none'",
        "script-src 'self'",
        "style-src 'self'",
        "img-src 'self' data:",
        "media-src 'self'",
        "connect-src 'self'",
        "frame-src 'self'",
        "form-action 'self'",
        "frame-ancestors 'self'",
        "base-uri 'none'",
    )
)
HEADERS = {
    "content-security-policy": POLICY,
    "x-content-type-options": "nosniff",
    "referrer-policy": "same-origin",
    "cross-origin-opener-policy": "same-origin",
    "cross-origin-resource-policy": "same-origin",
    "cache-control": "no-store",
}
"""Each reply gets these headers, unless it sets them."""
CACHED = "max-age=31536000, immutable"
MAX_PARAMETERS = 50
READS = ("GET", "HEAD")
USUAL_PORTS = {"http": ":80", "https": ":443"}


def origin_of(url: str) -> str:
    """The origin of a page as browsers write it: in lower case, and without the usual port of the scheme.

    Authority: https://html.spec.whatwg.org/multipage/browsers.html#ascii-serialisation-of-an-origin
    """
    parts = urlsplit(url)
    netloc = parts.netloc.lower()
    return f"{parts.scheme}://{netloc.removesuffix(USUAL_PORTS.get(parts.scheme, ''))}" if netloc else ""


class Guards:
    """ASGI middleware with these rules."""

    def __init__(self, application: ASGIApp, names: Iterable[str], public_url: str | None) -> None:
        """Guard an application. Visitors may use the hosts and domains in ``names``, and their subdomains."""
        self._application = application
        self._public = origin_of(public_url or "")
        self._names = tuple(name for name in (*names, urlsplit(self._public).hostname) if name)

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        request = Request(scope)
        refusal = self._refusal(request)
        if refusal is not None:
            return await PlainTextResponse(refusal, 403, HEADERS)(scope, receive, send)
        if scope["query_string"].count(b"&") >= MAX_PARAMETERS:
            response = PlainTextResponse(f"An address can have {MAX_PARAMETERS} parameters.", 414, HEADERS)
            return await response(scope, receive, send)

        async def receive_until_broken() -> Message:
            try:
                return await receive()
            except S3Error:  # the body is invalid or has stopped
                return {"type": "http.disconnect"}

        async def send_with_headers(message: Message) -> None:
            if message["type"] == "http.response.start":
                headers = MutableHeaders(scope=message)
                if scope["path"].startswith(f"{STATIC}/") and message["status"] in (200, 304):
                    headers.setdefault("cache-control", CACHED)
                if message["status"] == 503:
                    headers.setdefault("retry-after", RETRY_AFTER)
                for name, value in HEADERS.items():
                    headers.setdefault(name, value)
            await send(message)

        return await self._application(scope, receive_until_broken, send_with_headers)

    def _refusal(self, request: Request) -> str | None:
        host = request.headers.get("host", "")
        if not is_private_name(host, self._names):
            return (
                f"The console is not opened under the name {host[:253]}, which anyone could have "
                "registered. If it is yours, add it to server.domains, or set console.public_url."
            )
        if host.lower().partition(":")[0].rstrip(".").endswith(f".{WEBSITE_DOMAIN}"):
            return "This is the name of a website. Open the console under localhost or 127.0.0.1."
        if request.method in READS:
            return None
        origin = request.headers.get("origin", "")
        # Behind a proxy, the console sees neither the scheme that the browser uses, nor always the host.
        is_own = origin.partition("://")[2] == host or origin == self._public
        # A proxy may remove the port from the host. Then only the browser knows pages of another port.
        if origin and is_own and request.headers.get("sec-fetch-site") not in ("same-site", "cross-site"):
            return None
        return "This request did not come from a page of the console."
