"""All nodes of a cluster must use the same cloud storage, in a mode that is safe for several writers."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError

from tests.modes.cluster.faults import are_whole
from tests.support import status_client
from tests.support.cluster.cluster_nodes import PORT, Node, client
from tests.support.cluster.loopback import loopback_network
from tests.support.emulators import aws
from tests.support.emulators.faulty_http import faulty, silent
from tests.support.releases.archives import LAST_RELEASE
from tests.support.releases.release_code import environment_of
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system

BUCKET = "upstream"


class Site:
    """A cloud, and three nodes that have not started."""

    def __init__(self, directory: Path, endpoint: aws.Endpoint) -> None:
        self.endpoint = endpoint
        self.cloud = endpoint.client()
        self.cloud.create_bucket(Bucket=BUCKET)
        network = loopback_network()
        hosts = [f"{network}.{number}" for number in (1, 2, 3)]
        cluster = {"peers": [f"{host}:{PORT}" for host in hosts]}
        self.nodes = [
            Node(directory / name, host, None, {"cluster": {**cluster, "node_id": name}}, aws.KEYS, None)
            for name, host in zip(("one", "two", "three"), hosts, strict=True)
        ]

    def launch(self, node: Node, **values: Any) -> None:
        values = {"bucket": BUCKET, "region": "us-east-1", "prefix": "right", **values}
        storage = {"backend": "aws", "aws": aws.settings(self.endpoint, "bleepstore", **values)}
        node.settings = {**node.settings, "storage": storage}
        node.launch()

    def names(self, prefix: str = "") -> list[str]:
        listing = self.cloud.list_objects_v2(Bucket=BUCKET, Prefix=prefix)
        return [entry["Key"] for entry in listing.get("Contents", ())]

    def copy(self, source: str, target: str) -> None:
        self.cloud.copy_object(Bucket=BUCKET, Key=target, CopySource=f"{BUCKET}/{source}")


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    with aws.UPSTREAMS["bleepstore"](tmp_path / "cloud") as endpoint:
        site = Site(tmp_path, endpoint)
        try:
            yield site
        finally:
            for node in site.nodes:
                node.kill()


def refusal(node: Node) -> str:
    wait_for(lambda: node.has_ended, node.log_tail)
    return node.log.read_text()


def problems(node: Node) -> str:
    return " ".join(problem["kind"] for problem in status_client.problems(node))


def test_founders_with_different_prefixes_create_one_marker(site: Site) -> None:
    prefixes = dict(zip(site.nodes, ("right", "right", "wrong"), strict=True))
    for node, prefix in prefixes.items():
        site.launch(node, prefix=prefix)
    wait_for(lambda: any(node.has_ended for node in site.nodes), site.names)

    (marker,) = [name for name in site.names() if name.endswith("/store")]
    chosen = marker.partition("/")[0]
    refused = [node for node, prefix in prefixes.items() if prefix != chosen]
    for node in refused:
        text = refusal(node)
        assert "storage.aws.prefix: this node" in text
        assert f"s3://{BUCKET}/right at" in text
        assert f"s3://{BUCKET}/wrong at" in text
        assert site.names(prefixes[node]) == []

    # A second attempt must not create the marker either, and the default backend is refused as well.
    node = refused[0]
    node.launch()
    assert "storage.aws.prefix: this node" in refusal(node)
    node.settings = {**node.settings, "storage": {"backend": "local"}}
    node.launch()
    assert "storage.backend: this node" in refusal(node)

    for node in refused:
        site.launch(node, prefix=chosen)
    for node in site.nodes:
        node.wait_until_ready()
    wait_for(lambda: are_whole(site.nodes), "all nodes in service")
    client(refused[0]).create_bucket(Bucket="bucket")
    client(refused[0]).put_object(Bucket="bucket", Key="key", Body=b"data")
    assert [node.read("bucket", "key") for node in site.nodes] == [b"data"] * 3


@pytest.mark.full
def test_founders_replace_a_node_that_dies_while_it_creates_the_marker(site: Site) -> None:
    held = []

    def hold(request: Any) -> None:
        held.append(request)
        silent(request)

    with faulty(site.endpoint.url) as proxy:
        proxy.arm(hold, method="PUT", target=".bleepstore/store")
        for node in site.nodes:
            site.launch(node, endpoint_url=proxy.endpoint)

        def waiting() -> list[Node]:
            return [node for node in site.nodes if node.log_lines("is creating the store marker")]

        wait_for(lambda: held and len(waiting()) == 2)
        others = waiting()
        (creator,) = set(site.nodes) - set(others)
        creator.kill()
        for node in others:
            node.wait_until_ready()
        client(others[0]).create_bucket(Bucket="bucket")
        client(others[0]).put_object(Bucket="bucket", Key="key", Body=b"data")
        assert others[1].read("bucket", "key") == b"data"


def test_node_with_a_second_marker_is_reported_and_deletes_no_row(site: Site) -> None:
    first, second, stray = site.nodes
    for node in site.nodes:
        site.launch(node)
    for node in site.nodes:
        node.wait_until_ready()
    s3 = client(first)
    s3.create_bucket(Bucket="bucket")
    for key in ("kept", "deleted"):
        s3.put_object(Bucket="bucket", Key=key, Body=b"data")

    stray.stop()
    site.copy("right/.bleepstore/store", "wrong/.bleepstore/store")
    site.launch(stray, prefix="wrong")
    stray.wait_until_ready()
    with pytest.raises(ClientError) as raised:
        client(stray, attempts=1).get_object(Bucket="bucket", Key="kept")
    assert raised.value.response["ResponseMetadata"]["HTTPStatusCode"] == 503
    assert second.read("bucket", "kept") == b"data"
    wait_for(lambda: "separate-storage" in problems(first), lambda: problems(first))

    stray.stop()
    site.launch(stray)
    stray.wait_until_ready()
    wait_for(lambda: "separate-storage" not in problems(first), lambda: problems(first))
    site.cloud.delete_object(Bucket=BUCKET, Key="right/bucket/deleted")
    with pytest.raises(ClientError, match="NoSuchKey"):
        client(stray).get_object(Bucket="bucket", Key="deleted")


def test_founders_refuse_single_writer(site: Site) -> None:
    for node in site.nodes:
        site.launch(node, conditions="single_writer")
    for node in site.nodes:
        assert "so no new cluster starts with it" in refusal(node)
        assert not (node.data / "metadata.db").exists()
    assert site.names() == []


def test_founders_refuse_single_writer_after_their_service_has_failed_its_test(tmp_path: Path) -> None:
    """By then they are members, but have never served."""
    with aws.UPSTREAMS["moto"](tmp_path / "cloud") as endpoint, ExitStack() as ending:
        site = Site(tmp_path, endpoint)
        for node in site.nodes:
            ending.callback(node.kill)
            site.launch(node, conditions="upstream")
        wait_for(lambda: any(node.log_lines("ignores preconditions") for node in site.nodes))
        for node in site.nodes:
            node.kill()

        for node in site.nodes:
            site.launch(node, conditions="single_writer")
        wait_for(lambda: any(node.log_lines("so no new cluster starts with it") for node in site.nodes))
        # A node that was killed during its own test of the service leaves test objects for a later clean-up.
        assert site.names() == site.names("right/.bleepstore/probes/")


@pytest.mark.full
def test_existing_cluster_with_single_writer_replaces_a_node_and_reports_it(
    site: Site, tmp_path: Path
) -> None:
    code = environment_of(LAST_RELEASE, tmp_path / "release")
    replaced = site.nodes[0]
    own_code = replaced.code
    for node in site.nodes:
        node.code = code
        site.launch(node, conditions="single_writer")
    for node in site.nodes:
        node.wait_until_ready()

    replaced.stop()
    replaced.lose_disk()
    replaced.code = own_code
    cluster: Any = replaced.settings["cluster"]
    cluster["encrypt"] = False  # as in all clusters of that release
    replaced.start()
    wait_for(lambda: "single-writer" in problems(replaced), lambda: problems(replaced))
