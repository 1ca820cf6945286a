"""``config check`` refuses the settings that ``serve`` refuses, and warns of the same ones."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest

from tests.support.cluster.node_certificates import issue
from tests.support.commands import run
from tests.support.server import ServerProcess

KEYS = {"auth": {"access_key": "team", "secret_key": "a-secret-of-yours"}}
FOLDER = {"backend": "files", "files": {"path": "share"}}
GATEWAY = {"backend": "aws", "aws": {"bucket": "upstream", "endpoint_url": "http://127.0.0.1:1"}}
ROOT_KEY = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="


def node(sections: dict | None = None, **cluster: object) -> dict:
    cluster = {"bind_addr": "127.0.0.1:9100", **cluster}
    return {"metadata": {"engine": "raft"}, "cluster": cluster, **(sections or {})}


REFUSED = {
    "no address": (node(bind_addr=""), "cluster.bind_addr: must be host:port"),
    "URL as address": (node(bind_addr="http://127.0.0.1:9100"), ", not a URL"),
    "port 0": (node(bind_addr="127.0.0.1:0"), "cluster.bind_addr: expected a port from 1 to 65533, found 0"),
    "no ports for the log": (node(bind_addr="127.0.0.1:65534"), "the next two"),
    "wildcard without peers": (node(bind_addr=":9100", secret="s"), "cannot determine its own address"),
    "no secret": (node(bind_addr="0.0.0.0:9100", peers=["127.0.0.2:9100"]), "cluster.secret: must be set"),
    "peer without port": (node(peers=["127.0.0.2"]), "cluster.peers[0]: must be host:port"),
    "URL as peer": (node(peers=["127.0.0.2:9100", "http://127.0.0.3:9100"]), "cluster.peers[1]: must be"),
    "port of a peer": (node(peers=["127.0.0.2:91000"]), "cluster.peers[0]: expected a port from 1 to"),
    "node id": (node(node_id="my node"), "cluster.node_id: must be one word"),
    "no database for the log": (node(log="postgres"), "cluster.dsn: must be set"),
    "port of the database": (node(log="postgres", dsn="postgresql://db:99999/log"), "from 1 to 65535"),
    "malformed database": (node(log="postgres", dsn="host=database"), "cluster.dsn: must be set"),
    "encryption on and off": (node(encrypt=False, tls={"log": True}), "cluster.encrypt: "),
    "port of the S3 API": (node({"server": {"port": 9101}}), "server.port: the cluster needs port 9101"),
    "copies": (
        node({"storage": {"replicas": 2, "sync": 3}}),
        "storage.sync: must be between 1 and storage.replicas",
    ),
    "node for tests": (node({"server": {"for_tests": True}}), "needs a single server"),
    "node with a folder": (node({"storage": FOLDER}), "only a single server"),
    "gateway for tests": ({"storage": GATEWAY, "server": {"for_tests": True}}, "needs its own storage"),
    "tests without their feature": (
        {"server": {"for_tests": True}, "plugins": {"disabled": ["rehearsal"]}},
        "feature that is disabled",
    ),
    "folder with versions": (
        {"storage": FOLDER, "buckets": [{"photos": {"keep_deleted": "30d"}}]},
        "buckets: photos: keep_deleted:",
    ),
    "azure without account": (
        {"storage": {"backend": "azure", "azure": {"container": "upstream"}}},
        "storage.azure: set account",
    ),
    "folder without scans": ({"storage": FOLDER, "plugins": {"disabled": ["upkeep"]}}, "lists upkeep"),
    "folder with another bucket": (
        {"storage": {**FOLDER, "files": {"path": "share", "as_bucket": "share"}}, "buckets": ["other"]},
        "the only bucket",
    ),
    "variable as secret": ({"metrics": {"token": "$TOKEN"}}, "metrics.token: looks like a variable"),
    "dialect": ({"server": {"dialect": "ceph"}}, "no plugin provides this dialect"),
}
WARNED = {
    "default keys": (
        {"auth": {"access_key": "bleepstore", "secret_key": "bleepstore-secret"}},
        "public defaults",
    ),
    "root key": ({"storage": FOLDER, "encryption": {"root_key": ROOT_KEY}}, "root key is not used"),
    "scrub": ({"storage": FOLDER, "upkeep": {"scrub_days": 7}}, "upkeep.scrub_days has no effect"),
    "short days": ({"lifecycle": {"day": "1m"}}, "lifecycle.day is 1m"),
    "user without rights": (
        {"users": [{"access_key": "app", "secret_key": "secret-of-app"}]},
        "user app: .*no permissions",
    ),
}


@pytest.fixture(autouse=True)
def _current_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("share").mkdir()


def write(sections: dict) -> None:
    Path("c.yaml").write_text(json.dumps({**KEYS, "server": {"port": 0}, **sections}, indent=1))


@pytest.mark.parametrize(("sections", "message"), REFUSED.values(), ids=REFUSED)
def test_both_commands_refuse_with_the_same_message(sections, message):
    write(sections)
    refusal = run("config", "check", "c.yaml", status=2)
    assert message in refusal
    has_port = "port" in sections.get("server", {})
    assert refusal in run("serve", "--config", "c.yaml", *(() if has_port else ("--port", 0)), status=2)


@pytest.mark.ci
@pytest.mark.parametrize("entry", ["private", "venv,Private"])
def test_both_commands_refuse_a_new_exclusion_that_misses_its_folder(entry):
    Path("share/docs/Private").mkdir(parents=True)
    if Path("share/docs/private").exists():
        entry = "venv,Private"  # this file system ignores case, and so do the patterns
    write({"storage": {**FOLDER, "files": {"path": "share", "exclude": [entry]}}})

    refusal = run("config", "check", "c.yaml", status=2)
    assert "--exclude=Private" in refusal
    assert refusal in run("serve", "--config", "c.yaml", "--port", 0, status=2)
    assert not list(Path().rglob("served-folders.json"))


@pytest.mark.parametrize(("sections", "message"), WARNED.values(), ids=WARNED)
def test_both_commands_warn_and_strict_fails(tmp_path, sections, message):
    write(sections)
    assert re.search(message, run("config", "check", "c.yaml"))
    assert re.search(message, run("config", "check", "--strict", "c.yaml", status=2))
    server = ServerProcess(tmp_path, arguments=("serve", "--config", "c.yaml"), forked=False)
    try:
        assert len(re.findall(message, server.start().log.read_text())) == 1
    finally:
        server.kill()


@pytest.mark.parametrize(
    ("sections", "message"),
    [
        ({"server": {"port": 9100}, "console": {"address": ":9100"}}, "S3 API .*port 9100"),
        (node({"console": {"address": ":9102"}}), "without the console.* cluster .*port 9102"),
        (node(peers=["0.0.0.0:9100"]), "0.0.0.0:9100 does not name a machine"),
        (node(peers=[":9100"]), ":9100 does not name a machine"),
    ],
)
def test_mistake_with_which_earlier_releases_started_is_a_warning(sections, message):
    write(sections)
    assert re.search(message, run("config", "check", "c.yaml"))


@pytest.mark.parametrize("sections", [{}, node(), {"storage": FOLDER}, {"storage": GATEWAY}])
def test_check_of_valid_settings_passes_and_creates_nothing(sections):
    write(sections)
    assert run("config", "check", "--strict", "c.yaml") == "c.yaml: ok\n"
    assert sorted(map(str, Path().rglob("*"))) == ["c.yaml", "share"]


def shared_file(sections: dict | None = None, **cluster: object) -> dict:
    """The file of nodes that have ``bind_addr`` in their variables."""
    cluster = {"peers": ["127.0.0.1:9110", "127.0.0.1:9120", "127.0.0.1:9130"], "secret": "s", **cluster}
    return {"metadata": {"engine": "raft"}, "cluster": cluster, **(sections or {})}


@pytest.mark.parametrize(
    ("sections", "unchecked"),
    [
        (shared_file(), "address and ports"),
        (shared_file(peers=[], secret=""), "cluster.secret"),
        (shared_file(encrypt=True), "cluster.tls"),
    ],
)
def test_shared_file_without_address_passes_with_a_note_but_does_not_serve(sections, unchecked):
    write(sections)
    note, verdict = run("config", "check", "--strict", "c.yaml").splitlines()
    assert note.startswith("note: cluster.bind_addr: ")
    assert unchecked in note
    assert verdict == "c.yaml: ok"
    assert "cluster.bind_addr: must be" in run("serve", "--config", "c.yaml", status=2)


@pytest.mark.parametrize(
    ("sections", "message"),
    [
        (shared_file(peers=["127.0.0.2"]), "cluster.peers[0]: must be host:port"),
        (shared_file(log="postgres"), "cluster.dsn: must be set"),
        (shared_file({"storage": {"replicas": 2, "sync": 3}}), "storage.sync: must be between"),
    ],
)
def test_other_mistakes_in_a_shared_file_are_refused(sections, message):
    write(sections)
    assert message in run("config", "check", "c.yaml", status=2)


def test_shared_file_is_fully_checked_with_the_variable_of_a_node():
    write(shared_file({"server": {"port": 9121}}))
    environ = {"BLEEPSTORE_CLUSTER_BIND_ADDR": "127.0.0.1:9120"}
    assert "the cluster needs port 9121" in run("config", "check", "c.yaml", status=2, environ=environ)


def test_missing_certificate_of_the_cluster_is_only_a_warning():
    write(node(tls={"certificate": "node.crt", "key": "node.key"}))
    assert "the server needs this file" in run("config", "check", "c.yaml")


def test_both_commands_refuse_a_certificate_that_the_log_cannot_use(tmp_path):
    files = issue(["another-machine"]).write(tmp_path / "tls")
    write(node(tls={**files, "log": True}))
    refusal = run("config", "check", "c.yaml", status=2)
    assert "not name this node" in refusal
    assert run("serve", "--config", "c.yaml", status=2) == refusal


def test_missing_key_file_of_a_node_is_a_warning():
    write(node({"auth": {**KEYS["auth"], "key_file": "users.key"}}))
    assert "does not create" in run("config", "check", "c.yaml")
