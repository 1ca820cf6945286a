"""Servers and commands find the database of a node whose configuration has ``metadata.sqlite.path``."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.commands import run, run_command
from tests.support.ports import free_port
from tests.support.releases.release_code import environment_of
from tests.support.server import ServerProcess, boto3_session

pytestmark = pytest.mark.system
LARGE = b"large" * 20_000
BOTH_PATHS = {"storage": {"local": {"root_dir": "./data/objects"}}}


@pytest.fixture
def server(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[ServerProcess]:
    """A cluster of one node, which is started in its folder and without ``DIR``."""
    monkeypatch.chdir(tmp_path)
    arguments = ("serve", "--config", "bleepstore.yaml", "--port", "0", "--workers", "1")
    server = ServerProcess(tmp_path, arguments=arguments, forked=False)
    server.settings = {"cluster": {"bind_addr": f"127.0.0.1:{free_port()}"}}
    yield server
    server.kill()


def configure(server: ServerProcess, engine: str, **sections: object) -> None:
    metadata = {"engine": engine, "sqlite": {"path": "./data/metadata.db"}}
    server.settings = {**server.settings, "metadata": metadata, **sections}
    server.configure()


def fill(server: ServerProcess) -> dict[str, str]:
    """Store an object and a user. Returns the user's keys, which need the key file."""
    server.s3.create_bucket(Bucket="photos")
    server.s3.put_object(Bucket="photos", Key="large", Body=LARGE)
    server.iam.create_user(UserName="alice")
    return server.iam.create_access_key(UserName="alice")["AccessKey"]


def check_store(server: ServerProcess, key: dict[str, str]) -> None:
    assert server.s3.get_object(Bucket="photos", Key="large")["Body"].read() == LARGE
    alice = boto3_session().client(
        "sts",
        endpoint_url=server.url,
        region_name="us-east-1",
        aws_access_key_id=key["AccessKeyId"],
        aws_secret_access_key=key["SecretAccessKey"],
    )
    assert alice.get_caller_identity()["Arn"].endswith("user/alice")
    # The port is not in the configuration, so `status` can find it only next to the database.
    assert "problems" in json.loads(run_command("status", "--json").stdout)
    run("scrub")


def databases(folder: Path) -> list[str]:
    return [str(path.relative_to(folder)) for path in folder.rglob("metadata.db")]


@pytest.mark.parametrize("sections", [BOTH_PATHS, {}], ids=["with root_dir", "without root_dir"])
def test_single_server_becomes_a_cluster_by_a_change_of_the_engine(server, tmp_path, sections):
    configure(server, "sqlite", **sections)
    key = fill(server.start())
    server.stop()
    configure(server, "raft")
    check_store(server.start(), key)
    assert databases(tmp_path) == ["data/metadata.db"]
    assert server.log_lines("is not used") == []


@pytest.mark.parametrize(
    ("sections", "database"),
    [(BOTH_PATHS, "data/objects/metadata.db"), ({}, "bleepstore-data/metadata.db")],
    ids=["with root_dir", "without root_dir"],
)
def test_node_of_release_0_6_keeps_its_database(server, tmp_path, sections, database):
    configure(server, "raft", **sections)
    # A node does not create its key file. The default is next to the folder of the database.
    key_file = Path(database).parent.with_suffix(".key")
    key_file.parent.mkdir(exist_ok=True)
    key_file.write_text("0123456789abcdef" * 4)
    key_file.chmod(0o600)
    server.code = environment_of("8492c8f", tmp_path / "code")
    key = fill(server.start())
    server.stop()
    server.code = {}
    check_store(server.start(), key)
    assert databases(tmp_path) == [database]
    for output in (server.log.read_text(), run("config", "check")):
        assert "metadata.sqlite.path: is not used" in output
        assert f"has the database {tmp_path / database}" in output

    server.stop()
    assert f"metadata.sqlite.path: {tmp_path / database}" in run("cluster", "leave")
    check_store(server.start(), key)
    assert databases(tmp_path) == [database]
