"""Evaluates the conditions of policies as MinIO does.

MinIO takes some values from the wrong place: from a header that the client chooses, or not from the body.
Such a key has two *readings*, MinIO's value and the true one. An allow needs the condition to hold for both,
and a deny for either of them. Operators and keys that MinIO does not have keep AWS's rules.

The rules come from running MinIO (the differential test in ``tests/features/from_minio``).
"""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import lru_cache
from itertools import islice
from typing import Any, TypeAlias
from urllib.parse import parse_qsl, unquote

from bleepstore.dialects import ConditionValue, PolicyCondition
from bleepstore.exchange import Access

from bleepstore_minio_compat.dialect.key_spelling import stored_key
from bleepstore_minio_compat.dialect.root_holder import ROOT_HOLDER

_Readings: TypeAlias = tuple[ConditionValue, ...]
_Read: TypeAlias = Callable[[Access, ConditionValue, str], _Readings]
"""The arguments are the access, the value by AWS's rules, and the name of the tag in the key."""

_COPY_SOURCE = "s3:x-amz-copy-source"
_REQUEST_TAG = "s3:requestobjecttag/"
_TAG_KEYS = "s3:requestobjecttagkeys"
_LOADS_TAGS = frozenset({"GetObject", "GetPart", "HeadObject", "GetObjectTagging", "DeleteObjectTagging"})
"""Only these operations give conditions the stored tags of their object."""
_COPIES = frozenset({"CopyObject", "UploadPartCopy"})
_NO_LISTING = "none"
"""``s3:max-keys`` of a question whether a bucket or key exists. A policy must name it to allow that."""
_INTEGER = re.compile(r"[+-]?[0-9]{1,18}")
_DATE = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,9})?(Z|[+-]\d\d:\d\d)")
_FORWARDED_FOR = re.compile(r'for="?([^";, ]+)', re.IGNORECASE)
_WITH_PORT = re.compile(r"\[(.*)\](?::\d+)?|([^:]*):\d+")
_MAX_TAGS = 11
"""How many tags are read."""
_MAX_HOPS = 256
"""How many characters of a forwarding header are read."""


def condition_holds(condition: PolicyCondition, value: ConditionValue, access: Access) -> bool:
    """Whether a condition holds at MinIO. See :meth:`bleepstore.dialects.Dialect.condition_holds`."""
    name, _, tag = condition.key.partition("/")
    read = _KEYS.get(name)
    is_unknown = condition.operator.startswith("Arn") or (
        condition.if_exists and condition.operator != "NumericGreaterThan"
    )
    if read is None or is_unknown or access.identity.service is not None:
        return condition.holds_for(value)
    if name == "s3:max-keys" and value == _NO_LISTING and condition.operator != "StringEquals":
        value = None
    # MinIO does not read the body of PutObjectLegalHold.
    is_given = (
        condition.key in (access.facts or ()) and access.exchange.operation.name != "PutObjectLegalHold"
    )
    if name == _COPY_SOURCE and not is_given and access.exchange.operation.name in _COPIES:
        results = _of_copy_source(condition, access)
    else:
        readings = (value,) if is_given else read(access, value, tag)
        results = [_holds(condition, reading) for reading in readings]
    return all(results) if condition.allow else any(results)


def caller_name(access: Access) -> str:
    """The name of the user. For the service accounts of the root user, it is the root user's access key."""
    identity = access.identity
    if identity.user is None:
        return identity.access_key
    is_of_root = identity.user.name == ROOT_HOLDER
    return access.exchange.services.settings.auth.access_key if is_of_root else identity.user.name


def iam_conditions(block: Any) -> Any:
    """A ``Condition`` in a form that IAM accepts. It is not checked: the kernel does that."""
    if not isinstance(block, dict) or not all(isinstance(keys, dict) and keys for keys in block.values()):
        return block
    rewritten: dict[str, dict[str, Any]] = {}
    for operator, keys in block.items():
        for key, values in keys.items():
            name = operator
            if operator in ("ForAnyValue:Null", "ForAllValues:Null"):
                name = "Null"
            elif key.lower() == _TAG_KEYS and operator.startswith("String") and "IfExists" not in operator:
                name = f"ForAnyValue:{operator}"
            # If the key is taken, the original stays, so that no condition is lost.
            is_taken = key in block.get(name, ()) or key in rewritten.get(name, ())
            rewritten.setdefault(operator if is_taken else name, {})[key] = values
    return rewritten


def _holds(condition: PolicyCondition, value: ConditionValue) -> bool:
    values = () if value is None else (value,) if isinstance(value, str) else value
    if condition.operator == "Null":
        return condition.holds_for(values[0] if values else None)
    if condition.operator.startswith(("Numeric", "Date")):
        # Set operators have no effect, and a missing or invalid value fails a negated comparison too.
        if not values:
            return condition.if_exists
        form = _INTEGER if condition.operator.startswith("Numeric") else _DATE
        return bool(form.fullmatch(values[0])) and condition.matches(values[0]) is not condition.negated
    # A negation applies to the whole set, not to each value.
    return (all if condition.match_all else any)(map(condition.matches, values)) is not condition.negated


def _of_copy_source(condition: PolicyCondition, access: Access) -> list[bool]:
    # MinIO compares the header as it was sent: `/BUCKET/KEY` does not match `BUCKET/*`.
    header = access.exchange.headers.get("x-amz-copy-source", "")
    bucket, _, key = unquote(header.partition("?")[0]).removeprefix("/").partition("/")
    if not condition.operator.startswith("String"):
        return [_holds(condition, header)]
    texts = condition.matching_texts(header.removeprefix("/"))
    is_match = any(text.startswith("/") is header.startswith("/") for text in texts)
    return [is_match is not condition.negated, _holds(condition, f"{bucket}/{stored_key(key)}")]


# --- the readings of each key -----------------------------------------------------------------------


def _as_on_aws(access: Access, value: ConditionValue, _: str) -> _Readings:
    return (value,)


def _with_true_value(at_minio: ConditionValue, value: ConditionValue) -> _Readings:
    return (at_minio,) if value is None or value == at_minio else (at_minio, value)


def _as_text(access: Access, value: ConditionValue, _: str) -> _Readings:
    # The value of a header is UTF-8, and empty if the header is missing.
    text = value if isinstance(value, str) else ""
    return (text if text.isascii() else text.encode("latin-1", "replace").decode(errors="replace"),)


def _user_name(access: Access, value: ConditionValue, _: str) -> _Readings:
    return (caller_name(access),)  # MinIO's users have no other id


def _principal_type(access: Access, value: ConditionValue, _: str) -> _Readings:
    identity = access.identity
    if identity.user is None:
        return (value,)
    if identity.user.name == ROOT_HOLDER:
        return ("Account",)
    is_service_account = identity.access_key not in ("", identity.user.name)
    return ("AssumedRole" if is_service_account or identity.session is not None else value,)


def _source_ip(access: Access, value: ConditionValue, _: str) -> _Readings:
    # MinIO believes every forwarding header. Behind a proxy, a policy must not see only the proxy.
    headers = access.exchange.headers
    address = (headers.get("x-forwarded-for") or headers.get("x-real-ip", ""))[:_MAX_HOPS].partition(",")[0]
    if not address and (forwarded := _FORWARDED_FOR.search(headers.get("forwarded", "")[:_MAX_HOPS])):
        address = forwarded[1]
    if with_port := _WITH_PORT.fullmatch(address):
        address = with_port[1] or with_port[2]
    return _with_true_value(address.strip(), value) if address else (value,)


def _header(name: str) -> _Read:
    # MinIO reads the header for all actions, but reads no field of a form.

    def read(access: Access, value: ConditionValue, _: str) -> _Readings:
        x = access.exchange
        sent = None if x.operation.name == "PostObject" else x.headers.get(name)
        return _with_true_value(sent, value) if access.upload is None else (sent,)

    return read


def _listed(of_buckets: str | None) -> _Read:
    def read(access: Access, value: ConditionValue, _: str) -> _Readings:
        is_filter = access.exchange.operation.name == "ListBuckets" and access.bucket is not None
        return (of_buckets if is_filter else value,)

    return read


def _signature_age(access: Access, value: ConditionValue, _: str) -> _Readings:
    # MinIO knows it only for Version 4, and not before it authorizes an upload.
    x = access.exchange
    is_known = "X-Amz-Date" in x.query and x.operation.name not in ("PutObject", "UploadPart")
    return _with_true_value(value if is_known else None, value)


def _payload(access: Access, value: ConditionValue, _: str) -> _Readings:
    return (access.exchange.headers.get("x-amz-content-sha256"),)


def _remaining_days(access: Access, value: ConditionValue, _: str) -> _Readings:
    return _with_true_value(None, value)  # only PutObjectRetention has the key, among its facts


def _version_id(access: Access, value: ConditionValue, _: str) -> _Readings:
    # A copy has the version of its source. MinIO does not read the versions of DeleteObjects.
    x = access.exchange
    version = x.query.get("versionId", "")
    if x.operation.name in _COPIES:
        version = version or x.headers.get("x-amz-copy-source", "").partition("?versionId=")[2]
    return _with_true_value(version, access.version)


@lru_cache(maxsize=16)
def _read_tags(text: str) -> dict[str, str]:
    parts = islice(filter(None, text.encode("latin-1").decode(errors="replace").split("&")), _MAX_TAGS)
    return dict(parse_qsl("&".join(parts), keep_blank_values=True))


def _stored_tags(access: Access) -> dict[str, str]:
    tags = None if access.object is None else access.object.properties.tags
    return _read_tags(tags.decode()) if tags else {}


def _tags(access: Access) -> dict[str, str]:
    # MinIO has one set of tags for all three keys.
    x = access.exchange
    if x.operation.name == "PutObjectTagging" and access.facts is not None:
        return {key.removeprefix(_REQUEST_TAG): tag or "" for key, tag in access.facts.items()}
    if x.operation.name in _LOADS_TAGS and (stored := _stored_tags(access)):
        return stored
    has_header = x.operation.name not in ("PostObject", "RenameObject")
    return _read_tags(x.headers.get("x-amz-tagging", "")) if has_header else {}


def _existing_tag(access: Access, value: ConditionValue, name: str) -> _Readings:
    if access.object is None:
        return (_tags(access).get(name),)
    stored = _stored_tags(access).get(name)
    if access.exchange.operation.name == "PutObjectTagging" and access.facts is None:
        return (stored,)  # the server asks again when it has read the body
    return (_tags(access).get(name), stored)


def _request_tag(access: Access, value: ConditionValue, name: str) -> _Readings:
    return _with_true_value(_tags(access).get(name), value)


def _request_tag_keys(access: Access, value: ConditionValue, _: str) -> _Readings:
    return _with_true_value(tuple(_tags(access)) or None, value)


_SSE = "x-amz-server-side-encryption"
_HEADERS = (
    *(_SSE, f"{_SSE}-aws-kms-key-id", f"{_SSE}-customer-algorithm"),
    *("x-amz-metadata-directive", "x-amz-storage-class"),
)
_OF_LOCKS = ("object-lock-mode", "object-lock-retain-until-date", "object-lock-legal-hold")
_KEYS: dict[str, _Read] = {
    **dict.fromkeys(("aws:currenttime", "aws:epochtime", "aws:securetransport"), _as_on_aws),
    **dict.fromkeys(("s3:locationconstraint", _COPY_SOURCE), _as_on_aws),
    **dict.fromkeys(("aws:referer", "aws:useragent", "s3:authtype", "s3:signatureversion"), _as_text),
    **dict.fromkeys(("aws:username", "aws:userid"), _user_name),
    "aws:principaltype": _principal_type,
    "aws:sourceip": _source_ip,
    "s3:signatureage": _signature_age,
    "s3:x-amz-content-sha256": _payload,
    "s3:prefix": _listed(""),
    "s3:delimiter": _listed("/"),
    "s3:max-keys": _listed(None),
    "s3:versionid": _version_id,
    "s3:existingobjecttag": _existing_tag,
    "s3:requestobjecttag": _request_tag,
    _TAG_KEYS: _request_tag_keys,
    "s3:object-lock-remaining-retention-days": _remaining_days,
    **{f"s3:{name}": _header(name) for name in _HEADERS},
    **{f"s3:{name}": _header(f"x-amz-{name}") for name in _OF_LOCKS},
}
"""The keys that MinIO has, in lower case."""
