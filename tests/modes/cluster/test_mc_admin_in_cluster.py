"""MinIO's admin API on the nodes of a cluster."""

import json

import pytest

from tests.support.cluster.cluster_commands import wait_until_upgraded
from tests.support.cluster.cluster_nodes import running
from tests.support.minio_admin import admin_error, minio_admin
from tests.support.query_calls import KeyPair, connect, succeeds
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system

ANN = KeyPair("ann", "ann", "secret-of-ann")


def signs(node, pair):
    return succeeds(connect(node.url, "sts", pair).get_caller_identity)


def may_list(node, pair):
    return succeeds(connect(node.url, "s3", pair).list_buckets)


def test_users_are_disabled_on_all_nodes_after_the_last_node_is_upgraded(tmp_path):
    settings = {"console": {"enabled": False}, "auth": {"key_file": "users.key"}}
    with running(tmp_path, None, **settings, known_levels=[10]) as nodes:
        old, new, other = nodes
        for node in nodes:
            (node.directory / "users.key").write_text("the key that protects the secret keys of users\n")
            (node.directory / "users.key").chmod(0o600)
        root = minio_admin(new.url)
        new.s3.create_bucket(Bucket="first-write")
        root.group_add("apps", [])
        for error in (
            admin_error(root.group_disable, "apps"),
            admin_error(root.user_add, "ann", ANN.secret_key),
        ):
            assert error.startswith("503 ServiceUnavailable")
            assert "older release" in error
        assert "ann" not in json.loads(root.user_list())
        wait_for(lambda: old.iam.list_groups()["Groups"], "the group on the old node")

        old.stop()
        old.known_level = None
        old.start()
        wait_until_upgraded(new)
        root.user_add("ann", ANN.secret_key)
        wait_for(lambda: all(signs(node, ANN) for node in nodes), "the user on all nodes")
        minio_admin(other.url).attach_policy(["readwrite"], user="ann")
        wait_for(lambda: all(may_list(node, ANN) for node in nodes), "the policy on all nodes")
        minio_admin(other.url).user_disable("ann")
        wait_for(lambda: not any(signs(node, ANN) for node in nodes), "the disabled user on all nodes")
        assert [server["state"] for server in json.loads(root.info())["servers"]] == ["online"] * 3
        old.kill()
        states = [server["state"] for server in json.loads(root.info())["servers"]]
        assert sorted(states) == ["offline", "online", "online"]
        assert [node.tracebacks for node in nodes] == [[], [], []]
