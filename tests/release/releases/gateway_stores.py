"""Gateways, backups of metadata, a stopped cluster and four other stores of release 0.8.

| in ``stores/d356525.tar.xz`` | |
|---|---|
| ``cloud/``, ``cloud.yaml`` | the store that stands for Amazon S3, with the objects of all gateways |
| ``served/``, ``served.yaml`` | a served bucket with ACLs, tags, another program's objects and an upload |
| ``watched/``, ``watched.yaml`` | a read-only served bucket, which has no marker |
| ``gateway/``, ``gateway.yaml`` | a gateway with many buckets, an escaped key, SSE-S3 and an upload |
| ``served-backup/``, ``gateway-target/`` | backups of their metadata: in a plain folder, and at a URL |
| ``site/`` | the backend ``shelf``, as ``bleepstore plugin new`` generated it |
| ``shelf/``, ``shelf-blobs/``, ``shelf.yaml`` | a store on that backend |
| ``shelf-backup/``, ``shelf-target/`` | backups of its metadata, from before the object ``late`` |
| ``node-1/`` to ``node-3/``, ``cluster.yaml`` | their log has a name, and ``node-3`` missed the last write |
| ``data/``, ``plain.yaml`` | users, a group, versions, a lifecycle rule, and the recorded settings |
| ``keyed/``, ``keyed.yaml`` | SSE-S3, and the recorded hash of ``root.key`` |
| ``keyless/`` | SSE-S3 objects and an upload that were made without a root key |
| ``declared/``, ``declared.yaml`` | buckets and users from the configuration, some changed through the API |
| ``manifest.json`` | what clients read from each store |

Uploads, backups, keys and the lifecycle rule last for about a hundred years. All keys are test keys.
"""

from __future__ import annotations

import json
import shutil
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from tests.release.releases.checksum_stores import FILE_SIZE
from tests.release.releases.cluster_stores import ClusterStores, reserved, wait_for_readiness
from tests.release.releases.feature_store import running
from tests.release.releases.snapshot_stores import USER, anonymous_status, snapshot_facts
from tests.release.releases.store_facts import Facts, ask
from tests.support.accounts import Account
from tests.support.commands import run_command
from tests.support.forward_proxy import forward_proxy
from tests.support.releases.archives import FIRST
from tests.support.releases.store_clients import body, client
from tests.support.server import ServerProcess
from tests.support.shell import environment
from tests.support.waiting import wait_for

CLOUD = Account("compat-cloud", "compat-cloud-secret")
CLOUD_PORT = 29490
"""The served buckets have recorded this port of 127.0.0.1 as the address of their cloud."""
RECORDED_FOLDER = b"/nonexistent"
"""In the archive, this path stands for the folder in which it was written."""
DECLARED_KEYS = {
    "app": USER,
    "carol": ("carol-laptop", "secret-of-carol"),
    "carol's second key": ("carol-notebook", "another-secret-of-carol"),
    "dave": ("dave-workstation", "secret-of-dave"),
}


class GatewayStores(ClusterStores):
    """An unpacked copy of the archive."""

    release = "d356525"
    former_ports = range(29470, 29482)

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        for record in self.folder.glob("*/status/*.json"):  # as if the stores had never moved
            record.write_bytes(record.read_bytes().replace(RECORDED_FOLDER, bytes(self.folder)))
        self.environ: dict[str, str] = {}
        """Further variables for all servers and commands."""

    @contextmanager
    def serving(
        self, store: str, configuration: str = "plain.yaml", code: Mapping[str, str] | None = None
    ) -> Iterator[ServerProcess]:
        """Serve a data directory with a configuration file of the archive."""
        server = ServerProcess(
            self.folder / "output" / store,
            accounts=(CLOUD if store == "cloud" else FIRST,),
            arguments=self._serve_arguments(store, configuration),
            environ=dict(self.environ),
            code=code or {},
        )
        with running(server):
            wait_for_readiness(server)
            yield server

    def refusal(self, store: str, configuration: str) -> str:
        """Start a server that must refuse to serve. Returns its output."""
        server = ServerProcess(
            self.folder / "output" / store,
            arguments=self._serve_arguments(store, configuration),
            environ=dict(self.environ),
        )
        try:
            server.launch()
            assert server.process is not None
            process = server.process
            wait_for(lambda: process.poll() is not None or server.log_lines("Ctrl-C"), "the end or a banner")
            assert process.poll() not in (None, 0), server.log_tail()
        finally:
            server.kill()
        assert server.log_lines("Traceback") == []
        return server.log_tail()

    def _serve_arguments(self, store: str, configuration: str) -> tuple[str, ...]:
        places = (str(self.folder / store), "--config", str(self.folder / configuration))
        return ("serve", *places, "--port", "0", "--workers", "1")

    def run(self, *arguments: object, status: int = 0) -> str:
        """Run a command that must end with this status. Returns all its output."""
        site = self.environ.get("PYTHONPATH")
        prelude = f"import sys; sys.path.insert(0, {site!r})" if site else ""  # a fork ignores the variable
        done = run_command(*arguments, env=environment() | self.environ, prelude=prelude)
        assert done.returncode == status, done.stdout + done.stderr
        assert "Traceback" not in done.stderr
        return done.stdout + done.stderr

    @contextmanager
    def cloud(self) -> Iterator[ServerProcess]:
        """Run the cloud on a free port. Gateways reach it at the recorded port, through a proxy."""
        with reserved(CLOUD_PORT), forward_proxy() as proxy, self.serving("cloud", "cloud.yaml") as cloud:
            proxy.moved_ports[CLOUD_PORT] = cloud.port
            self.environ |= {
                "http_proxy": proxy.url,
                "BLEEPSTORE_STORAGE_AWS_ENDPOINT_URL": f"http://127.0.0.1:{CLOUD_PORT}",
                "AWS_ACCESS_KEY_ID": CLOUD.access_key,
                "AWS_SECRET_ACCESS_KEY": CLOUD.secret_key,
                "AWS_DEFAULT_REGION": cloud.region,
            }
            yield cloud

    def move_cloud(self, endpoint: str) -> None:
        """Give the gateways another address than the recorded one."""
        del self.environ["http_proxy"]
        self.environ["BLEEPSTORE_STORAGE_AWS_ENDPOINT_URL"] = endpoint

    def install_shelf(self) -> None:
        self.environ["PYTHONPATH"] = str(self.folder / "site")

    def settings_of(self, configuration: str) -> dict[str, Any]:
        return dict(json.loads((self.folder / configuration).read_text()))

    def write_configuration(self, settings: Mapping[str, Any]) -> str:
        """Returns the name of the new file."""
        (self.folder / "changed.yaml").write_text(json.dumps(settings))
        return "changed.yaml"

    def backups_at(self, target: str) -> tuple[object, ...]:
        """The arguments that name the backups at the URL of this folder."""
        return ((self.folder / target).as_uri(), "--key-file", self.folder / "backup.key")

    def restore(self, original: str, *arguments: object) -> None:
        """Restore a backup as the store ``restored``, which gets the key file of the original."""
        self.run("restore", self.folder / "restored", *arguments)
        shutil.copy(self.folder / f"{original}.key", self.folder / "restored.key")

    def blob_names(self, folder: str) -> set[str]:
        return {path.name for path in (self.folder / folder / "blobs").rglob("*") if path.is_file()}


def user_facts(endpoint: str) -> Facts:
    """A store with all its users, and what the declared keys and anonymous clients may read."""
    facts = snapshot_facts(endpoint)
    iam = client(endpoint, service="iam")
    kinds = ["User", "Group", "LocalManagedPolicy"]
    facts["users"] = ask(iam, "get_account_authorization_details", headers=False, Filter=kinds)
    users = [user["UserName"] for user in facts["users"]["UserDetailList"]]
    facts["keys"] = {user: ask(iam, "list_access_keys", headers=False, UserName=user) for user in users}

    buckets = facts["usage"]["names"]
    permissions = facts["rights"] = {}
    for name, keys in DECLARED_KEYS.items():
        permissions[name] = [may_list(endpoint, keys, bucket) for bucket in buckets]
    paths = [f"{bucket}/{key}" for bucket in buckets for key in ("public/file", "file")]
    permissions["anonymous"] = {path: anonymous_status(f"{endpoint}/{path}") for path in paths}
    return facts


def may_list(endpoint: str, keys: tuple[str, str], bucket: str) -> bool:
    return bool(ask(client(endpoint, keys), "list_objects_v2", Bucket=bucket)["status"] == 200)


def assert_upload_completes(server: ServerProcess, bucket: str) -> None:
    """Complete the only unfinished upload of a bucket, and compare the object."""
    [listed] = server.s3.list_multipart_uploads(Bucket=bucket)["Uploads"]
    upload = {"Bucket": bucket, "Key": "unfinished", "UploadId": listed["UploadId"]}
    part = {"PartNumber": 1, "ETag": server.s3.list_parts(**upload)["Parts"][0]["ETag"]}
    server.s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    assert server.read(bucket, "unfinished") == body("unfinished", FILE_SIZE)
