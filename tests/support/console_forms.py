"""Sends the console's forms for bucket settings as a browser does: with the digest from their page."""

from __future__ import annotations

import re

import httpx


def send_settings(console: httpx.Client, bucket: str, tab: str, **fields: object) -> httpx.Response:
    """Open a tab, send the fields to it, and return the page that follows."""
    path = f"/buckets/{bucket}/settings/{tab}"
    pages = console.get(path).text + console.get(path, params={"edit": "1"}).text
    digest = re.search('name="seen" value="([^"]+)"', pages)
    form = fields if digest is None else {"seen": digest[1], **fields}
    return console.post(path, data=form, follow_redirects=True)
