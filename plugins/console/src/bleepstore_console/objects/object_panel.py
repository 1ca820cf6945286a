"""The panel of one object, to the right of its folder. With ``full=1`` its preview fills the window."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import quote, urlencode

from bleepstore.client import Client, ClientError

from bleepstore_console.allowance import gather
from bleepstore_console.objects.csv_choices import DELIMITERS, ENCODINGS, FIELDS, CsvChoices
from bleepstore_console.objects.markdown_preview import with_html
from bleepstore_console.objects.object_properties import (
    SYSTEM_METADATA,
    Properties,
    read_tags,
    unreadable_locks,
)
from bleepstore_console.objects.object_query import object_format, object_query
from bleepstore_console.objects.object_readers import who_can_read
from bleepstore_console.objects.previews import preview
from bleepstore_console.objects.share import PERIODS
from bleepstore_console.visitor import Visitor

OF_OBJECT = ("version", "source", "sql", *FIELDS)
"""Parameters of the URL that apply only to the open object."""


@dataclass
class FailedChange:
    """A change that the server refused. The panel shows the reason, and the form as it was sent."""

    action: str = ""
    message: str = ""
    fields: Mapping[str, Any] = field(default_factory=dict)
    pairs: Sequence[tuple[str, str]] = ()
    unconfirmed: str = ""
    """The new key of a move, if the message is a warning."""


def panel_address(visitor: Visitor, bucket: str, below: str = "", **changes: str | None) -> str:
    """The URL of this page with another object in the panel, or with ``object=None`` without panel."""
    query = {**visitor.query, **dict.fromkeys(OF_OBJECT), **changes}
    given = {name: text for name, text in query.items() if text}
    path = f"/buckets/{quote(bucket, safe='')}{below}"
    return f"{path}?{urlencode(given, quote_via=quote, safe='/')}" if given else path


async def _why_refused(client: Client, bucket: str, key: str, version: str | None) -> str:
    """The server's reason for refusing a download, if it gives one. The reply to a HEAD has no message."""
    try:
        async with await client.get_object(bucket, key, version, {"range": "bytes=0-0"}):
            return ""
    except ClientError as error:
        has_reason = error.status == 403 and error.message.rstrip(".") != "Access Denied"
        return error.message if has_reason else ""


async def object_panel(visitor: Visitor, bucket: str, key: str | None) -> dict[str, Any]:
    """The values of the panel; without a key it is closed. An older version is shown if the URL names it."""
    if not key:
        return {"object": None}
    client = visitor.client
    version = visitor.query.get("version") or None
    try:
        found = await client.head_object(bucket, key, version, {"x-amz-checksum-mode": "ENABLED"})
    except ClientError as error:
        if error.status == 403:
            reason = await _why_refused(client, bucket, key, version)
            return {"object": None, "notice": f"You may not read {key}. {reason}".rstrip()}
        if error.status == 400 and not version:  # the reply to a HEAD has no error code
            return {"object": None, "notice": f"{key} cannot be shown: only its client has its key (SSE-C)."}
        if error.status in (404, 405):  # 405 is the answer for a delete marker
            return {"object": None, "notice": f"{key} is not there any more."}
        raise
    choices = CsvChoices.of(visitor.query)
    shown, tags, readers = await gather(
        preview(client, bucket, found, version, choices),
        read_tags(client, bucket, key, version),
        who_can_read(client, bucket, found, version),
    )
    if shown.is_markdown and not visitor.query.get("source"):
        shown = await with_html(visitor, bucket, key, shown)
    kept = {name: visitor.query.get(name) for name in OF_OBJECT}
    source = await object_format(found, shown, choices)
    # SelectObjectContent reads only the latest version.
    sql = None if version else await object_query(visitor, bucket, found, shown, source)
    return {
        "object": found,
        "properties": Properties(found),
        "preview": shown,
        "sql": sql,
        "csv": source if sql and source and source.type == "csv" else shown.csv,
        "csv_choices": choices,
        "encodings": ENCODINGS,
        "delimiters": DELIMITERS,
        "tags": tags,
        "unreadable_locks": await unreadable_locks(client, bucket, found, version),
        "readers": readers,
        "old_version": version,
        "serves_folder": await visitor.server.serves_folder(client),
        "failed": getattr(visitor.request.state, "failed_change", FailedChange()),
        "s3_address": f"s3://{bucket}/{key}",
        "https_address": visitor.server.endpoint(visitor.request) + quote(f"/{bucket}/{key}", safe="/-._~"),
        "share_periods": PERIODS,
        "system_metadata": SYSTEM_METADATA,
        "panel_address": lambda **changes: panel_address(visitor, bucket, **changes),
        "view_address": lambda **changes: panel_address(visitor, bucket, **kept | changes),
        "change_address": lambda change: panel_address(visitor, bucket, f"/object/{change}"),
    }
