"""A cluster of the last release is upgraded node by node, and goes back in the same way."""

from __future__ import annotations

from contextlib import closing, suppress
from itertools import cycle
from pathlib import Path

import pytest
from bleepstore.problems import Problems
from bleepstore.sqlite.checksums.row_checksums import checksummed_tables
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED
from bleepstore.sqlite.integrity import DAMAGED_METADATA, damaged_metadata, find_damage
from bleepstore.sqlite.schema import connect
from bleepstore_backend_local.blobs.label_attribute import read_label
from botocore.exceptions import ClientError

from tests.modes.cluster.faults import are_whole
from tests.modes.cluster.sdk_traffic import balanced_cluster, traffic
from tests.support.cluster.cluster_commands import finish_upgrade, node_id
from tests.support.cluster.cluster_nodes import Node, client, running
from tests.support.dated_certificates import write_certificate
from tests.support.encryption import refused
from tests.support.iam_policies import deny, policy
from tests.support.releases.archives import LAST_RELEASE
from tests.support.releases.release_code import environment_of, runs_release
from tests.support.status_client import problems
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system
LARGE = b"large" * 20_000
"""A file, and no part of the log."""
MANY_FRAMES = 3_000_001
"""The size of a file that the nodes send in many frames."""


def write_and_read(nodes: list[Node], name: str) -> None:
    """Write through each node, and read all of it through each."""
    clients = [client(node) for node in nodes]
    bodies = {}
    for number, one in enumerate(clients):
        for body in (b"small", LARGE):
            key = f"{name}/{number}/{len(body)}"
            one.put_object(Bucket="upgraded", Key=key, Body=body)
            bodies[key] = body
    for one in clients:
        for key, body in bodies.items():
            assert one.get_object(Bucket="upgraded", Key=key)["Body"].read() == body
        with pytest.raises(one.exceptions.NoSuchKey):
            one.get_object(Bucket="upgraded", Key="missing")


def wait_until_sealed(node: Node) -> None:
    """Wait until all rows of a node have a seal, and check that none raises a false alarm."""

    def is_sealed() -> bool:
        with closing(connect(node.directory / "data" / "metadata.db", read_only=True)) as db:
            db.execute("BEGIN")
            assert not find_damage(db)
            return checksummed_tables(db) == [*CHECKSUMMED]

    wait_for(is_sealed, f"seals of {node.name}")
    assert not Problems(node.directory / "data").recorded(DAMAGED_METADATA)


def test_nodes_of_two_releases_are_one_store(tmp_path: Path) -> None:
    code = environment_of(LAST_RELEASE, tmp_path / "code")
    with running(tmp_path, None, codes=[code] * 3) as nodes:
        assert runs_release(nodes[0].process.pid, LAST_RELEASE), "the nodes run other code"
        client(nodes[0]).create_bucket(Bucket="upgraded")
        for direction, next_code in (("upgrade", {}), ("way back", code)):
            for node in nodes:
                write_and_read(nodes, f"{direction} before {node.name}")
                node.stop()
                node.code = next_code
                node.start()
                if not next_code:
                    wait_until_sealed(node)
        write_and_read(nodes, "end")
        for node in nodes:  # the labels that new nodes wrote have survived the way back
            files = (node.directory / "data/objects/blobs").glob("*/*")
            assert any(read_label(path, path.name) for path in files), node.name


@pytest.mark.parametrize("uses_tls", [False, True], ids=["plain", "tls"])
def test_rolling_upgrade_under_writes_loses_and_refuses_nothing(tmp_path: Path, uses_tls: bool) -> None:
    """The clients are boto3 with its default retries, behind a load balancer."""
    code = environment_of(LAST_RELEASE, tmp_path / "code")
    # The certificate names no node, so the log could not use it.
    settings = {"tls": write_certificate(tmp_path, 365, 364).section} if uses_tls else {}
    objects: dict[str, bytes] = {}
    with balanced_cluster(tmp_path, codes=[code] * 3, cluster=settings) as (nodes, url):
        assert all(runs_release(node.process.pid, LAST_RELEASE) for node in nodes), "the nodes run other code"

        def wait_for_writes() -> None:
            count = len(objects)
            wait_for(lambda: len(objects) > count + 10, "acknowledged writes")

        with traffic(url, objects, large=MANY_FRAMES):
            for node in nodes:
                wait_for(lambda: are_whole(nodes), "nodes in service")
                wait_for_writes()
                if node is nodes[-1]:
                    code, text = finish_upgrade(nodes[0])
                    assert (code, f"older release: {node_id(node)};" in text) == (2, True), text
                assert node.stop() == 0
                wait_for_writes()
                node.code = {}
                node.start()
            wait_for(lambda: are_whole(nodes), "nodes in service")
            wait_for_writes()

            wait_for(lambda: problems(nodes[0], "upgrade-not-finished"), "problem")
            code, text = finish_upgrade(nodes[0])
            assert (code, "feature level 25" in text) == (0, True), text
            wait_for(lambda: not problems(nodes[0], "upgrade-not-finished"), "end of the problem")
            wait_for_writes()

        clients = [client(node) for node in nodes]
        for one in clients:
            pages = one.get_paginator("list_objects_v2").paginate(Bucket="bucket")
            assert set(pages.search("Contents[].Key")) == objects.keys()
        for one, (key, body) in zip(cycle(clients), objects.items()):
            assert one.get_object(Bucket="bucket", Key=key)["Body"].read() == body
        wait_for(lambda: nodes[0].tables() == nodes[1].tables() == nodes[2].tables(), "equal tables")
        assert problems(nodes[0], "cluster-not-encrypted")
        check_no_transfer_was_refused(nodes)


def check_no_transfer_was_refused(nodes: list[Node]) -> None:
    """No node has taken a frame for forged, or a copy for damaged."""
    for node in nodes:
        assert node.tracebacks == []
        assert [name for name in node.files() if name.startswith("quarantine/")] == []
        printed = "".join(log.read_text() for log in (node.earlier, node.log) if log.exists())
        for complaint in ("changed in transit", "is malformed", "is not signed", "replaced by a copy"):
            assert complaint not in printed


def replace_database(node: Node) -> None:
    """Make a node copy the database of another one."""
    recorded = Problems(node.data)
    recorded.record(damaged_metadata("planted"))
    wait_for(lambda: not recorded.recorded(DAMAGED_METADATA), "copy")


@pytest.mark.full
def test_nodes_of_two_releases_copy_the_metadata_from_each_other(tmp_path: Path) -> None:
    code = environment_of(LAST_RELEASE, tmp_path / "code")
    with running(tmp_path, None, count=2, codes=[code]) as nodes:
        old, new = nodes
        client(old).create_bucket(Bucket="upgraded")
        write_and_read(nodes, "first")
        for node in nodes:
            replace_database(node)
            write_and_read(nodes, node.name)
        wait_for(lambda: old.tables() == new.tables(), "equal tables")


@pytest.mark.full
def test_policy_with_a_new_action_is_refused_until_the_last_node_is_upgraded(tmp_path: Path) -> None:
    code = environment_of(LAST_RELEASE, tmp_path / "code")
    statement = deny("s3:GetObjectVersionAnnotation", "upgraded/*") | {"Principal": "*"}
    at = {"Bucket": "upgraded", "Policy": policy(statement)}
    with running(tmp_path, None, count=2, codes=[code]) as (old, new):
        client(old).create_bucket(Bucket="upgraded")
        with refused(503, "SlowDown"):
            client(new, attempts=1).put_bucket_policy(**at)
        client(old).put_object(Bucket="upgraded", Key="before")

        def is_accepted() -> bool:
            with suppress(ClientError):
                return bool(new.s3.put_bucket_policy(**at))
            return False

        old.stop()
        old.code = {}
        old.start()
        wait_for(is_accepted, "the agreement on the feature level")
        client(old).put_object(Bucket="upgraded", Key="after")


@pytest.mark.full
def test_parts_are_read_next_to_a_node_of_the_last_release(tmp_path: Path) -> None:
    """Each part has one copy, so a reader gets it from another node."""
    code = environment_of(LAST_RELEASE, tmp_path / "code")
    with running(tmp_path, None, codes=[code], storage={"replicas": 1, "sync": 1}) as nodes:
        old, new, other = map(client, nodes)
        old.create_bucket(Bucket="upgraded")
        for number, completer in ((1, old), (2, new)):
            at = {"Bucket": "upgraded", "Key": str(number)}
            at["UploadId"] = old.create_multipart_upload(**at)["UploadId"]
            parts = [
                {"PartNumber": number, "ETag": old.upload_part(**at, PartNumber=number, Body=LARGE)["ETag"]}
            ]
            for one in (new, other):
                assert one.get_part(**at, PartNumber=number)["Body"].read() == LARGE
            completer.complete_multipart_upload(**at, MultipartUpload={"Parts": parts})
            assert old.get_object(Bucket="upgraded", Key=at["Key"])["Body"].read() == LARGE
            if number == 1:
                assert other.get_part(**at, PartNumber=1)["Body"].read() == LARGE
        nodes[0].stop()
        nodes[0].code = {}
        nodes[0].start()
        for node in nodes:  # the old node has also stored that part 2 became part 1
            with refused(400, "InvalidRequest"):
                client(node).get_part(**at, PartNumber=1)
