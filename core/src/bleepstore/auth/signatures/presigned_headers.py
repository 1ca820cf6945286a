"""The headers of a presigned request that are in its query, or that its signer did not have.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/specifying-s3-c-encryption.html
("Presigned URLs and SSE-C")
"""

from __future__ import annotations

from collections.abc import Container, Iterator, Mapping

from bleepstore.errors import invalid_argument
from bleepstore.exchange import Exchange
from bleepstore.http.headers import is_header

_CUSTOMER = ("x-amz-server-side-encryption-customer", "x-amz-copy-source-server-side-encryption-customer")
_SIGNATURE_PARAMETERS = frozenset(
    f"X-Amz-{name}"
    for name in ("Algorithm", "Credential", "Date", "Expires", "Security-Token", "Signature", "SignedHeaders")
)
NO_HEADER_PARAMETERS = _SIGNATURE_PARAMETERS | {"list-type", "prefix", "x-id"}
"""Query parameters that never replace a header. Most requests have no others."""
_SIGNATURE = {*map(str.lower, _SIGNATURE_PARAMETERS), "x-amz-content-sha256", "x-amz-sdk-checksum-algorithm"}


def with_query_headers(x: Exchange) -> Mapping[str, str]:
    """The headers of a request, including those in the query of a presigned URL, which is completely signed.

    A header of the request has precedence. A name in two spellings is refused, because an authenticator might
    have read the other one. Checksums in the query are ignored: they describe the empty body that the SDK had
    when it signed. Raises S3Error InvalidArgument for a value that is not allowed in a header.
    """
    if "X-Amz-Signature" not in x.query and "AWSAccessKeyId" not in x.query:
        return x.headers
    headers = dict(x.headers)
    seen = set()
    for name, value in x.query.items():
        lower = name.lower()
        if lower.startswith("x-amz-") and lower not in _SIGNATURE and not lower.startswith("x-amz-checksum-"):
            if lower in seen or not is_header(lower, value):
                message = "A query parameter that replaces a header must be valid as a header and occur once."
                raise invalid_argument(message, name, value)
            seen.add(lower)
            headers.setdefault(lower, value.encode().decode("latin-1").strip(" \t"))
    return headers


def _query_headers(x: Exchange) -> dict[str, str]:
    """The ``x-amz-`` parameters of the query, as headers. Of two spellings of a name, the first counts."""
    return {
        name.lower(): value.encode().decode("latin-1").strip(" \t")
        for name, value in reversed(list(x.query.items()))
        if name.lower().startswith("x-amz-") and is_header(name.lower(), value)
    }


def moved_headers(x: Exchange, signed: Container[str]) -> dict[str, str]:
    """The signed headers that the request has only in its query, where aws-sdk-js 2 puts them."""
    return {
        name: value for name, value in _query_headers(x).items() if name in signed and name not in x.headers
    }


def customer_key_headers(x: Exchange, signed: Container[str]) -> Iterator[str]:
    """The headers of SSE-C that the user of a URL may add, because its signer has asked for SSE-C.

    A header has precedence over the query. So if the signer has put a value there, the header must repeat it.
    """
    query = _query_headers(x)
    for prefix in _CUSTOMER:
        algorithm = f"{prefix}-algorithm"
        if algorithm in signed or algorithm in query:
            for name in (algorithm, f"{prefix}-key", f"{prefix}-key-md5"):
                if name in x.headers and query.get(name, x.headers[name]) == x.headers[name]:
                    yield name
