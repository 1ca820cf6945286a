"""Shows a Markdown object as a document. If that fails, the page shows its source and the reason."""

from __future__ import annotations

import json
from collections.abc import AsyncIterator
from dataclasses import replace

from bleepstore.client import ClientError

from bleepstore_console.converters.pool import ConverterPool
from bleepstore_console.objects.previews import Preview
from bleepstore_console.visitor import Visitor

KEPT_PARAMETERS = ("full", "view", "sort", "order")
"""Links to other objects keep them."""


def markdown_pool() -> ConverterPool:
    return ConverterPool("bleepstore_console.objects.markdown_html", "show Markdown")


async def with_html(visitor: Visitor, bucket: str, key: str, preview: Preview) -> Preview:
    view = {name: visitor.query.get(name, "") for name in KEPT_PARAMETERS}
    request = json.dumps([preview.text, bucket, key, view]).encode()

    async def pieces() -> AsyncIterator[bytes]:
        yield request

    pool: ConverterPool = visitor.request.app.state.markdown
    try:
        html = await pool.convert(visitor.session.person, pieces(), len(request))
    except ClientError as error:
        return replace(preview, note=error.message)
    if html is None:
        return replace(preview, note="This document is too complex to be formatted, so its source is shown.")
    return replace(preview, html=html.decode())
