"""Random policies in MinIO's language, about the buckets and objects of ``generated_requests``."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from random import Random
from typing import Any, TypeAlias

Statement: TypeAlias = dict[str, Any]
Policies: TypeAlias = dict[str, list[Statement]]
"""The statements of each holder: ``user`` and ``second`` are policies of the user; ``group``, ``key``,
``root-key`` and ``session`` belong to these; ``data`` and ``flat`` are the policies of these buckets."""

S3 = "arn:aws:s3:::"
BUCKETS = ("data", "flat")
"""The first has versions and object lock."""
NAMED = ("user", "second", "group")
"""The holders with a named policy. MinIO accepts ``NotAction`` only from them."""
EVERYTHING: Statement = {"Effect": "Allow", "Action": ["s3:*"], "Resource": [f"{S3}*"]}

_COMMON = "GetObject PutObject DeleteObject ListBucket"
_OTHERS = """
GetObjectVersion DeleteObjectVersion ListBucketVersions GetObjectTagging PutObjectTagging DeleteObjectTagging
GetObjectVersionTagging PutObjectVersionTagging DeleteObjectVersionTagging GetObjectAttributes
GetObjectVersionAttributes GetObjectRetention PutObjectRetention GetObjectLegalHold PutObjectLegalHold
BypassGovernanceRetention AbortMultipartUpload ListMultipartUploadParts ListBucketMultipartUploads
GetBucketLocation GetBucketVersioning ListAllMyBuckets GetBucketPolicy PutBucketPolicy
Get* Put* Delete* List* *Object GetObject* *Tagging *Version
"""
_ACTIONS = [f"s3:{name}" for name in _COMMON.split() * 7 + _OTHERS.split()]
_PATHS = (
    *("B", "B/*") * 5,
    *("B*", "B/", "B/a", "B/?", "B/??", "B/*/a", "B/*a", "B/home", "B/home/", "B/home/*", "B/home*"),
    *("B/secret/*", "B/Secret/*", "B//*", "B/home/ann/*", "B/home/${aws:username}/*"),
    *("B/home/${aws:userid}/*", "B/home/${aws:username}*", "B/${*}"),
)
_ANY_BUCKET = ("*", "*", "*", "*/*", "*/a", "*a", "*t", "d*", "????", "?a?a/*", "*/secret/*")

_STRINGS = ("Equals", "NotEquals", "EqualsIgnoreCase", "NotEqualsIgnoreCase", "Like", "NotLike")
_ORDERS = ("Equals", "NotEquals", "LessThan", "LessThanEquals", "GreaterThan", "GreaterThanEquals")
_DATES = ("2001-01-01T00:00:00Z", "2090-01-01T00:00:00Z", "2095-01-01T01:00:00+01:00")
_NAMES = ("ann", "Ann", "bob", "a*", "*", "", "${aws:username}")
_TAGS = ("public", "secret", "Public", "p*", "*", "", "${aws:username}")
_READS = "GetObject GetObjectVersion GetObjectTagging PutObjectTagging DeleteObjectTagging"
_LISTS = "ListBucket ListBucketVersions"
_KEYS: dict[str, tuple[str, Sequence[Any], str]] = {
    "aws:username": ("String", _NAMES, ""),
    "aws:userid": ("String", _NAMES, ""),
    "aws:principaltype": ("String", ("User", "AssumedRole", "Account", "Anonymous", "A*"), ""),
    "aws:Referer": ("String", ("https://site.test/a", "https://site.test/*", "HTTPS://*", "*", ""), ""),
    "aws:UserAgent": ("String", ("app/1", "APP/1", "app/?", "*", ""), ""),
    "aws:SourceIp": ("Ip", ("127.0.0.1", "127.0.0.0/8", "10.0.0.0/8", "0.0.0.0/0", "::/0"), ""),
    "aws:SecureTransport": ("Bool", ("true", "false", False), ""),
    "aws:CurrentTime": ("Date", _DATES, ""),
    "aws:EpochTime": ("Numeric", (1, "4000000000"), ""),
    "s3:authType": ("String", ("REST-HEADER", "REST-QUERY-STRING", "POST", "REST-*", ""), ""),
    "s3:signatureversion": ("String", ("AWS4-HMAC-SHA256", "AWS", "*", ""), ""),
    "s3:signatureAge": ("Numeric", (-5000, 3_600_000), ""),
    "s3:x-amz-content-sha256": ("String", ("UNSIGNED-PAYLOAD", "*"), ""),
    "s3:prefix": ("String", ("", "home/", "home/*", "home/${aws:username}/*", "?", "*"), _LISTS),
    "s3:delimiter": ("String", ("/", ""), _LISTS),
    "s3:max-keys": ("Numeric", (2, "10"), _LISTS),
    "s3:versionid": ("String", ("", "null", "*", "?*"), f"{_READS} DeleteObject DeleteObjectVersion"),
    "s3:ExistingObjectTag/kind": ("String", _TAGS, f"{_READS} GetObjectAttributes"),
    "s3:RequestObjectTag/kind": ("String", _TAGS, "PutObject PutObjectTagging"),
    "s3:RequestObjectTagKeys": ("String", ("kind", "team", "Kind", "*"), "PutObject PutObjectTagging"),
    "s3:x-amz-copy-source": ("String", ("data/a", "/data/a", "data/*", "/flat/home/*"), "PutObject"),
    "s3:x-amz-metadata-directive": ("String", ("COPY", "REPLACE"), "PutObject"),
    "s3:x-amz-storage-class": ("String", ("STANDARD", "REDUCED_REDUNDANCY"), "PutObject"),
    "s3:x-amz-server-side-encryption": ("String", ("AES256", "aws:kms"), "PutObject GetObject"),
    "s3:object-lock-mode": ("String", ("GOVERNANCE", "COMPLIANCE"), "PutObject PutObjectRetention"),
    "s3:object-lock-retain-until-date": ("Date", _DATES, "PutObject PutObjectRetention"),
    "s3:object-lock-remaining-retention-days": ("Numeric", (10, 90_000), "PutObjectRetention"),
    "s3:object-lock-legal-hold": ("String", ("ON", "OFF"), "PutObject PutObjectLegalHold"),
}
"""The type and some values of each key, and the actions for which MinIO accepts it, if not for all."""
CONDITION_KEYS = list(_KEYS)


def statements(random: Random, holder: str) -> list[Statement]:
    """A policy for a holder. Most denies follow a wide allow, so that they decide."""
    bucket = holder if holder in BUCKETS else ""
    policy = [_statement(random, holder, "Allow") for _ in range(random.randint(1, 2))]
    if random.random() < 0.5:
        wide = {**EVERYTHING, "Resource": [S3 + bucket, f"{S3}{bucket}/*"]} if bucket else EVERYTHING
        denies = [_statement(random, holder, "Deny") for _ in range(random.randint(1, 2))]
        policy = [wide, *denies] if random.random() < 0.8 else policy + denies
    if not bucket:
        return policy
    principals = ("*", "*", "*", {"AWS": ["*"]}, {"AWS": "*"})
    return [{**statement, "Principal": random.choice(principals)} for statement in policy]


def with_condition(random: Random, key: str) -> Policies:
    """Policies in which one condition on this key decides all requests."""
    operator, values = _condition(random, key)
    conditional = {**EVERYTHING, "Condition": {operator: {key: values}}}
    policy = random.choice(([conditional], [EVERYTHING, {**conditional, "Effect": "Deny"}]))
    of_buckets = {
        bucket: [{**item, "Principal": "*", "Resource": [S3 + bucket, f"{S3}{bucket}/*"]} for item in policy]
        for bucket in BUCKETS
    }
    return {"user": policy, "root-key": policy, **of_buckets}


def _statement(random: Random, holder: str, effect: str) -> Statement:
    bucket = holder if holder in BUCKETS else ""
    keys = random.sample(CONDITION_KEYS, random.choice((0, 0, 1, 1, 1, 2)))
    actions = set(_ACTIONS)
    for key in keys:
        actions &= {f"s3:{name}" for name in _KEYS[key][2].split()} or actions
    candidates = [action for action in _ACTIONS if action in actions]
    statement: Statement = {"Effect": effect}
    if not candidates or random.random() < 0.4:
        statement["Action"] = [random.choice(["s3:*"] * 9 + ["*"] * (not keys))]
    else:
        name = "NotAction" if holder in NAMED and random.random() < 0.25 else "Action"
        statement[name] = sorted(set(random.choices(candidates, k=random.randint(1, 4))))
    paths = {_path(random, bucket) for _ in range(random.randint(1, 3))}
    if keys and random.random() < 0.7:
        paths = {bucket, f"{bucket}/*"} if bucket else {"*"}
    elif bucket:  # MinIO refuses a bucket policy whose actions have no resource of their kind
        paths |= {bucket, f"{bucket}/{random.choice(('a', 'home/*', '*'))}"}
    is_negated = not keys and random.random() < 0.15
    statement["NotResource" if is_negated else "Resource"] = sorted(S3 + path for path in paths)
    for key in keys:
        operator, values = _condition(random, key)
        statement.setdefault("Condition", {}).setdefault(operator, {})[key] = values
    return statement


def _path(random: Random, bucket: str) -> str:
    if not bucket and random.random() < 0.3:
        return random.choice(_ANY_BUCKET)
    return random.choice(_PATHS).replace("B", bucket or random.choice(BUCKETS))


def _condition(random: Random, key: str) -> tuple[str, Any]:
    kind, values, _ = _KEYS[key]
    if random.random() < 0.15:
        return "Null", random.choice(("true", "false", True))
    operators = {
        "String": [f"String{name}" for name in _STRINGS],
        "Numeric": [*(f"Numeric{name}" for name in _ORDERS), "NumericGreaterThanIfExists"],
        "Date": [f"Date{name}" for name in _ORDERS],
        "Ip": ["IpAddress", "NotIpAddress"],
        "Bool": ["Bool"],
    }
    operator = random.choice(("", "", "", "ForAnyValue:", "ForAllValues:")) + random.choice(operators[kind])
    if kind in ("String", "Ip") and random.random() < 0.5:
        return operator, random.sample(values, 2)
    return operator, random.choice(values)


def smaller(policies: Policies) -> Iterator[Policies]:
    """Variants of the policies that lack one holder, statement, condition or item of a list."""
    for holder in policies:
        yield {name: other for name, other in policies.items() if name != holder}
    for holder, policy in policies.items():
        yield from ({**policies, holder: less} for less in _without_one(policy))


def _without_one(value: Any, *, is_optional: bool = False) -> Iterator[Any]:
    if isinstance(value, list):
        for at, item in enumerate(value):
            if len(value) > 1:
                yield value[:at] + value[at + 1 :]
            yield from ([*value[:at], less, *value[at + 1 :]] for less in _without_one(item))
    elif isinstance(value, dict):
        for name, item in value.items():
            if name == "Condition" or (is_optional and len(value) > 1):
                yield {other: value[other] for other in value if other != name}
            parts = _without_one(item, is_optional=is_optional or name == "Condition")
            yield from ({**value, name: less} for less in parts)
