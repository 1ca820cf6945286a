"""Writes objects of all kinds to MinIO, and reads everything that a client can see of them on any server."""

from __future__ import annotations

import base64
import hashlib
import json
import random
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from email.header import decode_header, make_header
from typing import Any
from urllib.parse import quote
from xml.etree.ElementTree import Element

from defusedxml.ElementTree import fromstring

from tests.support.wire.s3_client import Answer, S3Client

MIB = 1 << 20
BUCKETS = ("plain", "versioned", "suspended", "locked", "empty")
UNTIL = "2099-01-02T03:04:05Z"
DESCRIPTION = {
    "Content-Type": "text/csv",
    "Cache-Control": "max-age=60",
    "Content-Disposition": 'attachment; filename="a b.csv"',
    "Content-Encoding": "gzip",
    "Content-Language": "de",
    "Expires": "Fri, 02 Jan 2099 03:04:05 GMT",
    "x-amz-meta-city": "=?UTF-8?Q?Z=C3=BCrich?=",
    "x-amz-meta-color": "blue",
    "x-amz-tagging": "team=a%20b&empty=",
    "x-amz-storage-class": "REDUCED_REDUNDANCY",
}
LOCKS = (
    {},
    {"x-amz-object-lock-legal-hold": "ON"},
    {"x-amz-object-lock-mode": "GOVERNANCE", "x-amz-object-lock-retain-until-date": UNTIL},
    {
        "x-amz-object-lock-mode": "COMPLIANCE",
        "x-amz-object-lock-retain-until-date": UNTIL,
        "x-amz-object-lock-legal-hold": "ON",
    },
)
STATEMENT = {
    "Effect": "Allow",
    "Principal": {"AWS": ["*"]},
    "Action": ["s3:GetObject"],
    "Resource": ["arn:aws:s3:::plain/public/*"],
}
SETTINGS = {
    "/plain?policy": json.dumps({"Version": "2012-10-17", "Statement": [STATEMENT]}),
    "/plain?tagging": "<Tagging><TagSet><Tag><Key>team</Key><Value>a</Value></Tag></TagSet></Tagging>",
    "/plain?lifecycle": "<LifecycleConfiguration><Rule><ID>old</ID><Status>Enabled</Status><Filter>"
    "<Prefix>tmp/</Prefix></Filter><Expiration><Days>7</Days></Expiration></Rule></LifecycleConfiguration>",
    "/locked?object-lock": "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>"
    "<DefaultRetention><Mode>COMPLIANCE</Mode><Days>3</Days></DefaultRetention></Rule>"
    "</ObjectLockConfiguration>",
}
_COMPARED = {*map(str.lower, DESCRIPTION), *LOCKS[-1], "etag", "last-modified", "x-amz-tagging-count"}
_COMPARED.add("x-amz-replication-status")


class Clients:
    """A connection for each thread. A connection that was idle is replaced, because servers close those."""

    MAX_IDLE_SECONDS = 2

    def __init__(self, port: int) -> None:
        self._port = port
        self._local = threading.local()
        self._all = list[S3Client]()

    def close(self) -> None:
        for client in self._all:
            client.close()

    def attempt(self, method: str, target: str, body: bytes = b"", headers: Any = None) -> Answer:
        if not hasattr(self._local, "client"):
            self._local.client = S3Client(self._port)
            self._all.append(self._local.client)
        elif time.monotonic() - self._local.last_request > self.MAX_IDLE_SECONDS:
            self._local.client.close()
        self._local.last_request = time.monotonic()
        digest = {"Content-MD5": base64.b64encode(hashlib.md5(body).digest()).decode()} if body else {}
        return self._local.client.ask(method, target, body, digest | (headers or {}))

    def ask(self, method: str, target: str, body: bytes = b"", headers: Any = None) -> Answer:
        answer = self.attempt(method, target, body, headers)
        assert answer.status < 300, (method, target, answer.body)
        return answer

    def each(self, work: Callable[[Any], Any], items: Iterable[Any]) -> list[Any]:
        with ThreadPoolExecutor(4) as pool:
            return list(pool.map(work, items))

    def put(self, path: str, size: int, headers: Any = None) -> None:
        self.ask("PUT", quote(path), random.randbytes(size), headers)

    def put_parts(self, path: str, sizes: Iterable[int], headers: Any = None) -> None:
        upload = fromstring(self.ask("POST", f"{path}?uploads", b"", headers).body).findtext("{*}UploadId")
        parts = ""
        for number, size in enumerate(sizes, 1):
            part = self.ask("PUT", f"{path}?partNumber={number}&uploadId={upload}", random.randbytes(size))
            parts += f"<Part><PartNumber>{number}</PartNumber><ETag>{part.etag}</ETag></Part>"
        body = f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>"
        self.ask("POST", f"{path}?uploadId={upload}", body.encode())

    def set_versioning(self, bucket: str, status: str) -> None:
        body = f"<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>"
        self.ask("PUT", f"/{bucket}?versioning", body.encode())


def write_objects(s3: Clients, count: int) -> None:
    """Write the settings and at least ``count`` versions. The large objects do not depend on ``count``."""
    for bucket in BUCKETS:
        s3.ask(
            "PUT", f"/{bucket}", b"", {"x-amz-bucket-object-lock-enabled": str(bucket == "locked").lower()}
        )
    _write_null_versions(s3)
    s3.put("/plain/large", 9 * MIB + 1)
    s3.put_parts("/plain/parts", (5 * MIB + 3, 5 * MIB, 7), DESCRIPTION)
    s3.put_parts("/locked/parts", (11,), LOCKS[-1])
    for key in ("folder/", "folder/file", "\u00fc \u65e5\u672c/a+b%20c&d", "xl.meta.txt"):
        s3.put(f"/plain/{key}", 0 if key.endswith("/") else 9)

    def write_ten(number: int) -> None:
        for index, size in enumerate((0, 1, 700, 5000, 140_000 if number % 10 == 0 else 90)):
            s3.put(f"/plain/{number % 7}/{number}-{index}", size, DESCRIPTION if index == 2 else None)
        s3.put(f"/locked/{number}", 30, LOCKS[number % len(LOCKS)])
        history = f"/versioned/history/{number}"
        s3.put(history, 10)
        for step in range(3):
            if step == number % 4:
                s3.ask("DELETE", history)
            elif number % 25 == step + 1:
                s3.put_parts(history, (40,))
            else:
                s3.put(history, 20 + step)

    s3.each(write_ten, range(count // 10))
    for target, body in SETTINGS.items():
        s3.ask("PUT", target, body.encode())


def _write_null_versions(s3: Clients) -> None:
    """The version null at each position, as an object, in parts and as a delete marker."""
    for bucket in ("versioned", "suspended"):
        s3.put(f"/{bucket}/null-only", 5)
        s3.put(f"/{bucket}/null-first", 5)
        s3.set_versioning(bucket, "Enabled")
        for key in ("null-first", "null-between", "null-last", "null-parts", "null-marker"):
            s3.put(f"/{bucket}/{key}", 200_000)
        s3.set_versioning(bucket, "Suspended")
        s3.put(f"/{bucket}/null-between", 7)
        s3.put(f"/{bucket}/null-last", 200_000)
        s3.put_parts(f"/{bucket}/null-parts", (8,))
        s3.ask("DELETE", f"/{bucket}/null-marker")
        s3.set_versioning(bucket, "Enabled")
        s3.put(f"/{bucket}/null-between", 9)
    s3.set_versioning("suspended", "Suspended")


def versions(s3: Clients, bucket: str) -> Iterator[Element]:
    """The versions and delete markers of a bucket, in the order of its listing."""
    after = ""
    while True:
        page = fromstring(s3.ask("GET", f"/{bucket}?versions{after}").body)
        yield from (entry for entry in page if entry.tag.endswith(("}Version", "}DeleteMarker")))
        if page.findtext("{*}IsTruncated") != "true":
            return
        key, version = (quote(page.findtext(f"{{*}}Next{name}Marker"), "") for name in ("Key", "VersionId"))
        after = f"&key-marker={key}&version-id-marker={version}"


def read_objects(s3: Clients) -> dict[str, list[dict[str, Any]]]:
    """The versions of each ``bucket/key``, the newest first."""
    result: dict[str, list[dict[str, Any]]] = {}
    entries = [(bucket, entry) for bucket in BUCKETS for entry in versions(s3, bucket)]
    for path, version in s3.each(lambda pair: _read_version(s3, *pair), entries):
        result.setdefault(path, []).append(version)
    return result


def _read_version(s3: Clients, bucket: str, entry: Element) -> tuple[str, dict[str, Any]]:
    path = f"{bucket}/{entry.findtext('{*}Key')}"
    version: dict[str, Any] = {
        name: entry.findtext(f"{{*}}{name}") for name in ("VersionId", "IsLatest", "LastModified")
    }
    if entry.tag.endswith("DeleteMarker"):
        return path, version
    target = f"/{quote(path)}?versionId={version['VersionId']}"
    answer = s3.ask("GET", target)
    version |= {name: _decoded(value) for name, value in answer.headers.items() if name in _COMPARED}
    version |= {"size": entry.findtext("{*}Size"), "sha256": hashlib.sha256(answer.body).hexdigest()}
    if "x-amz-tagging-count" in version:
        version["tags"] = _leaves(fromstring(s3.ask("GET", f"{target}&tagging").body))
    if "-" in answer.etag:
        numbers = range(1, int(answer.etag.partition("-")[2]) + 1)
        parts = (s3.ask("GET", f"{target}&partNumber={number}").body for number in numbers)
        version["parts"] = [hashlib.sha256(part).hexdigest() for part in parts]
    return path, version


def _decoded(value: str) -> str:
    return str(make_header(decode_header(value))) if "=?" in value else value.replace(".000Z", "Z")


def _leaves(root: Element) -> list[tuple[str, str]]:
    leaves = ((one.tag.rpartition("}")[2], one.text or "") for one in root.iter() if not len(one))
    return sorted(leaf for leaf in leaves if leaf[1])


def read_settings(s3: Clients) -> dict[str, Any]:
    """The settings of all buckets, and their creation dates."""
    listing = fromstring(s3.ask("GET", "/").body).iterfind("{*}Buckets/{*}Bucket")
    result: dict[str, Any] = {
        one.findtext("{*}Name"): one.findtext("{*}CreationDate")[:19] for one in listing
    }
    for bucket in BUCKETS:
        for query in ("versioning", "object-lock", "policy", "lifecycle", "tagging"):
            answer = s3.attempt("GET", f"/{bucket}?{query}")
            if answer.status == 200:
                content = json.loads(answer.body) if query == "policy" else _leaves(fromstring(answer.body))
                result[f"{bucket}?{query}"] = content
    return result
