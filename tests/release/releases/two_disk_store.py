"""A store in which release 0.4 used the features that it added, and the facts of its manifest.

| in ``stores/bc53116.tar.xz`` | |
|---|---|
| ``data/``, ``disk2/`` | the store and its second disk; the files have their labels |
| ``data.key``, ``root.key``, ``source.yaml`` | its key files and its configuration |
| ``backup/`` | its backup, which is older than the objects in the bucket ``late`` |
| ``manifest.json`` | what clients read at the time of the backup |

The store has chosen keys, keys with a policy and an expiry, users from the configuration and from MinIO's
admin calls, versions from a volume of MinIO, and objects with SSE-S3, SSE-KMS and SSE-C. Keys expire in 2126
or have expired in 2020. All keys are test keys.
"""

from __future__ import annotations

import json
import shutil
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from defusedxml.ElementTree import fromstring

from tests.release.releases.feature_facts import bucket_facts, customer_key
from tests.release.releases.feature_store import running
from tests.release.releases.store_facts import Facts, ask
from tests.support.accounts import Account
from tests.support.commands import run
from tests.support.releases.archives import FIRST, FOLDER, restore_attributes, unpack
from tests.support.releases.store_clients import body, request
from tests.support.server import ServerProcess

RELEASE = "bc53116"
ARCHIVE = FOLDER / "stores" / f"{RELEASE}.tar.xz"
BUCKETS = ("lake", "versioned", "encrypted", "from-minio")
LATE_KEYS = ("a b/ü", "sse-s3", "sse-kms", "sse-c")
"""The objects in the bucket ``late``. Without the database, only their labels have their names."""
LATE_SIZE = 67_000
PROBES = (("lake", "raw/a"), ("lake", "other"), ("versioned", "file"))
"""The objects that each access key tries to read."""
MINIO_CALLS = (
    *("user-info?accessKey=mc-user", "user-info?accessKey=mc-disabled"),
    *("group?group=mc-group", "group?group=mc-disabled-group"),
)


class TwoDiskStore:
    """An unpacked copy of the archive, in which the second disk is registered at its new path."""

    def __init__(self, folder: Path) -> None:
        self.folder = unpack(ARCHIVE, folder) / RELEASE
        self.has_labels = restore_attributes(ARCHIVE, folder)
        self.manifest: Facts = json.loads((self.folder / "manifest.json").read_text(encoding="utf-8"))
        self.data = self.folder / "data"
        self.disk = self.folder / "disk2"
        self.backup = self.folder / "backup"
        self.configuration = self.folder / "source.yaml"
        run("disks", "add", self.data, self.disk)

    def restore_backup(self) -> Path:
        """Returns the new data directory."""
        run("restore", self.folder / "restored", self.backup, "--verify")
        return self._with_key_file("restored")

    def remove_second_disk(self) -> None:
        run("disks", "drain", self.data, self.disk)
        run("disks", "forget", self.data, self.disk)
        shutil.rmtree(self.disk)

    def salvage(self) -> Path:
        """Returns the new data directory. The exit status is 1, because there are findings."""
        options = ("--backup", self.backup, "--config", self.configuration)
        run("salvage", self.data, self.folder / "salvaged", *options, status=1)
        return self._with_key_file("salvaged")

    def _with_key_file(self, name: str) -> Path:
        shutil.copy(self.folder / "data.key", self.folder / f"{name}.key")
        return self.folder / name

    @contextmanager
    def serving(self, data: Path, code: Mapping[str, str] | None = None) -> Iterator[ServerProcess]:
        """Serve a data directory with the configuration file of the archive."""
        arguments = ("serve", str(data), "--config", str(self.configuration), "--port", "0", "--workers", "1")
        server = ServerProcess(self.folder, accounts=(FIRST,), arguments=arguments, code=code or {})
        with running(server):
            yield server


def stored_facts(server: ServerProcess) -> Facts:
    """The facts of the manifest, in the same form."""
    kinds = ["User", "Group", "LocalManagedPolicy"]
    details = ask(server.iam, "get_account_authorization_details", headers=False, Filter=kinds)
    keys = _access_keys(server, [user["UserName"] for user in details["UserDetailList"]])
    return {
        **{f"bucket {bucket}": bucket_facts(server.s3, bucket) for bucket in BUCKETS},
        "users and policies": details,
        "keys": keys,
        "MinIO's admin calls": {
            call: json.loads(request(f"{server.url}/minio/admin/v3/{call}", "GET")) for call in MINIO_CALLS
        },
        "rights": {access_key: rights(server, access_key) for access_key in keys},
    }


def rights(server: ServerProcess, access_key: str) -> list[str]:
    """The result of each of ``PROBES``: ``ok`` or the code of the error."""
    s3 = server.client(Account(access_key, f"secret-of-{access_key}"))
    return [ask(s3, "get_object", Bucket=bucket, Key=key).get("code", "ok") for bucket, key in PROBES]


def assert_late_objects(server: ServerProcess, bucket: str = "late", prefix: str = "") -> None:
    for key in LATE_KEYS:
        reply = server.s3.get_object(Bucket=bucket, Key=prefix + key, **customer_key(key))
        assert reply["ContentType"] == "text/late", key
        assert reply["Body"].read() == body(key, LATE_SIZE), key


def _access_keys(server: ServerProcess, users: list[str]) -> dict[str, Facts]:
    """Read from the XML of ListAccessKeys, because boto3 drops the elements that AWS does not have."""
    keys: dict[str, Facts] = {}

    def collect(http_response: Any, **_: Any) -> None:
        for member in fromstring(http_response.content).iterfind(".//{*}member"):
            elements = {element.tag.rpartition("}")[2]: element.text for element in member}
            keys[elements["AccessKeyId"]] = elements

    iam = server.client(service="iam")
    iam.meta.events.register("after-call.iam.ListAccessKeys", collect)
    for user in users:
        iam.list_access_keys(UserName=user)
    return keys
