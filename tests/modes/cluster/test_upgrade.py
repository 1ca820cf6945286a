"""A cluster is upgraded node by node, and goes back in the same way; both releases run at once meanwhile."""

from __future__ import annotations

import asyncio
import random
import time
from collections.abc import Callable, Mapping
from contextlib import closing
from functools import partial
from itertools import cycle, product
from pathlib import Path
from typing import Any

import pytest
from bleepstore.problems import Problems
from bleepstore.sqlite.checksums.row_checksums import checksummed_tables
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED
from bleepstore.sqlite.integrity import DAMAGED_METADATA, damaged_metadata, find_damage
from bleepstore.sqlite.schema import connect
from bleepstore_backend_local.blobs.label_attribute import read_label
from bleepstore_metadata_raft.membership.members import Member, Membership
from bleepstore_metadata_raft.network.internal_http.client import Client
from bleepstore_metadata_raft.replication import node_messages

from tests.modes.cluster.faults import are_whole
from tests.modes.cluster.sdk_traffic import balanced_cluster, traffic
from tests.support import stored_versions
from tests.support.cluster.cluster_commands import cluster
from tests.support.cluster.cluster_nodes import Node, client, running
from tests.support.dated_certificates import write_certificate
from tests.support.encryption import refused
from tests.support.releases.archives import LAST_RELEASE
from tests.support.releases.release_code import environment_of, runs_release
from tests.support.status_client import problems
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system
WITHOUT_ENCRYPTION = "e4efe20"
RELEASES = (WITHOUT_ENCRYPTION, "d012972", "bc53116", "75fe60f", "8492c8f", LAST_RELEASE)
"""The earlier releases with clusters."""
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


def check_encryption_is_refused(node: Node) -> None:
    """The nodes of the earlier release would send encrypted bytes to clients."""
    s3 = stored_versions.client(node)
    with refused(503, "SlowDown"):
        s3.put_object(Bucket="upgraded", Key="missing", Body=b"secret", ServerSideEncryption="AES256")


@pytest.mark.parametrize("release", RELEASES)
def test_nodes_of_two_releases_are_one_store(tmp_path: Path, release: str) -> None:
    code = environment_of(release, tmp_path / "code")
    with running(tmp_path, None, codes=[code] * 3) as nodes:
        assert runs_release(nodes[0].process.pid, release), "the nodes run other code"
        client(nodes[0]).create_bucket(Bucket="upgraded")
        for direction, next_code in (("upgrade", {}), ("way back", code)):
            for node in nodes:
                write_and_read(nodes, f"{direction} before {node.name}")
                if (release, direction) == (WITHOUT_ENCRYPTION, "way back") and node is nodes[1]:
                    check_encryption_is_refused(node)
                node.stop()
                node.code = next_code
                node.start()
                if release in ("75fe60f", "8492c8f", LAST_RELEASE) and not next_code:
                    wait_until_sealed(node)
        write_and_read(nodes, "end")
        for node in nodes:  # the labels that new nodes wrote have survived the way back
            files = (node.directory / "data/objects/blobs").glob("*/*")
            assert any(read_label(path, path.name) for path in files), node.name


def test_writes_among_nodes_of_0_6_do_not_wait_for_regular_reports(tmp_path: Path) -> None:
    """A node of 0.6 has no inbox for receipts, even if its previous run had one."""
    code = environment_of("8492c8f", tmp_path / "code")
    with running(tmp_path, None, codes=[code, {}, {}]) as nodes:
        client(nodes[0]).create_bucket(Bucket="upgraded")
        check_writes_are_prompt(nodes)
        nodes[1].stop()
        nodes[1].code = code
        nodes[1].start()
        check_writes_are_prompt(nodes)


def check_writes_are_prompt(nodes: list[Node]) -> None:
    wait_for(lambda: are_whole(nodes), "nodes in service")
    clients = [client(node) for node in nodes]
    count = 10

    def is_prompt(writer: Any) -> bool:
        start = time.monotonic()
        for _ in range(count):
            etag = writer.put_object(Bucket="upgraded", Key="key", Body=str(time.monotonic()))["ETag"]
            for reader in clients:
                assert reader.head_object(Bucket="upgraded", Key="key")["ETag"] == etag
        return time.monotonic() - start < count * node_messages.INTERVAL / 3

    for writer in clients:
        wait_for(partial(is_prompt, writer), "writes that are faster than the regular reports")


@pytest.mark.parametrize("uses_tls", [False, True], ids=["plain", "tls"])
def test_rolling_upgrade_from_0_6_under_writes_loses_and_refuses_nothing(
    tmp_path: Path, uses_tls: bool
) -> None:
    """The clients are boto3 with its default retries, behind a load balancer."""
    code = environment_of("8492c8f", tmp_path / "code")
    # The certificate names no node, so the log could not use it.
    settings = {"tls": write_certificate(tmp_path, 365, 364).section} if uses_tls else {}
    objects: dict[str, bytes] = {}
    with balanced_cluster(tmp_path, codes=[code] * 3, cluster=settings) as (nodes, url):
        assert all(runs_release(node.process.pid, "8492c8f") for node in nodes), "the nodes run other code"

        def wait_for_writes() -> None:
            count = len(objects)
            wait_for(lambda: len(objects) > count + 10, "acknowledged writes")

        with traffic(url, objects, large=MANY_FRAMES):
            for node in nodes:
                wait_for(lambda: are_whole(nodes), "nodes in service")
                wait_for_writes()
                assert node.stop() == 0
                wait_for_writes()
                node.code = {}
                node.start()
            wait_for(lambda: are_whole(nodes), "nodes in service")
            wait_for_writes()

        clients = [client(node) for node in nodes]
        for one in clients:
            pages = one.get_paginator("list_objects_v2").paginate(Bucket="bucket")
            assert set(pages.search("Contents[].Key")) == objects.keys()
        for one, (key, body) in zip(cycle(clients), objects.items()):
            assert one.get_object(Bucket="bucket", Key=key)["Body"].read() == body
        wait_for(lambda: nodes[0].tables() == nodes[1].tables() == nodes[2].tables(), "equal tables")
        assert bool(problems(nodes[0], "log-not-encrypted")) == uses_tls
        check_no_transfer_was_refused(nodes)


def test_node_goes_back_to_0_6_while_its_peers_remember_its_offer_of_blake3(tmp_path: Path) -> None:
    """The clients do not retry, and each write needs all nodes, so no failed transfer stays hidden."""
    code = environment_of("8492c8f", tmp_path / "code")
    body = random.Random(0).randbytes(MANY_FRAMES)
    with running(tmp_path, None, codes=[code], storage={"replicas": 3, "sync": 3}) as nodes:
        changing, *peers = nodes
        client(changing).create_bucket(Bucket="upgraded")
        writer, reader = (client(node, attempts=1) for node in peers)

        def restart(next_code: Mapping[str, str]) -> None:
            assert changing.stop() == 0
            changing.code = next_code
            changing.start()
            wait_for(lambda: are_whole(nodes), "nodes in service")

        restart({})
        for s3, key in ((writer, "first"), (reader, "second")):
            s3.put_object(Bucket="upgraded", Key=key, Body=body)
        asyncio.run(transfer_with_outdated_offer(changing, body, go_back=lambda: restart(code)))
        assert runs_release(changing.process.pid, "8492c8f")

        writer.put_object(Bucket="upgraded", Key="third", Body=body)
        for node in peers:  # only the node with 0.6 keeps its copies
            for path in (node.directory / "data/objects/blobs").glob("*/*"):
                path.unlink(missing_ok=True)
        for s3, key in product((reader, writer), ("first", "second", "third")):
            assert s3.get_object(Bucket="upgraded", Key=key)["Body"].read() == body
        client(changing, attempts=1).put_object(Bucket="upgraded", Key="fourth", Body=body)
        check_no_transfer_was_refused(nodes)


async def transfer_with_outdated_offer(node: Node, body: bytes, *, go_back: Callable[[], None]) -> None:
    """Act as two workers of a peer, whose first requests after ``go_back`` are a write and a read.

    A peer's main process rarely has this case, because its background tasks contact the node first.
    """
    status = await asyncio.to_thread(node.status)
    (id,) = (entry["id"] for entry in status["nodes"] if entry["address"] == node.address)
    member = Member(id, node.address)
    stored = next(name for name in node.files() if name.startswith("blobs/"))
    writer, reader = (Client(Membership(Member("tests", "")), b"torture") for _ in range(2))
    with closing(writer), closing(reader):
        for worker in (writer, reader):
            await worker.ask(member, "GET", "/room")
            assert node.address in worker.blake3_addresses
        await asyncio.to_thread(go_back)

        with closing(await writer.call(member, "PUT", f"/blobs/{0:032x}", body=True)) as call:
            await call.write(body)
            await call.answer()
        path = f"/blobs/{Path(stored).name}?size={len(body)}&start=0&length={len(body)}"
        with closing(await reader.call(member, "GET", path)) as call:
            await call.answer()
            assert b"".join([piece async for piece in call]) == body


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
    problems = Problems(node.directory / "data")
    problems.record(damaged_metadata("planted"))
    wait_for(lambda: not problems.recorded(DAMAGED_METADATA), "copy")


@pytest.mark.full
def test_nodes_with_and_without_seals_copy_from_each_other(tmp_path: Path) -> None:
    code = environment_of("75fe60f", tmp_path / "code")
    with running(tmp_path, None, count=2, codes=[code]) as nodes:
        old, new = nodes
        client(old).create_bucket(Bucket="upgraded")
        write_and_read(nodes, "keys")
        # First the copy has no seals. Then the old node gets seals, which its writes make stale.
        for node in new, old, new:
            replace_database(node)
            write_and_read(nodes, "keys")
            wait_until_sealed(new)
        old.stop()
        old.code = {}
        old.start()
        write_and_read(nodes, "keys")
        wait_until_sealed(old)
        wait_for(lambda: old.tables() == new.tables(), "equal tables")
        assert [node.log.read_text().count("was replaced by") for node in nodes] == [0, 2]
        status, text = cluster(new, "export", str(tmp_path / "single"))
        assert status == 0, text
        with closing(connect(tmp_path / "single" / "metadata.db", read_only=True)) as db:
            assert find_damage(db) == []
            assert checksummed_tables(db) == [*CHECKSUMMED]


@pytest.mark.full
def test_parts_are_read_next_to_a_node_of_release_0_5(tmp_path: Path) -> None:
    """Each part has one copy, so a reader gets it from another node."""
    code = environment_of("75fe60f", tmp_path / "code")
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
