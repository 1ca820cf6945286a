"""Signed headers that proxies change or drop without changing the meaning of the request."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from itertools import product


def original_values(headers: Mapping[str, str], signed: Collection[str]) -> dict[str, tuple[str, ...]]:
    """The values that the client may have signed, for each header that a proxy may have changed."""
    values: dict[str, tuple[str, ...]] = {}
    encoding = headers.get("accept-encoding", "")
    if "accept-encoding" in signed and encoding != "identity":
        values["accept-encoding"] = (encoding, "identity")
    # Proxies in Go drop a length of 0. A request with neither header has no body (RFC 9112 section 6.3).
    has_no_body = "content-length" not in headers and "transfer-encoding" not in headers
    if "content-length" in signed and has_no_body:
        values["content-length"] = ("0",)
    # A proxy may answer the expectation itself, and its value has any case (RFC 9110 section 10.1.1).
    if "expect" in signed and "expect" not in headers:
        values["expect"] = ("100-continue", "100-Continue")
    return values


def header_readings(headers: Mapping[str, str], signed: Collection[str]) -> Iterator[Mapping[str, str]]:
    """The headers as they arrived, and then as they may have been before a proxy."""
    yield headers
    originals = original_values(headers, signed)
    for values in product(*originals.values()):
        reading = {**headers, **dict(zip(originals, values, strict=True))}
        if reading != headers:
            yield reading
