"""Three stores in which release 0.5 used the features that it added, and the facts of their manifest.

| in ``stores/75fe60f.tar.xz`` | |
|---|---|
| ``data/``, ``source.yaml`` | snapshots and forks, whose sources have changed since |
| ``target/``, ``backup.key`` | three backups of ``data`` at a URL |
| ``minio/``, ``plain.yaml`` | a store with MinIO's rules |
| ``share/``, ``folder.yaml`` | a served folder with an unfinished upload |
| ``state/``, ``state-backup/`` | the store that serves it, and its backup |
| ``manifest.json`` | what clients read from each store, and from ``data`` at each backup |

Backups and unfinished uploads are kept for a hundred years. All keys are test keys.
"""

from __future__ import annotations

import json
import os
import tarfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import httpx

from tests.release.releases.feature_facts import bucket_facts, customer_key, proxied_client
from tests.release.releases.feature_store import running
from tests.release.releases.store_facts import ATTRIBUTES, Facts, ask, pages
from tests.support.releases.archives import FIRST, FOLDER, restore_attributes, unpack
from tests.support.releases.store_clients import admin, client
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE, wait_for

RELEASE = "75fe60f"
USER = ("app", "secret-of-app")
FILE_SIZE = 67_000
"""Objects of this size are files, not rows."""


class SnapshotStores:
    """An unpacked copy of the archive."""

    release = RELEASE

    def __init__(self, folder: Path) -> None:
        path = FOLDER / "stores" / f"{self.release}.tar.xz"
        self.folder = unpack(path, folder) / self.release
        restore_attributes(path, folder)
        with tarfile.open(path) as archive:
            for member in archive:  # a served file with another time counts as replaced
                nanoseconds = int(member.pax_headers["mtime"].replace(".", ""))
                os.utime(folder / member.name, ns=(nanoseconds, nanoseconds))
        self.manifest: Facts = json.loads((self.folder / "manifest.json").read_text(encoding="utf-8"))
        self.target = ((self.folder / "target").as_uri(), "--key-file", self.folder / "backup.key")
        """The arguments that name the backups."""

    @contextmanager
    def serving(
        self, store: str, configuration: str = "source.yaml", code: Mapping[str, str] | None = None
    ) -> Iterator[ServerProcess]:
        """Serve a data directory with a configuration file of the archive."""
        places = (str(self.folder / store), "--config", str(self.folder / configuration))
        arguments = ("serve", *places, "--port", "0", "--workers", "1")
        server = ServerProcess(self.folder, accounts=(FIRST,), arguments=arguments, code=code or {})
        with running(server):
            yield server


def snapshot_facts(endpoint: str) -> Facts:
    """All buckets, forks and snapshots of ``data``."""
    s3 = proxied_client(endpoint)
    user = client(endpoint, USER)
    names = [entry["Name"] for entry in s3.list_buckets()["Buckets"]]
    usage = {entry["name"]: entry for entry in admin(endpoint, "GET", "/buckets")["buckets"]}
    facts: Facts = {"usage": {"names": names, **usage}}
    for bucket in names:
        snapshots = admin(endpoint, "GET", f"/buckets/{bucket}/snapshots")["snapshots"]
        facts[f"bucket {bucket}"] = bucket_facts(s3, bucket) | {
            "head": ask(s3, "head_bucket", Bucket=bucket),
            "snapshots": [snapshot["name"] for snapshot in snapshots],
        }
        for snapshot in snapshots:
            objects = _objects_of_snapshot(s3, bucket, snapshot["version"])
            facts[f"snapshot {bucket}@{snapshot['name']}"] = snapshot | objects
    facts["rights of the user"] = {name: _status(user, "list_objects_v2", Bucket=name) for name in names}
    return facts


def dialect_facts(endpoint: str) -> Facts:
    """The store ``minio``. With AWS's rules, each of the probes has another result."""
    s3 = proxied_client(endpoint)
    user = client(endpoint, USER)
    media = {"Bucket": "media"}
    oldest = s3.list_object_versions(**media, Prefix="denied")["Versions"][-1]["VersionId"]
    probes = {
        "dialect": admin(endpoint, "GET", "/server").get("dialect"),
        "an ACL publishes nothing": anonymous_status(f"{endpoint}/media/with-acl"),
        "a leading slash is ignored": _status(s3, "get_object", **media, Key="/photos/a.jpg"),
        "BUCKET/* includes the bucket": _status(user, "list_objects_v2", **media),
        "a deny for all spares users": _status(user, "get_object", **media, Key="public/hidden"),
        "a deny includes versions": _status(user, "get_object", **media, Key="denied", VersionId=oldest),
    }
    anonymous = {key: anonymous_status(f"{endpoint}/media/{key}") for key in ("public/open", "public/hidden")}
    return {"bucket media": bucket_facts(s3, "media"), "MinIO's rules": probes, "bucket policy": anonymous}


def folder_facts(endpoint: str) -> Facts:
    """The folder ``share``, after the first scan."""
    s3 = client(endpoint)
    user = client(endpoint, USER)
    wait_for(lambda: anonymous_status(f"{endpoint}/_bleepstore/health/ready") == 200, "the first scan")
    names = [entry["Name"] for entry in s3.list_buckets()["Buckets"]]
    facts: Facts = {"buckets": {"names": names}}
    for bucket in names:
        reads = ("get_bucket_policy", "get_bucket_tagging", "get_bucket_cors", "get_bucket_acl")
        of_bucket = facts[f"bucket {bucket}"] = {read: ask(s3, read, Bucket=bucket) for read in reads}
        for entry in pages(s3, "list_objects_v2", "Contents", Bucket=bucket)["Contents"]:
            which = {"Bucket": bucket, "Key": entry["Key"]}
            of_bucket[f"object {entry['Key']!r}"] = {
                "get": ask(s3, "get_object", **which, ChecksumMode="ENABLED"),
                "attributes": ask(s3, "get_object_attributes", **which, ObjectAttributes=ATTRIBUTES),
                "tags": ask(s3, "get_object_tagging", **which),
                "acl": ask(s3, "get_object_acl", **which),
                "user": _status(user, "head_object", **which),
                "anonymous": anonymous_status(
                    s3.generate_presigned_url("get_object", which).partition("?")[0]
                ),
            }
        of_bucket["objects"] = pages(s3, "list_objects_v2", "Contents", Bucket=bucket)
        of_bucket["uploads"] = pages(s3, "list_multipart_uploads", "Uploads", Bucket=bucket)
    return facts


def without_parts(value: Any, *, is_multipart: bool = False) -> Any:
    """If a served file gets another inode, 0.5 also forgets its list of parts and its composite checksum."""
    if isinstance(value, list):
        return [without_parts(item) for item in value]
    if not isinstance(value, dict):
        return value
    is_multipart = is_multipart or value.get("Key") == "parts"
    forgotten = ("checksum", "x-amz-checksum", "objectparts") if is_multipart else ()
    return {
        name: without_parts(item, is_multipart=is_multipart or name == "object 'parts'")
        for name, item in value.items()
        if not name.lower().startswith(forgotten)
    }


def _objects_of_snapshot(s3: Any, bucket: str, version: str) -> Facts:
    def name_snapshot(request: Any, **_: Any) -> None:
        request.headers["X-Tigris-Snapshot-Version"] = version

    s3.meta.events.register("before-sign.s3", name_snapshot)
    facts = {"objects": pages(s3, "list_objects_v2", "Contents", Bucket=bucket)}
    for key in (entry["Key"] for entry in facts["objects"]["Contents"]):
        which = {"Bucket": bucket, "Key": key, **customer_key(key)}
        whole = facts[f"object {key!r}"] = ask(s3, "get_object", **which, ChecksumMode="ENABLED")
        if "-" in whole.get("ETag", ""):
            facts[f"part 2 of {key!r}"] = ask(s3, "get_object", **which, PartNumber=2)
    s3.meta.events.unregister("before-sign.s3", name_snapshot)
    return facts


def _status(s3: Any, operation: str, **parameters: Any) -> int:
    return int(ask(s3, operation, **parameters)["status"])


def anonymous_status(url: str) -> int:
    return httpx.get(url, timeout=PATIENCE, trust_env=False).status_code
