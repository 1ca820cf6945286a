"""Links to an object that work without signing in, for a limited time."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

from bleepstore.client import ClientError
from bleepstore.terminal import format_time
from starlette.responses import JSONResponse, Response

from bleepstore_console.client_calls import SIGNED_OUT
from bleepstore_console.console_server import is_local
from bleepstore_console.durations import duration
from bleepstore_console.visitor import Visitor, screen

PERIODS = {seconds: duration(seconds) for seconds in (3600, 86_400, 604_800)}
"""Seconds for which a link can work. Signatures end after 7 days at the latest."""
CLOCK_TOLERANCE = timedelta(minutes=1)


async def share(visitor: Visitor) -> Response:
    """Sign a link with the keys of the visitor. It is never part of a URL of the console."""
    bucket = visitor.bucket
    endpoint = visitor.server.endpoint(visitor.request)
    form = await visitor.form()
    key = form.get("key", "")
    version = form.get("version")
    seconds = next((seconds for seconds in PERIODS if str(seconds) == form.get("period")), min(PERIODS))
    query = {"versionId": version} if version else None
    link = visitor.client.presign("GET", bucket, key, endpoint=endpoint, expires=seconds, query=query)
    until = datetime.now(UTC) + timedelta(seconds=seconds)
    warning = _warning(endpoint, key)
    period = PERIODS[seconds]
    if (end := await _end_of_key(visitor, seconds)) and end < until - CLOCK_TOLERANCE:
        until, period, warning = end, "", f"Your access key expires then. {warning}".strip()
    if visitor.wants_data():
        times = {"until": until.isoformat(), "until_text": format_time(until)}
        return JSONResponse({"link": link, **times, "warning": warning})
    return await visitor.page(
        "objects/share.html", bucket=bucket, key=key, link=link, until=until, warning=warning, period=period
    )


async def _end_of_key(visitor: Visitor, seconds: int) -> datetime | None:
    """The expiry of the visitor's key, at most ``seconds`` from now, or ``None`` if it is unknown.

    Few keys may call ListAccessKeys. A session of STS needs no permission, is not stored, and ends with
    its key.
    """
    if not visitor.server.is_bleepstore:
        return None
    try:
        reply = await visitor.client.sts("AssumeRole", DurationSeconds=str(seconds))
    except ClientError as error:
        if error.code in SIGNED_OUT:
            raise
        return None
    end = reply.findtext(".//{*}Expiration")
    return datetime.fromisoformat(end) if end else None


def _warning(endpoint: str, key: str) -> str:
    """Why the link will not work for everybody; empty if it will."""
    if not {".", ".."}.isdisjoint(key.split("/")):
        return "Browsers cannot open this link, because the name of the object has a part '.' or '..'."
    if is_local(endpoint):
        return "The link works only on this machine. Set server.public_url to the address that others use."
    return ""


routes = [screen("/buckets/{bucket}/share", share, methods=["POST"])]
