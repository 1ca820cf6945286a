"""The example of ``docs/use/declare-storage.md``: the same file runs a test, a server and a cluster."""

import subprocess
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path

import httpx
import pytest
from botocore.exceptions import ClientError

from tests.release.pages.manual_pages import blocks
from tests.support.accounts import FIRST, Account
from tests.support.cluster.cluster_nodes import PORT
from tests.support.cluster.loopback import loopback_network
from tests.support.code_blocks import files, write
from tests.support.notifications import Webhook, webhook
from tests.support.patient_clients import patient
from tests.support.repository import ROOT
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE, wait_for

__all__ = ["webhook"]

PAGE = "use/declare-storage.md"
ORIGIN = "https://shop.example"
SHOP = Account("shop", "the-secret-of-shop")
RESIZER = Account("resizer", "the-secret-of-resizer")


@pytest.fixture
def project(tmp_path: Path) -> Path:
    """A folder with the files of the page."""
    write(tmp_path, PAGE)
    return tmp_path


@pytest.fixture
def launch_example(project, webhook) -> Iterator:
    """Launches a server with the unchanged file. Only its variables differ."""
    servers = []

    def launch(variables: Mapping[str, str]) -> ServerProcess:
        server = ServerProcess(project / f"server-{len(servers)}")
        server.arguments = ["serve", str(server.data), "--config", str(project / "bleepstore.yaml")]
        server.environ = {
            "BLEEPSTORE_SERVER_PORT": "0",
            "BLEEPSTORE_SERVER_WORKERS": "1",
            "BLEEPSTORE_CONSOLE_ENABLED": "false",
            "BLEEPSTORE_AUTH_ACCESS_KEY": FIRST.access_key,
            "BLEEPSTORE_AUTH_SECRET_KEY": FIRST.secret_key,
            "SHOP_SECRET": SHOP.secret_key,
            "RESIZER_SECRET": RESIZER.secret_key,
            "RESIZER_URL": f"http://127.0.0.1:{webhook.server_port}/events",
            **variables,
        }
        servers.append(server)
        server.launch()
        return server

    yield launch
    for server in servers:
        server.kill()


def assert_application_works(front: ServerProcess, back: ServerProcess, webhook: Webhook) -> None:
    """The shop and its browsers use ``front``, and the resizer uses ``back``."""
    shop = patient(front.client(SHOP, https=False))
    resizer = patient(back.client(RESIZER, https=False))

    url = shop.generate_presigned_url("put_object", {"Bucket": "uploads", "Key": "cat.jpg"})
    preflight = httpx.options(url, headers={"Origin": ORIGIN, "Access-Control-Request-Method": "PUT"})
    assert preflight.headers["Access-Control-Allow-Origin"] == ORIGIN
    draft = shop.put_object(Bucket="uploads", Key="tmp/draft.txt", Body=b"")
    assert "Expiration" in draft
    assert httpx.put(url, content=b"photo", headers={"Origin": ORIGIN}).status_code == 200

    wait_for(lambda: webhook.keys("uploads"), "the event")
    assert set(webhook.keys("uploads")) == {"cat.jpg"}
    photo = resizer.get_object(Bucket="uploads", Key="cat.jpg")
    assert photo["Body"].read() == b"photo"
    assert "Expiration" not in photo
    resizer.put_object(Bucket="thumbnails", Key="cat.jpg", Body=b"thumbnail")
    assert httpx.get(f"{front.url}/thumbnails/cat.jpg").content == b"thumbnail"

    assert httpx.get(f"{front.url}/uploads/cat.jpg").status_code == 403
    with pytest.raises(ClientError, match="AccessDenied"):
        resizer.delete_object(Bucket="uploads", Key="cat.jpg")
    with pytest.raises(ClientError, match="AccessDenied"):
        shop.put_object(Bucket="thumbnails", Key="dog.jpg", Body=b"")


def is_applied(node: ServerProcess) -> bool:
    """Whether the last entry exists. A cluster applies the entries in the background."""
    try:
        node.s3.get_bucket_policy(Bucket="thumbnails")
    except ClientError:
        return False
    return True


def test_example_runs_a_server(launch_example, webhook):
    server = launch_example({})
    server.wait_until_ready()

    assert_application_works(server, server, webhook)


def test_example_runs_a_cluster_of_three(launch_example, webhook):
    network = loopback_network()
    addresses = [f"{network}.{number}:{PORT}" for number in (1, 2, 3)]
    cluster = {
        "BLEEPSTORE_METADATA_ENGINE": "raft",
        "BLEEPSTORE_CLUSTER_PEERS": ",".join(addresses),
        "BLEEPSTORE_CLUSTER_SECRET": "a-long-random-text",
    }
    nodes = [launch_example({**cluster, "BLEEPSTORE_CLUSTER_BIND_ADDR": address}) for address in addresses]
    for node in nodes:
        node.wait_until_ready()
    wait_for(lambda: all(map(is_applied, nodes)), "the entries on all nodes")

    assert_application_works(nodes[0], nodes[2], webhook)


def test_example_runs_a_test_without_its_secrets(project, monkeypatch):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    command = [sys.executable, "-m", "pytest", "-p", "bleepstore.pytest_plugin", "test_shop.py"]

    result = subprocess.run(command, cwd=project, capture_output=True, text=True, timeout=PATIENCE)

    assert result.returncode == 0, result.stdout + result.stderr


def test_readme_shows_lines_of_the_example():
    (excerpt,) = (block.code for block in blocks(ROOT / "README.md") if block.code.startswith("buckets:"))
    example = files(PAGE)["bleepstore.yaml"]

    assert set(excerpt.splitlines()) <= set(example.splitlines())
