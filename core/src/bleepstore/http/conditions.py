"""Evaluates the conditions of reads, such as ``If-Match``, and parses those of writes for their commit.

Reads: RFC 9110 section 13.2.2. With ``If-Match``, ``If-Unmodified-Since`` is ignored. With ``If-None-Match``,
``If-Modified-Since`` is ignored. Dates are compared in whole seconds, and invalid dates are ignored. For copy
sources, the same four headers begin with ``x-amz-copy-source-``, and every failed condition is a 412. Writes:
https://docs.aws.amazon.com/AmazonS3/latest/userguide/conditional-requests.html
"""

from __future__ import annotations

import enum
from collections.abc import Mapping

from bleepstore.errors import S3Error
from bleepstore.http.dates import parse_http_date
from bleepstore.metadata.commands import Condition

READ_HEADERS = frozenset({"if-match", "if-none-match", "if-modified-since", "if-unmodified-since"})
COPY_HEADERS = frozenset("x-amz-copy-source-" + name for name in READ_HEADERS)


class Verdict(enum.Enum):
    """Why a conditional read returns no object. The value is the name of the header."""

    NOT_MODIFIED_ETAG = "If-None-Match"
    NOT_MODIFIED_DATE = "If-Modified-Since"
    FAILED_MATCH = "If-Match"
    FAILED_DATE = "If-Unmodified-Since"

    @property
    def not_modified(self) -> bool:
        """Whether the status for GET and HEAD is 304. Otherwise it is 412."""
        return self in (Verdict.NOT_MODIFIED_ETAG, Verdict.NOT_MODIFIED_DATE)


def etags(header: str) -> tuple[str, ...]:
    """The ETags in a header, without quotes and ``W/``. ``("*",)`` matches any ETag."""
    tags = []
    for item in header.split(","):
        tag = item.strip().removeprefix("W/")
        is_quoted = len(tag) >= 2 and tag[0] == tag[-1] == '"'
        if is_quoted:
            tag = tag[1:-1]
        if tag:
            tags.append(tag)
    return ("*",) if "*" in tags else tuple(tags)


def _matches(header: str, etag: str) -> bool:
    tags = etags(header)
    return tags == ("*",) or etag in tags


def decide(headers: Mapping[str, str], etag: str, modified: int, *, prefix: str = "") -> Verdict | None:
    """The failed condition of a read, or ``None`` if the object can be read.

    ``modified``: when the object was changed, in ms. ``prefix``: ``x-amz-copy-source-`` for a copy source.
    """
    condition_headers = COPY_HEADERS if prefix else READ_HEADERS
    if condition_headers.isdisjoint(headers):
        return None
    last_modified = modified // 1000 * 1000  # the client knows it only in whole seconds

    # These two come first, because a 412 has precedence over a 304.
    if_match = headers.get(prefix + "if-match")
    if if_match is not None:
        if not _matches(if_match, etag):
            return Verdict.FAILED_MATCH
    else:
        unmodified_since = parse_http_date(headers.get(prefix + "if-unmodified-since", ""))
        if unmodified_since is not None and last_modified > unmodified_since:
            return Verdict.FAILED_DATE

    if_none_match = headers.get(prefix + "if-none-match")
    if if_none_match is not None:
        if _matches(if_none_match, etag):
            return Verdict.NOT_MODIFIED_ETAG
    else:
        modified_since = parse_http_date(headers.get(prefix + "if-modified-since", ""))
        if modified_since is not None and last_modified <= modified_since:
            return Verdict.NOT_MODIFIED_DATE
    return None


def check_copy_source(headers: Mapping[str, str], etag: str, modified: int) -> None:
    """Check that a copy source meets ``x-amz-copy-source-if-*``. Raises S3Error PreconditionFailed."""
    verdict = decide(headers, etag, modified, prefix="x-amz-copy-source-")
    if verdict is not None:
        raise S3Error("PreconditionFailed", Condition="x-amz-copy-source-" + verdict.value)


def write_condition(headers: Mapping[str, str]) -> Condition:
    """The precondition of a write. The commit checks it.

    Raises S3Error NotImplemented for ``If-None-Match`` with a value other than ``*`` or with ``If-Match``,
    and for dates, which S3 supports only for reads. Raises InvalidArgument for ``If-Match`` without an ETag.
    """
    if READ_HEADERS.isdisjoint(headers):
        return Condition()
    for name in ("if-modified-since", "if-unmodified-since"):
        if name in headers:
            raise S3Error("NotImplemented", Header=name.title())

    if_match = headers.get("if-match")
    if_none_match = headers.get("if-none-match")
    if if_none_match is not None and etags(if_none_match) != ("*",):
        raise S3Error("NotImplemented", Header="If-None-Match")
    if if_match is not None and if_none_match is not None:
        raise S3Error("NotImplemented", Header="If-Match")

    tags = None
    if if_match is not None:
        tags = etags(if_match)
        if not tags:
            raise S3Error("InvalidArgument", ArgumentName="If-Match", ArgumentValue=if_match)
    return Condition(if_match=tags, if_none_match=if_none_match is not None)
