"""The lines of AWS's server access log.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/LogFormat.html

Programs parse the fields by position. So characters with which a client could end a field or a line are
percent-encoded, also in quoted fields.
"""

from __future__ import annotations

import re
import time
from collections.abc import Iterator
from functools import lru_cache
from urllib.parse import quote

from bleepstore.access import Identity, Scope
from bleepstore.auth.refusal_reasons import session_suffix
from bleepstore.errors import CODES
from bleepstore.exchange import EndedReply, Exchange
from bleepstore.http.connections.cycle import RequestCycle
from bleepstore.metadata import BucketRecord
from bleepstore.secret import without_customer_keys

PRINTABLE = "".join(map(chr, range(0x21, 0x7F)))
IN_WORD = PRINTABLE.replace('"', "")
"""Characters that are not encoded in a field without quotes."""
IN_QUOTES = IN_WORD + " "
_NOT_IN_WORD = re.compile(r"[^!#-~]").search
_NOT_IN_QUOTES = re.compile(r"[^ !#-~]").search
_NOT_IN_KEY = re.compile(r"[^/.~\w-]", re.ASCII).search

RESOURCES = {
    "logging": "LOGGING_STATUS",
    "policy": "BUCKETPOLICY",
    "versions": "BUCKETVERSIONS",
    "delete": "MULTI_OBJECT_DELETE",
    "uploadId": "UPLOAD",
}
"""Names of sub-resources that differ from the query parameter."""
OPERATIONS = {
    "CopyObject": "REST.COPY.OBJECT",
    "UploadPartCopy": "REST.COPY.PART",
    "UploadPart": "REST.PUT.PART",
    "PostObject": "REST.POST.OBJECT",
    "GetObjectTagging": "REST.GET.OBJECT_TAGGING",
    "PutObjectTagging": "REST.PUT.OBJECT_TAGGING",
    "DeleteObjectTagging": "REST.DELETE.OBJECT_TAGGING",
}
WRITES = frozenset({"PutObject", "PostObject", "UploadPart"})
"""Operations whose body is the object."""
BATCH_DELETE = "BATCH.DELETE.OBJECT"

_SECRET_PARAMETERS = ("X-Amz-Signature", "X-Amz-Security-Token", "Signature")


def lines(reply: EndedReply) -> Iterator[tuple[BucketRecord | str, str]]:
    """The lines for a request. Each comes with its bucket, or with the name of a bucket that was not loaded.

    The first two fields are missing: see :func:`complete`.
    """
    x = reply.exchange
    bucket: BucketRecord | str | None = x.bucket or x.bucket_name
    if bucket is None:
        return
    operation = _operation(x, reply)
    yield bucket, _line(reply, operation, x.key, _size(x, reply), x.query.get("versionId"))
    for key, version, error in getattr(x, "deletions", ()):
        status = CODES.get(error, (400,))[0] if error else 204
        yield bucket, _line(reply, BATCH_DELETE, key, None, version, (status, error))
    if x.source is not None:
        source = x.source
        size = source.object.size
        yield source.bucket, _line(reply, f"{operation}_GET", source.object.key, size, source.version)


def complete(bucket: BucketRecord, rest: str) -> str:
    """A line with the fields that depend on the bucket."""
    return f"{bucket.owner} {bucket.name} {rest}"


def _line(
    reply: EndedReply,
    operation: str,
    key: str | None,
    size: int | None,
    version: str | None,
    outcome: tuple[int, str] | None = None,
) -> str:
    x = reply.exchange
    status, error = outcome or (reply.status, x.error)
    headers = getattr(x, "headers", {})
    cipher, tls = _encryption(x)
    uri = x.raw_path + _redacted_url(f"?{x.raw_query}") if x.raw_query else x.raw_path
    if error and key:  # a link whose ``?`` was encoded has its signature in the key
        uri, key = _redacted_url(uri), _redacted_url(key)
    referer = headers.get("referer")  # the links of a presigned page send its URL
    return " ".join(
        (
            _time(x.now // 1000),
            _word(x.client),
            _word(_requester(reply.identity)),
            x.request_id,
            operation,
            "-" if key is None else _key(key),
            _quoted(f"{_word(x.method)} {_word(uri)} HTTP/1.1"),
            str(status),
            error or "-",
            str(reply.sent or "-") if outcome is None else "-",
            "-" if size is None else str(size),
            str(int(reply.seconds * 1000)),
            "-",  # the turn-around time is not measured
            _quoted(_redacted_url(referer) if referer else "-"),
            _quoted(headers.get("user-agent", "-")),
            _word(version or "-"),
            x.host_id,
            {"AWS4-HMAC-SHA256": "SigV4", "AWS": "SigV2"}.get(reply.identity.signature, "-"),
            cipher,
            _authentication_type(x, reply.identity),
            _word(headers.get("host", "-")),
            tls,
            "-",  # access point
            "-",  # whether an ACL was needed
            "-",  # region of the client
        )
    )


def _word(text: str) -> str:
    if _NOT_IN_WORD(text) is None:  # much faster than quote
        return text or "-"
    return quote(text, safe=IN_WORD, encoding="latin-1", errors="replace")


def _quoted(text: str) -> str:
    if _NOT_IN_QUOTES(text) is not None:
        text = quote(text, safe=IN_QUOTES, encoding="latin-1", errors="replace")
    return f'"{text or "-"}"'


def _key(key: str) -> str:
    return (key if _NOT_IN_KEY(key) is None else quote(key, safe="/-._~")) or "-"


@lru_cache(maxsize=16)
def _time(second: int) -> str:
    # Not strftime: its names of months depend on the locale.
    at = time.gmtime(second)
    month = "JanFebMarAprMayJunJulAugSepOctNovDec"[3 * at.tm_mon - 3 : 3 * at.tm_mon]
    clock = f"{at.tm_hour:02}:{at.tm_min:02}:{at.tm_sec:02}"
    return f"[{at.tm_mday:02}/{month}/{at.tm_year}:{clock} +0000]"


def _requester(identity: Identity) -> str:
    """The user or the account, and the name of its session. The ARN of a session would not name the user."""
    if identity.user is not None:
        return identity.user.arn + session_suffix(identity)
    return "-" if identity.account is None else identity.account.id + session_suffix(identity)


def _operation(x: Exchange, reply: EndedReply) -> str:
    if x.method == "OPTIONS":
        return "REST.OPTIONS.PREFLIGHT"
    if getattr(x, "is_website", False):
        return f"WEBSITE.{_word(x.method)}.OBJECT"
    if not reply.operation:
        return f"REST.{_word(x.method)}.{'BUCKET' if x.key is None else 'OBJECT'}"
    row = x.operation
    return _operation_name(row.name, row.method, row.scope, row.query)


@lru_cache(maxsize=256)
def _operation_name(operation: str, method: str, scope: Scope, query: tuple[str, ...]) -> str:
    if operation in OPERATIONS:
        return OPERATIONS[operation]
    resource = "OBJECT" if scope is Scope.OBJECT else "BUCKET"
    if query and "=" not in query[0]:
        words = re.sub(r"(?<=[a-z])(?=[A-Z])", "_", query[0]).replace("-", "_").upper()
        resource = RESOURCES.get(query[0], words)
    return f"REST.{method}.{resource}"


def _size(x: Exchange, reply: EndedReply) -> int | None:
    if reply.operation in WRITES:
        return reply.received if reply.status < 300 else None
    if x.source is not None:
        return x.source.object.size
    return None if x.object is None else x.object.size


def _authentication_type(x: Exchange, identity: Identity) -> str:
    if identity.anonymous:
        return "-"
    return "AuthHeader" if "authorization" in x.headers else "QueryString"


def _encryption(x: Exchange) -> tuple[str, str]:
    """Cipher suite and TLS version of the connection."""
    if isinstance(x.sender, RequestCycle):
        tls = x.sender.tls
        if tls is not None:
            return x.sender.cipher, f"TLSv{tls[0]}"
    return "-", "-"


def _encoded_or_not(name: str) -> str:
    """An expression for a name. The server also accepts it with percent-encoded characters."""
    return "".join(f"(?:{c}|%{ord(c.lower()):x}|%{ord(c.upper()):x})" for c in name)


_SECRET_PARAMETER = re.compile(
    rf"(?i)((?:[?&;]|%3F|%26)(?:{'|'.join(map(_encoded_or_not, _SECRET_PARAMETERS))})(?:=|%3D))[^&]*"
)
"""A parameter after ``?`` or ``&``, after the ``&amp;`` of HTML, or in a URL that is itself a parameter."""


def _redacted_url(url: str) -> str:
    """Replace signatures, session tokens and keys of SSE-C, so that readers of a log cannot use the URL."""
    return without_customer_keys(_SECRET_PARAMETER.sub(r"\1REDACTED", url))
