"""The lines about requests in the report of a failed test."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from bleepstore.terminal import printable

from bleepstore_testing.server.recorded_requests import Request

SHOWN_KEYS = 5
"""Maximum number of failed keys of a DeleteObjects."""


def report_lines(requests: Sequence[Request], with_details: int) -> list[str]:
    """A line for each request, its cause, and the details of the last ``with_details`` failed ones."""
    failed = [request for request in requests if request.error or request.reason or _failed_keys(request)]
    detailed = failed[max(len(failed) - with_details, 0) :]
    lines: list[str] = []
    for request in requests:
        reason = request.reason or ""
        cause = request.cause
        is_repeated = cause and (reason in cause or "Check your key and signing method" in reason)
        lines.append(str(replace(request, reason=None) if is_repeated else request))
        if cause:
            lines.append(f"  cause: {cause}")
        if request.details and request in detailed:
            lines += _detail_lines(request, request.details)
    return [*map(printable, lines)]


def _detail_lines(request: Request, details: Mapping[str, Any]) -> Iterator[str]:
    yield f"  request: {request.method} {details['path']}"
    for label, member in (("query", "query"), ("headers", "request_headers"), ("reply", "reply_headers")):
        if values := details[member]:
            yield f"  {label}: {', '.join(_pair(name, value) for name, value in values.items())}"
    if keys := _failed_keys(request):
        more = f" and {len(keys) - SHOWN_KEYS} more" if len(keys) > SHOWN_KEYS else ""
        yield f"  not deleted: {', '.join(keys[:SHOWN_KEYS])}{more}"


def _pair(name: str, value: str | None) -> str:
    return f"{name} (not recorded)" if value is None else f"{name}={value!r}"


def _failed_keys(request: Request) -> list[str]:
    keys = (request.details or {}).get("keys") or ()
    return [f"{entry['key']!r} ({entry['error']})" for entry in keys if entry["error"]]
