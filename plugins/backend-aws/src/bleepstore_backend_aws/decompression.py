"""Reads objects with ``Content-Encoding: gzip`` as they are stored, from services that decompress them.

Cloudflare R2 decompresses such an object unless the request accepts gzip, and then sends no Content-Length.
But if a request accepts gzip, it may compress other objects. So only a second request accepts it.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

WEAK = "W/"
"""The beginning of the ETag of a reply that need not have the stored bytes (RFC 9110, section 8.8.1)."""
_ACCEPT_GZIP = "BleepStoreAcceptGzip"
"""A custom parameter of GetObject and HeadObject."""


def accept_gzip_on_request(client: Any) -> None:
    """Prepare a client for :func:`as_stored`."""
    for operation in ("GetObject", "HeadObject"):
        client.meta.events.register(f"before-parameter-build.s3.{operation}", _take_parameter)
    # The header is added after the signature, because Cloudflare's proxy rewrites it.
    client.meta.events.register_last("request-created.s3", _add_header)


def as_stored(call: Callable[..., Any], arguments: Mapping[str, Any]) -> dict[str, Any]:
    """Call GetObject or HeadObject. If the service does not send the stored bytes, the reply has no size."""
    reply: dict[str, Any] = call(**arguments)
    if not _may_be_transformed(reply):
        return reply
    if "Body" in reply:
        reply["Body"].close()
    second: dict[str, Any] = call(**arguments, **{_ACCEPT_GZIP: True})
    if _is_weak(second) and second.get("ContentEncoding") != reply.get("ContentEncoding"):
        # The service may have compressed it for this reply.
        second.pop("ContentLength", None)
        second["ContentEncoding"] = reply.get("ContentEncoding")
    return second


def _may_be_transformed(reply: Mapping[str, Any]) -> bool:
    return "ContentLength" not in reply or _is_weak(reply)


def _is_weak(reply: Mapping[str, Any]) -> bool:
    return str(reply.get("ETag")).startswith(WEAK)


def _take_parameter(params: dict[str, Any], context: dict[str, Any], **_: Any) -> None:
    if params.pop(_ACCEPT_GZIP, False):
        context[_ACCEPT_GZIP] = True


def _add_header(request: Any, **_: Any) -> None:
    if _ACCEPT_GZIP in request.context:
        request.headers["Accept-Encoding"] = "gzip"
