"""Random requests. They are data: ``compared_server`` fills in the ids of each server, and signs them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from random import Random
from urllib.parse import parse_qsl, quote

from tests.features.from_minio.differential.generated_policies import BUCKETS

OBJECTS = {
    "a": "kind=public",
    "ä": "",
    "home/ann/a": "kind=ann&team=blue",
    "home/bob/a": "",
    "secret/a": "kind=secret",
}
"""The keys of each bucket, with their tags. The content of an object is its key."""
VERSION = "{version}"
SOURCE_VERSION = "{source-version}"
UPLOAD = "{upload}"
PART = "{part}"
"""Placeholders for the ids that differ between the servers."""
_UNTIL = "2090-01-01T00:00:00Z"
_TAGS = ("kind=public", "kind=secret", "team=blue", "kind=public&team=blue")
_RETENTION = f"<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>{_UNTIL}</RetainUntilDate></Retention>"
_PARTS = f"<Part><PartNumber>1</PartNumber><ETag>{PART}</ETag></Part>"
_OF_OBJECTS = {
    "get": "GET",
    "head": "HEAD",
    "attributes": "GET attributes",
    "get-tags": "GET tagging",
    "put-tags": "PUT tagging",
    "delete-tags": "DELETE tagging",
    "get-retention": "GET retention",
    "put-retention": "PUT retention",
    "get-hold": "GET legal-hold",
    "put-hold": "PUT legal-hold",
    "delete": "DELETE",
    "batch-delete": "POST delete",
    "put": "PUT",
    "publish": "PUT",
    "put-acl": "PUT acl",
    "copy": "PUT",
    "form": "POST",
    "start-upload": "POST uploads",
    "part": f"PUT partNumber=1&uploadId={UPLOAD}",
    "copy-part": f"PUT partNumber=1&uploadId={UPLOAD}",
    "complete": f"POST uploadId={UPLOAD}",
    "abort": f"DELETE uploadId={UPLOAD}",
    "list-parts": f"GET uploadId={UPLOAD}",
}
"""Method and query of each operation. An anonymous read follows ``publish`` and ``put-acl``."""
_OF_BUCKETS = {
    "list": "GET list-type=2",
    "list-v1": "GET",
    "list-versions": "GET versions",
    "list-uploads": "GET uploads",
    "head-bucket": "HEAD",
    "location": "GET location",
    "versioning": "GET versioning",
    "list-buckets": "GET",
}
_OPERATIONS = [*_OF_OBJECTS, *_OF_BUCKETS, *["get", "put", "delete", "copy", "list", "batch-delete"] * 2]
_WITH_VERSIONS = list(_OF_OBJECTS)[: list(_OF_OBJECTS).index("put")]


@dataclass
class Request:
    operation: str
    caller: str
    """``user``, ``key``, ``root-key``, ``session`` or ``anonymous``."""
    bucket: str
    key: str = ""
    """The object that the request is about, however its path spells it."""
    method: str = "GET"
    target: str = ""
    headers: dict[str, str] = field(default_factory=dict)
    body: str = ""
    form: dict[str, str] = field(default_factory=dict)
    source: tuple[str, str] | None = None
    is_presigned: bool = False
    is_misspelled: bool = False

    @property
    def is_about_object(self) -> bool:
        return self.operation in _OF_OBJECTS

    def __str__(self) -> str:
        parts = (
            self.method,
            self.target,
            self.headers,
            self.form,
            self.body,
            "presigned" * self.is_presigned,
        )
        return f"{self.operation} by {self.caller}: " + " ".join(str(part) for part in parts if part)


def request(random: Random, callers: Sequence[str]) -> Request:
    operation = random.choice(_OPERATIONS)
    is_about_lock = operation.endswith(("retention", "hold"))
    new = Request(operation, random.choice(callers), BUCKETS[0] if is_about_lock else random.choice(BUCKETS))
    new.method, _, query = (_OF_OBJECTS | _OF_BUCKETS)[operation].partition(" ")
    parameters = [query]
    path = "/" if operation == "list-buckets" else f"/{new.bucket}"
    if new.is_about_object:
        new.key = random.choice(list(OBJECTS))
        spelling = _spelling(random, new.key)
        new.is_misspelled = spelling != new.key
        version = _version(random, new.bucket, VERSION) if operation in _WITH_VERSIONS else ""
        _add_content(random, new, spelling, version)
        if operation not in ("form", "batch-delete"):
            path += "/" + quote(spelling)
            parameters.append(version and f"versionId={version}")
    elif operation.startswith("list") and operation != "list-buckets":
        prefixes = ("", "home/", "home/ann/", "secret/", "a", "ä", "/home/")
        parameters.append(_sometimes(random, 0.7, *(f"prefix={quote(text, '')}" for text in prefixes)))
        parameters.append(_sometimes(random, 0.4, "delimiter=%2F", "delimiter="))
        parameters.append(_sometimes(random, 0.3, "max-keys=2", "max-keys=100"))
    new.target = f"{path}?{'&'.join(filter(None, parameters))}".removesuffix("?")
    new.headers |= {
        "Referer": _sometimes(random, 0.3, "https://site.test/a", "https://other.test/"),
        "User-Agent": _sometimes(random, 0.3, "app/1", "other/1"),
        random.choice(("X-Forwarded-For", "X-Real-IP")): _sometimes(random, 0.1, "10.1.2.3", "192.0.2.1"),
    }
    new.headers = {name: value for name, value in new.headers.items() if value}
    new.is_presigned = new.caller != "anonymous" and not new.form and random.random() < 0.15
    return new


def _add_content(random: Random, new: Request, spelling: str, version: str) -> None:
    """Add the headers and the body of an operation on an object."""
    match new.operation:
        case "get" | "head":
            new.headers["x-amz-tagging"] = _sometimes(random, 0.05, *_TAGS)
        case "attributes":
            new.headers["x-amz-object-attributes"] = "ETag"
        case "put-tags":
            new.body = _tagging(random.choice(_TAGS))
        case "put-retention":
            new.body = _RETENTION
        case "put-hold":
            new.body = "<LegalHold><Status>OFF</Status></LegalHold>"
        case "delete" | "batch-delete":
            if new.bucket == BUCKETS[0]:
                new.headers["x-amz-bypass-governance-retention"] = _sometimes(random, 0.2, "true")
            if new.operation == "batch-delete":
                named = version and f"<VersionId>{version}</VersionId>"
                new.body = f"<Delete><Object><Key>{spelling}</Key>{named}</Object></Delete>"
        case "put" | "start-upload" | "copy":
            new.headers |= _properties(random, new.bucket)
        case "publish" | "put-acl":
            everyone = 'uri="http://acs.amazonaws.com/groups/global/AllUsers"'
            new.headers |= random.choice(({"x-amz-acl": "public-read"}, {"x-amz-grant-read": everyone}))
        case "form":
            new.form = {"key": spelling}
            new.form["tagging"] = _sometimes(random, 0.3, *map(_tagging, _TAGS))
            new.form["x-amz-storage-class"] = _sometimes(random, 0.2, "STANDARD")
            new.form = {name: value for name, value in new.form.items() if value}
        case "complete":
            new.body = f"<CompleteMultipartUpload>{_PARTS}</CompleteMultipartUpload>"
    if new.operation in ("put", "publish", "part"):
        new.body = new.key
    if new.operation.startswith("copy"):
        _add_source(random, new)


def _add_source(random: Random, new: Request) -> None:
    bucket, key = new.source = random.choice(BUCKETS), random.choice(sorted(OBJECTS.keys() - {new.key}))
    version = _version(random, bucket, SOURCE_VERSION)
    source = f"{random.choice(('', '/'))}{bucket}/{quote(_spelling(random, key))}"
    new.headers["x-amz-copy-source"] = source + (version and f"?versionId={version}")
    if new.operation == "copy":
        new.headers["x-amz-metadata-directive"] = _sometimes(random, 0.4, "COPY", "REPLACE")
        new.headers["x-amz-tagging-directive"] = _sometimes(random, 0.3, "REPLACE")


def _properties(random: Random, bucket: str) -> dict[str, str]:
    headers = {
        "x-amz-tagging": _sometimes(random, 0.4, *_TAGS),
        "x-amz-storage-class": _sometimes(random, 0.2, "STANDARD", "REDUCED_REDUNDANCY"),
        "x-amz-acl": _sometimes(random, 0.1, "private", "public-read"),
        "x-amz-server-side-encryption": _sometimes(random, 0.2, "AES256"),
    }
    if bucket == BUCKETS[0] and random.random() < 0.2:
        headers |= {"x-amz-object-lock-mode": "GOVERNANCE", "x-amz-object-lock-retain-until-date": _UNTIL}
    if bucket == BUCKETS[0] and random.random() < 0.1:
        headers["x-amz-object-lock-legal-hold"] = "OFF"
    return headers


def _spelling(random: Random, key: str) -> str:
    odd = (f"/{key}", f"/{key}", f"//{key}", f"./{key}", f"home/../{key}", key.replace("/", "//"))
    return _sometimes(random, 0.12, *odd) or key


def _version(random: Random, bucket: str, placeholder: str) -> str:
    return _sometimes(random, 0.4, placeholder if bucket == BUCKETS[0] else "null")


def _sometimes(random: Random, chance: float, *values: str) -> str:
    return random.choice(values) if random.random() < chance else ""


def _tagging(tags: str) -> str:
    items = "".join(f"<Tag><Key>{name}</Key><Value>{value}</Value></Tag>" for name, value in parse_qsl(tags))
    return f"<Tagging><TagSet>{items}</TagSet></Tagging>"
