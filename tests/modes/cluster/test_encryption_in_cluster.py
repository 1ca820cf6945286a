"""Encrypted objects in a real cluster. The tests share one, and each leaves it complete."""

from __future__ import annotations

import json
import shutil
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from typing import NamedTuple

import httpx
import pytest
from bleepstore.objects.encryption.root_keys import read_key_file
from botocore.exceptions import ClientError

from tests.faults.durability.blob_files import rows
from tests.support.cluster.cluster_nodes import Node, running
from tests.support.encryption import KEY, key_file
from tests.support.server import ServerProcess
from tests.support.status_client import wait_until_resolved
from tests.support.stored_versions import (
    BEHIND_PROXY,
    BUCKET,
    KMS_KEYS,
    SMALL_BLOBS,
    SMALL_PARTS,
    Command,
    Version,
    check_versions,
    client,
    create_bucket,
    write,
    write_all,
)
from tests.support.waiting import PATIENCE, wait_for

pytestmark = pytest.mark.system

ATTEMPTS = 20
"""Maximum attempts of a request, which may arrive during an election."""
WEBSITE = "www.site.example"


class Cluster(NamedTuple):
    nodes: list[Node]
    root_key: Path
    versions: list[Version]

    def check(self) -> None:
        """All nodes return all versions, have equal tables, and store neither plain bytes nor keys."""
        for node in self.nodes:
            check_versions(client(node, ATTEMPTS), self.versions)
        self.wait_until_equal()
        for node in self.nodes:
            assert self.exposed(node.directory) == []
            assert node.tracebacks == []

    def wait_until_equal(self) -> None:
        wait_for(
            lambda: len({str(sorted(node.tables().items())) for node in self.nodes}) == 1, "equal tables"
        )

    def exposed(self, folder: Path) -> list[Path]:
        """The files that contain plain bytes of a version, a root key or the key of a client."""
        samples = [part[100:124] for version in self.versions for part in version.parts if part]
        samples += [KEY, *read_key_file(self.root_key), *self.root_key.read_bytes().split()]
        files = []
        for path in filter(Path.is_file, folder.rglob("*")):
            with suppress(FileNotFoundError):
                data = path.read_bytes()
                if any(sample in data for sample in samples):
                    files.append(path)
        return files


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    folder = tmp_path_factory.mktemp("encrypted")
    root_key = key_file(folder / "root.key")
    settings = {
        "server": {**BEHIND_PROXY, "websites": {WEBSITE: "site"}},
        "encryption": {**KMS_KEYS, "root_key_file": str(root_key)},
    }
    with running(folder, None, prelude=SMALL_PARTS, console={"enabled": False}, **settings) as nodes:
        clients = [client(node, ATTEMPTS) for node in nodes]
        create_bucket(clients[0])
        modes = ("plain", "kms", "customer")  # with a root key, "plain" is SSE-S3
        versions = [one for s3, mode in zip(clients, modes, strict=True) for one in write_all(s3, mode)]
        yield Cluster(nodes, root_key, versions)


def test_all_nodes_read_encrypted_versions_and_store_no_plain_byte(cluster: Cluster) -> None:
    cluster.check()


@pytest.mark.full
def test_node_with_a_damaged_data_key_copies_the_database(cluster: Cluster) -> None:
    node = cluster.nodes[1]
    assert node.stop() == 0
    with closing(sqlite3.connect(node.data / "metadata.db")) as database, database:
        database.execute("UPDATE keys SET wrapped = zeroblob(68) WHERE kms_key = ''")
    node.start()
    cluster.wait_until_equal()
    wait_until_resolved(node)
    cluster.check()


def test_search_for_plain_bytes_finds_them_in_log_and_metadata(cluster: Cluster) -> None:
    """Names of objects are not encrypted."""
    node = cluster.nodes[0]
    name = "name-" * 40
    version = write(client(node, ATTEMPTS), name, "s3", "empty")
    files = cluster._replace(versions=[version._replace(parts=[name.encode()])]).exposed(node.directory)
    folders = {path.relative_to(node.directory / "data").parts[0] for path in files}
    assert "metadata.db-log" in folders
    assert folders & {"metadata.db", "metadata.db-wal"}


def test_renamed_page_with_annotation_is_served_by_all_nodes(cluster: Cluster) -> None:
    """The page is a file and the annotation has the maximum size. Each step goes to another node."""
    first, second, third = clients = [client(node, ATTEMPTS) for node in cluster.nodes]
    page = b"<p>" * 50_000
    text = b"note" * 2**18
    note = {"Bucket": "site", "AnnotationName": "note"}
    read = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::site/*"}
    first.create_bucket(Bucket="site")
    second.put_bucket_policy(Bucket="site", Policy=json.dumps({"Statement": [read]}))
    third.put_bucket_website(Bucket="site", WebsiteConfiguration={"IndexDocument": {"Suffix": "index.html"}})
    first.put_object(Bucket="site", Key="draft", Body=page)
    second.put_object_annotation(**note, Key="draft", AnnotationPayload=text)
    for s3 in (third, first):  # the second request is a retry
        s3.rename_object(Bucket="site", Key="index.html", RenameSource="draft", ClientToken="once")
    with httpx.Client(headers={"host": WEBSITE}, timeout=PATIENCE, trust_env=False) as visitor:
        for node, s3 in zip(cluster.nodes, clients, strict=True):
            assert s3.get_object_annotation(**note, Key="index.html")["AnnotationPayload"].read() == text
            assert visitor.get(node.url).content == page
            assert visitor.get(f"{node.url}/draft").status_code == 404
    second.delete_object(Bucket="site", Key="index.html")
    third.delete_bucket(Bucket="site")
    cluster.wait_until_equal()


@pytest.mark.full
def test_rotate_and_rekey_on_one_node_apply_to_all_nodes(cluster: Cluster) -> None:
    nodes, root_key, versions = cluster
    Command(nodes[0], "key", "add", root_key, then=None).finish()
    Command(nodes[1], "key", "rotate").finish()
    root_key.write_text(root_key.read_text().partition("\n")[0])
    old = sum(version.mode != "customer" for version in versions)
    rekey = Command(nodes[2], "rekey", prelude=SMALL_BLOBS)
    s3 = client(nodes[0], ATTEMPTS)
    try:
        check_versions(s3, versions)
    finally:
        output = rekey.finish()
    assert int(output.splitlines()[-1].split()[0]) >= old, output
    cluster.wait_until_equal()
    versions += [write(client(node, ATTEMPTS), "rotated", "s3", "file") for node in nodes]
    cluster.check()
    assert Command(nodes[0], "rekey").finish().splitlines()[-1].startswith("0 versions rewritten")


@pytest.mark.full
@pytest.mark.parametrize("way", ["backup", "cluster export"])
def test_copy_of_the_cluster_is_encrypted_and_complete(cluster: Cluster, way: str, tmp_path: Path) -> None:
    node = cluster.nodes[0]
    cluster.wait_until_equal()
    settings = {name: node.settings[name] for name in ("server", "encryption", "console")}
    single = ServerProcess(tmp_path / "single", settings=settings)
    if way == "backup":
        Command(node, "backup", then=[tmp_path / "backup"]).finish()
        Command(single, "restore", then=[tmp_path / "backup"]).finish()
    else:
        Command(node, "cluster", "export", single.directory / "data", then=None).finish()
    assert cluster.exposed(tmp_path) == []
    try:
        check_versions(client(single.start()), cluster.versions)
        Command(single, "scrub").finish()
    finally:
        single.kill()


def fails_with_500(request: Callable[[], object]) -> bool:
    """The request must fail. A node that is not in service yet answers 503."""
    with pytest.raises(ClientError) as caught:
        request()
    return bool(caught.value.response["ResponseMetadata"]["HTTPStatusCode"] == 500)


@pytest.mark.full
def test_node_without_root_key_repairs_its_lost_disk(cluster: Cluster, tmp_path: Path) -> None:
    """It answers 500 for encrypted objects until it has the key."""
    nodes = cluster.nodes
    node = cluster.nodes[2]
    missing = tmp_path / "root.key"
    cluster.wait_until_equal()
    node.kill()
    node.lose_disk()
    node.settings = {**node.settings, "encryption": {**KMS_KEYS, "root_key_file": str(missing)}}
    node.start()

    def has_two_copies() -> bool:
        names = [Path(file).name for one in nodes for file in one.files() if file.startswith("blobs/")]
        return all(names.count(blob) >= 2 for blob in rows(nodes[0].directory / "data")[0])

    wait_for(has_two_copies, "repair")
    check_versions(client(node, ATTEMPTS), [one for one in cluster.versions if one.mode == "customer"])
    s3 = client(node)
    for request in (
        partial(s3.get_object, **cluster.versions[1].address),
        *(partial(write, s3, "without key", mode, "inline") for mode in ("plain", "other-kms")),
    ):
        wait_for(partial(fails_with_500, request), "error 500")
    assert "Contents" not in client(node, ATTEMPTS).list_objects_v2(Bucket=BUCKET, Prefix="without key")
    assert f"encryption.root_key_file: {missing}" in node.log.read_text()

    shutil.copy(cluster.root_key, missing)
    cluster.check()
    Command(node, "scrub").finish()
