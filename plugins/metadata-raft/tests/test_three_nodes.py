"""Three real nodes with their NATS servers on this machine. All tests here share them."""

import json
import os
from collections.abc import Iterator
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta
from signal import SIGCONT, SIGSTOP
from typing import Any

import pytest
from botocore.exceptions import ClientError

from tests.support.cluster.cluster_nodes import Node, client, running
from tests.support.waiting import wait_for
from tests.support.wire.raw_http import request_bytes
from tests.support.wire.signed_wire import Wire

pytestmark = pytest.mark.system
SIZE = 1_000_000


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[Node]]:
    with running(tmp_path_factory.mktemp("nodes"), None, upkeep={"interval": 1}) as started:
        client(started[0]).create_bucket(Bucket="bucket")
        yield started


def put(node: Node, *keys: str) -> dict[str, bytes]:
    content = {key: os.urandom(SIZE) for key in keys}
    s3 = client(node)
    for key, data in content.items():
        s3.put_object(Bucket="bucket", Key=key, Body=data)
    return content


def read_all(node: Node) -> dict[str, bytes]:
    """Every object of the bucket."""
    s3: Any = client(node)
    keys = [entry["Key"] for entry in s3.list_objects_v2(Bucket="bucket").get("Contents", ())]
    return {key: s3.get_object(Bucket="bucket", Key=key)["Body"].read() for key in keys}


def files(node: Node) -> list[str]:
    """The files on a node's disk, including its trash."""
    folder = node.directory / "data" / "objects"
    places = (folder / name for name in ("blobs", "tmp", "trash", "quarantine"))
    return [path.name for place in places for path in place.rglob("*") if path.is_file()]


def delete(node: Node, *keys: str) -> None:
    s3 = client(node)
    for key in keys:
        s3.delete_object(Bucket="bucket", Key=key)


def test_answered_write_is_visible_on_every_node(nodes: list[Node]) -> None:
    clients = [client(node) for node in nodes]
    place = {"Bucket": "bucket", "Key": "key"}
    for number in range(60):
        clients[number % 3].put_object(**place, Body=b"%d" % number)
        for one in clients:
            assert one.get_object(**place)["Body"].read() == b"%d" % number
    delete(nodes[0], "key")


def test_versions_and_locks_are_equal_on_every_node(nodes: list[Node]) -> None:
    one, two, three = (client(node) for node in nodes)
    one.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    place = {"Bucket": "locked", "Key": "key"}
    versions = [two.put_object(**place, Body=b"%d" % number)["VersionId"] for number in range(3)]
    assert [three.get_object(**place, VersionId=id_)["Body"].read() for id_ in versions] == [b"0", b"1", b"2"]
    until_then = datetime.now(UTC) + timedelta(days=1)
    one.put_object_retention(
        **place, VersionId=versions[0], Retention={"Mode": "COMPLIANCE", "RetainUntilDate": until_then}
    )
    for other in two, three:
        with pytest.raises(ClientError, match="protected by object lock"):
            other.delete_object(**place, VersionId=versions[0])
    three.delete_object(**place)
    with pytest.raises(ClientError, match="NoSuchKey"):
        one.get_object(**place)


@pytest.mark.full
def test_lifecycle_removes_objects_on_all_nodes(nodes: list[Node]) -> None:
    one, two, three = (client(node) for node in nodes)
    one.create_bucket(Bucket="rules")
    for key in "old/1", "old/2", "new":
        two.put_object(Bucket="rules", Key=key, Body=b"body")
    rule = {
        "Status": "Enabled",
        "Filter": {"Prefix": "old/"},
        "Expiration": {"Date": datetime(2026, 1, 1, tzinfo=UTC)},
    }
    three.put_bucket_lifecycle_configuration(Bucket="rules", LifecycleConfiguration={"Rules": [rule]})
    wait_for(lambda: two.list_objects_v2(Bucket="rules")["KeyCount"] == 1, "removal of what is old")
    assert [entry["Key"] for entry in one.list_objects_v2(Bucket="rules")["Contents"]] == ["new"]


def test_admin_api_describes_the_node_that_gets_the_request(nodes: list[Node]) -> None:
    replies = [Wire(node).ask("GET", "/_bleepstore/v1/server", b"") for node in nodes]
    names = [json.loads(reply.body)["node"] for reply in replies]
    kept = [(node.directory / "data" / "metadata.db-node").read_text().split()[0] for node in nodes]
    assert names == kept


def test_files_are_read_and_deleted_through_every_node_while_one_is_dead(nodes: list[Node]) -> None:
    """After its restart, the dead node catches up, and no node keeps files of deleted objects."""
    one, two, dead = nodes
    content = put(one, *(f"before-{number}" for number in range(12)))
    assert sum(len(files(node)) for node in nodes) >= 2 * len(content)
    # A node that is slow to take its copy causes a third one for a while.
    wait_for(lambda: sum(len(files(node)) for node in nodes) == 2 * len(content), "two copies")
    assert all(files(node) for node in nodes)
    dead.kill()
    for node in one, two:
        assert read_all(node) == content
    deleted = list(content)[::2]
    delete(two, *deleted)
    content = {key: data for key, data in content.items() if key not in deleted}
    content |= put(two, *(f"after-{number}" for number in range(4)))
    dead.start()
    wait_for(lambda: read_all(dead) == content, "all that was written meanwhile")
    delete(dead, *content)
    wait_for(lambda: not any(files(node) for node in nodes), "empty disks")


def test_node_that_stood_still_refuses_no_write_for_something_that_it_has_missed(nodes: list[Node]) -> None:
    stopped = next(node for node in nodes if node is not max(nodes, key=lambda one: one.elected))
    other = next(node for node in nodes if node is not stopped)
    s3 = client(other)
    wire = Wire(stopped)
    with ExitStack() as stack:
        stopped.signal(SIGSTOP)
        try:
            s3.create_bucket(Bucket="missed")  # it waits until the node is out of service
            s3.put_object(Bucket="missed", Key="source", Body=b"source")
            upload = s3.create_multipart_upload(Bucket="bucket", Key="parts")["UploadId"]
            part = f"/bucket/parts?partNumber=1&uploadId={upload}"
            writes = {part: {}, "/missed/key": {}, "/bucket/copy": {"x_amz_copy_source": "/missed/source"}}
            connections = [stack.enter_context(wire.connect()) for _ in writes]
            for connection, (path, headers) in zip(connections, writes.items(), strict=True):
                signed = wire.signed("PUT", path, b"", **headers)
                connection.send(request_bytes("PUT", path, signed.headers, b""))
        finally:
            stopped.signal(SIGCONT)
        assert {connection.reply().status for connection in connections} <= {200, 503}
    wait_for(lambda: wire.ask("PUT", part, b"part").status == 200, "accepted part")
    s3.abort_multipart_upload(Bucket="bucket", Key="parts", UploadId=upload)
    wait_for(lambda: wire.ask("PUT", part, b"part").status == 404, "refused part")
    delete(other, "copy")


@pytest.mark.full
def test_node_without_contact_returns_its_objects_and_never_404(
    nodes: list[Node],
) -> None:
    last = nodes[2]
    others = nodes[:2]
    content = put(last, "known")
    wire = Wire(last)
    for node in others:
        node.signal(SIGSTOP)
    try:
        wait_for(
            lambda: wire.ask("GET", "/_bleepstore/health/ready", b"").status == 503, "node that is not ready"
        )
        assert wire.ask("GET", "/bucket/known", b"").body == content["known"]
        for path in "/bucket/unknown", "/unknown/key", "/bucket/known?uploadId=unknown", "/bucket":
            reply = wire.ask("GET", path, b"")
            assert reply.status == 503, path
            assert reply.headers["retry-after"] == "1", path
    finally:
        for node in others:
            node.signal(SIGCONT)
    wait_for(lambda: wire.ask("GET", "/_bleepstore/health/ready", b"").status == 200, "node that is ready")
    assert wire.ask("GET", "/bucket/unknown", b"").status == 404
    delete(last, "known")
