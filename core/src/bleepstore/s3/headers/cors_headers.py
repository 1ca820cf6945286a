"""Cross-origin resource sharing (CORS): replies to preflight requests, and headers for other replies.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/cors.html and the Fetch standard.
The first rule of the bucket that allows the origin, the method and (for a preflight) all headers applies.
Requests that have no bucket with rules follow ``server.cors_origins``.
``Vary`` names the request headers on which a reply depends, so that caches do not use it for another origin.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import lru_cache

from bleepstore._values import HashableValue
from bleepstore.auth.refusal_reasons import keep_evidence
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Reply
from bleepstore.xml import read, shapes

CORS_DOCUMENT = "cors"
"""Name of a bucket's CORS document."""
METHODS = frozenset({"GET", "PUT", "HEAD", "POST", "DELETE"})
VARY = "Origin, Access-Control-Request-Headers, Access-Control-Request-Method"
MAX_HEADERS = 256
"""Maximum number of headers in a preflight. No request has more."""
EXPOSED = (
    "Accept-Ranges, Content-Disposition, Content-Encoding, Content-Range, Date, ETag, Location, Retry-After, "
    "x-amz-bucket-region, x-amz-delete-marker, x-amz-request-id, x-amz-version-id, *"
)
"""The headers exposed to ``server.cors_origins``. Browsers ignore ``*`` if a request has credentials."""


class Patterns:
    """Texts with at most one ``*``, which matches any characters.

    Anybody can send a preflight with hundreds of headers, and a rule may have a thousand patterns. So
    patterns are looked up by the text before the ``*``, and a header is not compared with all of them.
    """

    __slots__ = ("_ends", "_exact", "_lengths", "texts")

    def __init__(self, patterns: Iterable[str]) -> None:
        self.texts = tuple(patterns)
        self._exact: set[str] = set()
        self._ends: dict[str, tuple[str, ...]] = {}
        """The texts after the ``*``, by the text before it."""
        for start, star, end in (pattern.partition("*") for pattern in self.texts):
            if star:
                self._ends[start] = (*self._ends.get(start, ()), end)
            else:
                self._exact.add(start)
        self._lengths = sorted({len(start) for start in self._ends})

    def match(self, text: str) -> bool:
        """Whether one of the patterns matches the whole ``text``."""
        return text in self._exact or any(
            text[size:].endswith(self._ends.get(text[:size], ())) for size in self._lengths
        )


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class ParsedCorsRule(HashableValue):
    origins: Patterns
    any_origin: bool
    """Whether ``*`` is one of the origins."""
    methods: tuple[str, ...]
    headers: Patterns
    exposed: tuple[str, ...]
    max_age: int | None

    def allows(self, origin: str, method: str, headers: tuple[str, ...] = ()) -> bool:
        """Whether a page of ``origin`` may send ``method`` with ``headers`` (lower-case names)."""
        return (
            method in self.methods
            and (self.any_origin or self.origins.match(origin))
            and all(map(self.headers.match, headers))
        )

    def reply_headers(self, origin: str, headers: tuple[str, ...] = ()) -> dict[str, str]:
        result = {"access-control-allow-origin": "*" if self.any_origin else origin}
        if not self.any_origin:
            result["access-control-allow-credentials"] = "true"
        result["access-control-allow-methods"] = ", ".join(self.methods)
        if headers:
            result["access-control-allow-headers"] = ", ".join(headers)
        if self.exposed:
            result["access-control-expose-headers"] = ", ".join(self.exposed)
        if self.max_age is not None:
            result["access-control-max-age"] = str(self.max_age)
        return result


@lru_cache(maxsize=256)
def rules(document: bytes) -> tuple[ParsedCorsRule, ...]:
    """The rules of a stored document."""
    return tuple(_compile(rule) for rule in read(shapes.CORSConfiguration, document).cors_rules)


def _compile(rule: shapes.CORSRule) -> ParsedCorsRule:
    return ParsedCorsRule(
        origins=Patterns(rule.allowed_origins),
        any_origin="*" in rule.allowed_origins,
        methods=rule.allowed_methods,
        headers=Patterns(name.lower() for name in rule.allowed_headers),
        exposed=rule.expose_headers,
        max_age=rule.max_age_seconds,
    )


async def _document(x: Exchange) -> bytes | None:
    """The CORS document of the requested bucket; ``None`` if there is no bucket or no document."""
    if x.bucket_name is None:
        return None
    metadata = x.services.metadata
    bucket = await metadata.bucket(x.bucket_name)
    if bucket is None or CORS_DOCUMENT not in bucket.documents:
        return None
    return await metadata.bucket_document(bucket.id, CORS_DOCUMENT)


def _default_headers(x: Exchange, origin: str) -> dict[str, str]:
    """The headers that allow ``origin`` if it is in ``server.cors_origins``; otherwise none."""
    from bleepstore.http.wildcards import wildcard  # here, because only browsers send an origin

    if not any(wildcard(pattern).matches(origin) for pattern in x.services.settings.server.cors_origins):
        return {}
    return {"access-control-allow-origin": origin, "access-control-allow-credentials": "true", "vary": VARY}


async def allows_origin(x: Exchange, origin: str) -> bool:
    """Whether a rule of the bucket allows a page of ``origin`` to send this request."""
    document = await _document(x)
    return document is not None and any(rule.allows(origin, x.method) for rule in rules(document))


async def origin_headers(x: Exchange) -> Mapping[str, str]:
    """The CORS headers for the reply to a request with an ``Origin``. Errors have them too.

    As on S3, ``Access-Control-Request-Method`` replaces the method of the request, as in a preflight.
    """
    document = await _document(x)
    origin = x.headers["origin"]
    if document is None:
        if allowed := _default_headers(x, origin):
            return {**allowed, "access-control-expose-headers": EXPOSED}
        return {"vary": VARY} if x.services.settings.server.cors_origins else {}
    method = x.headers.get("access-control-request-method") or x.method
    for rule in rules(document):
        if rule.allows(origin, method):
            return {**rule.reply_headers(origin), "vary": VARY}
    return {"vary": VARY}


async def preflight(x: Exchange) -> Reply:
    """The reply to OPTIONS, which needs no signature. Raises S3Error BadRequest, AccessForbidden."""
    headers = x.headers
    origin = headers.get("origin")
    if not origin:
        raise S3Error("BadRequest", "Insufficient information. Origin request header needed.")
    method = headers.get("access-control-request-method")
    if method not in METHODS:
        keep_evidence(x, ((), (), MAX_HEADERS))
        message = f"Invalid Access-Control-Request-Method: {method[:64] if method else 'null'}"
        raise S3Error("BadRequest", message)
    kind = "BUCKET" if x.key is None else "OBJECT"
    listed = headers.get("access-control-request-headers", "").split(",")
    names = tuple(dict.fromkeys(name for item in listed if (name := item.strip().lower())))
    document = await _document(x)
    if document is None and not x.services.settings.server.cors_origins:
        keep_evidence(x, ((), names, MAX_HEADERS))
        message = "CORSResponse: CORS is not enabled for this bucket."
        raise S3Error("AccessForbidden", message, Method=method, ResourceType=kind)
    if document is None and len(names) <= MAX_HEADERS and (allowed := _default_headers(x, origin)):
        allowed["access-control-allow-methods"] = method
        return Reply(headers=allowed | ({"access-control-allow-headers": ", ".join(names)} if names else {}))
    for rule in rules(document) if document is not None and len(names) <= MAX_HEADERS else ():
        if rule.allows(origin, method, names):
            return Reply(headers={**rule.reply_headers(origin, names), "vary": VARY})
    keep_evidence(x, (() if document is None else rules(document), names, MAX_HEADERS))
    raise S3Error(
        "AccessForbidden",
        "CORSResponse: This CORS request is not allowed. This is usually because the evalution of Origin, "
        "request method / Access-Control-Request-Method or Access-Control-Request-Headers are not "
        "whitelisted by the resource's CORS spec.",
        headers={"vary": VARY},
        Method=method,
        ResourceType=kind,
    )
