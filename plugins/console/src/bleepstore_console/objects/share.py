"""Links to an object that work without signing in, for a limited time."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

from bleepstore._time_units import seconds_in_words
from bleepstore.client import ClientError
from bleepstore.terminal import format_time
from starlette.responses import JSONResponse, Response

from bleepstore_console.client_calls import SIGNED_OUT
from bleepstore_console.visitor import Visitor, screen

PERIODS = {seconds: seconds_in_words(seconds) for seconds in (3600, 86_400, 604_800)}
"""Seconds for which a link can work. Signatures end after 7 days at the latest."""
CLOCK_TOLERANCE = timedelta(minutes=1)
REVOCATION = (
    "It ends earlier if your key is disabled or loses its permission. A single link cannot be revoked."
)
LATEST = "If the object is replaced, the link opens the new content."


async def share(visitor: Visitor) -> Response:
    """Sign a link with the keys of the visitor. It is never part of a URL of the console."""
    bucket = visitor.bucket
    endpoint = visitor.server.endpoint(visitor.request)
    endpoint_note = visitor.server.endpoint_note(visitor.request)
    form = await visitor.form()
    key = form.get("key", "")
    version = form.get("version")
    seconds = next((seconds for seconds in PERIODS if str(seconds) == form.get("period")), min(PERIODS))
    query = {"versionId": version} if version else None
    link = visitor.client.presign("GET", bucket, key, endpoint=endpoint, expires=seconds, query=query)
    until = datetime.now(UTC) + timedelta(seconds=seconds)
    warning = await _read_problem(visitor, key, version) or _warning(endpoint_note, key)
    note = REVOCATION if version else f"{REVOCATION} {LATEST}"
    period = PERIODS[seconds]
    if (end := await _end_of_key(visitor, seconds)) and end < until - CLOCK_TOLERANCE:
        until = end
        period = ""
        warning = f"Your access key expires then. {warning}".strip()
    if visitor.wants_data():
        times = {"until": until.isoformat(), "until_text": format_time(until)}
        return JSONResponse({"link": link, **times, "warning": warning, "note": note})
    return await visitor.page(
        "objects/share.html",
        bucket=bucket,
        key=key,
        link=link,
        until=until,
        warning=warning,
        period=period,
        note=note,
    )


async def _read_problem(visitor: Visitor, key: str, version: str | None) -> str:
    """A warning if the visitor cannot read the object. A link has the permissions of its author."""
    # Like a download, the checksum needs the KMS key of the object.
    with_checksum = {"x-amz-checksum-mode": "ENABLED"}
    try:
        await visitor.client.head_object(visitor.bucket, key, version or None, with_checksum)
    except ClientError as error:
        if error.code in SIGNED_OUT:
            raise
        return "The link does not work now: the object is missing, or you cannot read it."
    return ""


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


def _warning(endpoint_note: str, key: str) -> str:
    """Why the link will not work for everybody; empty if it will."""
    if not {".", ".."}.isdisjoint(key.split("/")):
        return "Browsers cannot open this link, because the name of the object has a part '.' or '..'."
    return endpoint_note


routes = [screen("/buckets/{bucket}/share", share, methods=["POST"])]
