"""The setting ``users`` in a cluster without a key file."""

import urllib.error
import urllib.request

import boto3
import pytest
from botocore.exceptions import ClientError

from tests.support.cluster.cluster_nodes import client, running
from tests.support.status_client import problems, wait_for_problem, wait_until_resolved
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system

USERS = {"BLEEPSTORE_USERS": "app:app-secret:read-only"}
SESSION = boto3.session.Session(region_name="us-east-1")


def signs(node, access_key="app"):
    keys = {"aws_access_key_id": access_key, "aws_secret_access_key": "app-secret"}
    try:
        SESSION.client("s3", endpoint_url=node.url, **keys).list_buckets()
    except ClientError:
        return False
    return True


def is_ready(node):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(f"{node.url}/_bleepstore/health/ready"):
            return True
    except urllib.error.HTTPError as error:
        error.close()
        return False


@pytest.mark.full
def test_nodes_that_start_at_once_create_a_user_once_and_each_adds_its_own(tmp_path):
    with running(tmp_path, None, environ=USERS, console={"enabled": False}) as nodes:
        for node in nodes:
            wait_for(lambda node=node: signs(node), "the user")
        assert sum(node.log.read_text().count("user app: ") for node in nodes) <= 1
        first, _, last = nodes
        last.stop()
        last.environ = {**last.environ, "BLEEPSTORE_USERS": "app:app-secret:read-only,web:app-secret:admin"}
        last.start()
        wait_for(lambda: is_ready(last), "readiness")
        assert signs(last, "web")
        wait_for(lambda: len(problems(first, "user-not-configured")) == 2, "a problem of the other nodes")
        assert signs(first, "web") is False
        assert is_ready(first) is True
        assert [node.tracebacks for node in nodes] == [[], [], []]


def test_users_wait_for_an_older_node_while_the_cluster_serves(tmp_path):
    with running(tmp_path, None, environ=USERS, known_levels=[10], console={"enabled": False}) as nodes:
        old, new, _ = nodes
        wait_for(lambda: "older release" in wait_for_problem(new, "users-not-applied")["text"], "the cause")
        client(new).create_bucket(Bucket="lake")
        assert not signs(new)
        old.stop()
        old.known_level = None
        old.start()
        wait_until_resolved(new, "users-not-applied")
        for node in nodes:
            wait_for(lambda node=node: signs(node), "the user")
        assert [node.tracebacks for node in nodes] == [[], [], []]
