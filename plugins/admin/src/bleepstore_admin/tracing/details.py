"""The path, the query and the headers of a request and its reply, without secrets.

A value is recorded only if its name is allowed, so the credentials of a proxy or an application are not.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from itertools import islice
from json.encoder import encode_basestring_ascii

from bleepstore.admin_calls import Json
from bleepstore.auth.signatures.canonical import ALGORITHM
from bleepstore.auth.signatures.signers import signing_access_key
from bleepstore.exchange import Exchange, Reply

from bleepstore_admin.request_log.link_secrets import redacted

MAX_NAMES = 60
"""Maximum number of names in the query, and in each set of headers."""
MAX_NAME = 64
"""Maximum characters of a name."""
MAX_VALUE = 1024
"""Maximum characters of a value."""
MAX_VALUES_BYTES = 4096
"""After this many bytes of JSON, values are cut to MIN_VALUE characters."""
MAX_KEYS_BYTES = 40_000
"""After this many bytes of JSON, keys are only counted."""
MIN_VALUE = 16
_HEADER_NAMES = """
accept accept-encoding accept-ranges allow amz-sdk-invocation-id amz-sdk-request cache-control connection
content-disposition content-encoding content-language content-length content-md5 content-range content-type
date etag expect expires forwarded host if-match if-modified-since if-none-match if-range if-unmodified-since
last-modified location origin range retry-after transfer-encoding user-agent vary via
x-bleepstore-consistency x-forwarded-for x-forwarded-host x-forwarded-port x-forwarded-prefix
x-forwarded-proto x-real-ip
"""
_PARAMETER_NAMES = """
action annotation-prefix annotationname bucket-region content-md5 content-type continuation-token delimiter
encoding-type expires fetch-owner id key-marker list-type marker max-annotation-results max-buckets max-keys
max-parts max-uploads metadata part-number-marker partnumber prefix select-type start-after upload-id-marker
uploadid version version-id-marker versionid x-id
"""
_HEADERS = frozenset(_HEADER_NAMES.split())
_PARAMETERS = frozenset(_PARAMETER_NAMES.split())
_SECRET_NAME = re.compile(
    "token|signature|customer-key|secret|passw|mfa|credential|authorization|auth$|cookie|api.?key"
)
_SCOPE = re.compile(r"(.*?)(/[0-9]{8}/[\w-]{0,32}/[\w-]{1,32}/aws4_request)?", re.S)
_AWS_KEY = re.compile("A[KS]IA[A-Z0-9]{12,20}")


def request_details(x: Exchange, reply_headers: Mapping[str, str]) -> Json:
    """The member ``details`` of ListRequests. A value is ``None`` if it may not be recorded."""
    # A request that could not be parsed has no headers and no query.
    query = getattr(x, "query", {})
    headers = getattr(x, "headers", {})
    deletions = getattr(x, "deletions", None)
    keys = None if deletions is None else _first_keys(deletions)
    return {
        "path": shortened(redacted(_decoded(x.root_path + x.raw_path)), 3 * MAX_VALUE),
        "query": _bounded((name, _parameter(x, name, value)) for name, value in query.items()),
        "request_headers": _bounded((name, header(x, name, value)) for name, value in headers.items()),
        "reply_headers": _bounded((name, header(x, name, value)) for name, value in reply_headers.items()),
        "keys": keys,
        "more_keys": len(deletions or ()) - len(keys or ()),
    }


def headers_of(reply: Reply) -> Mapping[str, str]:
    """The headers of a reply, with the length of its body."""
    length = len(reply.body) if reply.length is None and isinstance(reply.body, bytes) else reply.length
    return {**reply.headers, "content-length": str(length)} if length else reply.headers


def header(x: Exchange, name: str, value: str) -> str | None:
    """The value of a header as it may be recorded, or ``None``. ``name`` is in lower case."""
    if name == "authorization":
        return _authorization(x, value)
    if name == "location":  # the address of an application, with its own parameters
        value = value.partition("?")[0]
    is_allowed = name in _HEADERS or name.startswith("access-control-") or _is_public_of_aws(name)
    return redacted(_decoded(value)) if is_allowed else None


def shown_key(access_key: str) -> str:
    """An unknown access key as it may be recorded. It can be a secret key, because people swap the two."""
    if _AWS_KEY.fullmatch(access_key):
        return access_key
    return f"{access_key[: min(4, len(access_key) - 1)]}…"


def shortened(text: str, length: int) -> str:
    return text if len(text) <= length else f"{text[: length - 1]}…"


def _parameter(x: Exchange, name: str, value: str) -> str | None:
    name = name.lower()
    if name in ("x-amz-credential", "awsaccesskeyid"):
        return _credential(x, value)
    is_allowed = not value or name in _PARAMETERS or name.startswith("response-") or _is_public_of_aws(name)
    return redacted(value) if is_allowed else None


def _is_public_of_aws(name: str) -> bool:
    return name.startswith("x-amz-") and not _SECRET_NAME.search(name)


def _authorization(x: Exchange, value: str) -> str | None:
    """The header without its signature. Schemes other than Version 4 can have passwords."""
    fields = re.match(f"{ALGORITHM} Credential=([^,]*), ?SignedHeaders=([a-z0-9;_-]*),", value)
    return fields and f"{ALGORITHM} Credential={_credential(x, fields[1])}, SignedHeaders={fields[2]}"


def _credential(x: Exchange, credential: str) -> str:
    """An access key with its scope. The key is complete only if it exists."""
    parts = _SCOPE.fullmatch(credential[:MAX_VALUE])
    assert parts is not None
    access_key = parts[1]
    scope = parts[2] or ""
    has_signed = hasattr(x, "authentication") and access_key == signing_access_key(x.identity)
    if not has_signed and x.error != "SignatureDoesNotMatch":
        access_key = shown_key(access_key)
    return access_key + scope


def _decoded(value: str) -> str:
    return value if value.isascii() else value.encode("latin-1", "replace").decode(errors="replace")


def _bounded(pairs: Iterable[tuple[str, str | None]]) -> dict[str, str | None]:
    recorded: dict[str, str | None] = {}
    left = MAX_VALUES_BYTES
    for name, value in islice(pairs, MAX_NAMES + 1):
        if len(recorded) == MAX_NAMES:
            recorded["…"] = None
            break
        if value:
            value = shortened(value, MAX_VALUE if left > 0 else MIN_VALUE)
            left -= len(encode_basestring_ascii(value))
        name, is_encoded, _ = name.partition("=")  # with an encoded ``=``, the name has the value
        recorded[shortened(redacted(name) + ("=…" if is_encoded else ""), MAX_NAME)] = value
    return recorded


def _first_keys(deletions: Iterable[tuple[str, str | None, str]]) -> list[Json]:
    keys = list[Json]()
    left = MAX_KEYS_BYTES
    for key, version, error in deletions:
        key, version = shortened(redacted(key), MAX_VALUE), version and shortened(version, MAX_NAME)
        left -= len(encode_basestring_ascii(key + (version or "")))
        if left < 0:
            break
        keys.append({"key": key, "version": version, "error": error or None})
    return keys
