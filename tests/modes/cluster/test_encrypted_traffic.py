"""What the packets between the nodes of a new cluster reveal, and how an upgraded cluster gets new nodes."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import pytest

from tests.modes.cluster.test_log_tls import password_of, pod_hosts, recording
from tests.support.cluster.named_hosts import (
    PORT,
    SECRET,
    Host,
    check_objects,
    named_hosts,
    start_all,
    wait_for_one_store,
    write_objects,
)
from tests.support.releases.archives import LAST_RELEASE
from tests.support.releases.release_code import environment_of
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system

BUCKET = "private-bucket"
BODIES = {"private-key/small": b"content in the log", "private-key/large": b"content in a file" * 20_000}
USER = "private-user"
SECRET_KEY = "secret-key-of-the-user"
KEY_FILE = "5a" * 32
DATA = {
    "bucket": BUCKET.encode(),
    "key": b"private-key",
    "small object": b"content in the log",
    "large object": b"content in a file",
    "user": USER.encode(),
    "status for the command": b'"in_service"',
    "password of the log": password_of(SECRET).encode(),
}
"""What an unencrypted cluster reveals."""
SECRETS = {
    "cluster.secret": SECRET.encode(),
    "secret key": SECRET_KEY.encode(),
    "key file": KEY_FILE.encode(),
}
"""What no cluster reveals."""
MAY_CONNECT = "cluster.encrypt: false"


def succeed(host: Host, *words: object) -> None:
    done = host.command(*words)
    assert done.returncode == 0, done.stdout + done.stderr


def set_peers(hosts: Sequence[Host], names: Sequence[str], discovery: str) -> None:
    for host in hosts:
        host.cluster |= {"peers": [f"{name}:{PORT}" for name in names], "discovery": discovery}


@pytest.mark.parametrize(
    ("settings", "revealed"), [({}, set()), ({"encrypt": False}, set(DATA))], ids=["default", "not encrypted"]
)
def test_packets_of_a_new_cluster_reveal_nothing(
    tmp_path: Path, settings: dict[str, bool], revealed: set[str]
) -> None:
    """Three nodes find each other by DNS, and a fourth by gossip. The plain run proves the recording."""
    secret_file = tmp_path / "secret"
    secret_file.write_text(SECRET_KEY)
    with named_hosts(tmp_path, 4, lambda me, hosts: pod_hosts(me, hosts[:3])) as hosts:
        *founders, added = hosts
        set_peers(founders, ["nodes"], "dns")
        set_peers([added], ["node-1.nodes"], "gossip")
        for host in hosts:
            host.cluster |= settings
            (host.directory / "data.key").touch(mode=0o600)
            (host.directory / "data.key").write_text(KEY_FILE)

        with recording(hosts) as streams:
            start_all(founders)
            wait_for_one_store(founders, log_copies=3)
            founders[0].call("create_bucket", Bucket=BUCKET)
            for key, body in BODIES.items():
                founders[0].call("put_object", Bucket=BUCKET, Key=key, Body=body)
            succeed(founders[1], "user", "add", USER, "--access-key", USER, "--secret-file", secret_file)
            succeed(added, "cluster", "join")
            added.start()
            wait_for_one_store(hosts, log_copies=3)
            check_objects(hosts, BUCKET, BODIES)
            for host in hosts:
                host.kill()

    assert sum(map(len, streams.values())) > sum(map(len, BODIES.values())), "too little was recorded"
    recorded = b"\n".join(streams.values())
    assert {name for name, text in (DATA | SECRETS).items() if text in recorded} == revealed


def join_unencrypted(host: Host) -> None:
    """Start an empty node. It names the setting, and then joins with it."""
    host.launch()
    host.wait_for_line(MAY_CONNECT)
    host.kill()
    host.cluster["encrypt"] = False
    host.start()


@pytest.mark.full
def test_upgraded_cluster_gets_new_nodes_with_the_setting_that_they_name(tmp_path: Path) -> None:
    code = environment_of(LAST_RELEASE, tmp_path / "code")
    with named_hosts(tmp_path, 5) as hosts:
        first, emptied, replaced, added, replacement = hosts
        founders = hosts[:3]
        set_peers(hosts, [host.name for host in founders], "static")
        for host in founders:
            host.code = code
        start_all(founders)
        first.call("create_bucket", Bucket="bucket")
        bodies = write_objects(first, "bucket", "key")
        for host in founders:
            assert host.stop() == 0
            host.code = {}
            host.start()
            wait_for_one_store(founders, log_copies=3)

        emptied.kill()
        emptied.lose_disk()
        join_unencrypted(emptied)
        wait_for_one_store(founders, log_copies=3)
        check_objects([emptied], "bucket", bodies)

        replaced.kill()
        join = ("cluster", "join", "--replace", replaced.name)
        refused = replacement.command(*join)
        assert refused.returncode == 2
        assert MAY_CONNECT in refused.stderr
        replacement.cluster["encrypt"] = False
        wait_for(lambda: replacement.command(*join).returncode == 0, "the removal of the old node")
        replacement.start()
        members = [first, emptied, replacement]
        wait_for_one_store(members, log_copies=3)
        assert not any(host.is_encrypted() for host in (first, emptied))

        join_unencrypted(added)
        wait_for_one_store([*members, added], log_copies=3)
        check_objects([*members, added], "bucket", bodies)
        assert "cluster-not-encrypted" in added.problems()
