"""The cause for a presigned link that was damaged on its way. It quotes only the names of parameters."""

from __future__ import annotations

import re

from bleepstore.exchange import Exchange

from bleepstore_admin.tracing.cause_text import listed

_REQUIRED = (
    tuple(
        f"X-Amz-{name}"
        for name in ("Algorithm", "Credential", "Date", "Expires", "SignedHeaders", "Signature")
    ),
    ("AWSAccessKeyId", "Expires", "Signature"),
)
"""The parameters of a link in Signature Version 4 and 2."""
_NAME = f"(?:{'|'.join(name for names in _REQUIRED for name in names)})"
_HTML = "It was escaped for HTML: unescape it, or escape it only once."
_JSON = "It was copied from JSON: parse the JSON, for example with jq -r."
_URL = "It was URL-encoded again: use it exactly as it was signed."
_DAMAGES = (
    (re.compile(f"%(?:25)?3[Ff]{_NAME}"), "%3F", "?", _URL),
    (re.compile(f"amp(?:;|%3[Bb]){_NAME}"), "&amp;", "&", _HTML),
    (re.compile(f"u0026{_NAME}"), "\\u0026", "&", _JSON),
    (re.compile(f"%(?:25)?26{_NAME}"), "%26", "&", _URL),
    (re.compile(f"[?&]{_NAME}%(?:25)?3[Dd]"), "%3D", "=", _URL),
    (re.compile(rf"[?&]{_NAME}(?:\\|%5[Cc])u003[Dd]"), "\\u003d", "=", _JSON),
)
_SEARCHED = 8192
"""Characters of the path and the query."""


def damaged_link(x: Exchange) -> str:
    """The cause, or an empty text if the request has a complete signature or no part of a link."""
    query = getattr(x, "query", {})  # a request that could not be parsed has no query and no headers
    if getattr(x, "is_website", False) or "authorization" in getattr(x, "headers", ("authorization",)):
        return ""
    if any(all(name in query for name in names) for names in _REQUIRED):
        return ""
    target = f"{x.raw_path}?{x.raw_query}"[:_SEARCHED]
    for pattern, sent, signed, remedy in _DAMAGES:
        if pattern.search(target):
            return f"The link is damaged: it has `{sent}` in place of `{signed}`. {remedy}"
    for names in _REQUIRED:
        if any(name in query for name in names):
            if len(query) == 1:
                return "The link is damaged: it ends before its first `&`. In a shell, put it in quotes."
            missing = listed([name for name in names if name not in query])
            return f"The link is damaged: it lacks {missing}. Use the whole link, as it was signed."
    return ""
