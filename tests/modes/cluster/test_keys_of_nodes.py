"""Nodes that lack a key: their readiness, and ``key rotate``. Each node has its own files."""

import shutil
import urllib.error
import urllib.request
from contextlib import contextmanager

import boto3
import pytest

from tests.support.accounts import FIRST
from tests.support.cluster.cluster_nodes import client, running
from tests.support.dated_certificates import write_certificate
from tests.support.encryption import key_file
from tests.support.status_client import problems, status, wait_for_problem, wait_until_resolved
from tests.support.stored_versions import Command
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system

OWN_FILES = {"encryption": {"root_key_file": "root.key"}, "auth": {"key_file": "users.key"}}
"""Relative to the configuration of each node."""


@contextmanager
def cluster(folder, **arguments):
    root_key = key_file(folder / "root.key")
    for number in (1, 2, 3):
        (node := folder / f"node-{number}").mkdir()
        shutil.copy(root_key, node)
        (node / "users.key").write_text("the key from which the keys of users are derived\n")
        (node / "users.key").chmod(0o600)
    with running(folder, None, console={"enabled": False}, **OWN_FILES, **arguments) as nodes:
        s3 = client(nodes[0])
        s3.create_bucket(Bucket="vault")
        s3.put_object(Bucket="vault", Key="old", Body=b"old")
        yield nodes
        assert [node.tracebacks for node in nodes] == [[], [], []]


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    with cluster(tmp_path_factory.mktemp("keys")) as nodes:
        session = boto3.session.Session(FIRST.access_key, FIRST.secret_key, region_name="us-east-1")
        iam = session.client("iam", endpoint_url=nodes[0].url)
        iam.create_user(UserName="anna")
        iam.create_access_key(UserName="anna")
        yield nodes


def is_ready(node):
    status(node)  # a new round of checks, instead of waiting for the next one
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(f"{node.url}/_bleepstore/health/ready"):
            return True
    except urllib.error.HTTPError as error:
        error.close()
        return False


def name_of(node):
    cluster = node.settings["cluster"]
    return next(one["id"] for one in node.status()["nodes"] if one["address"] == cluster["bind_addr"])


def generations(node):
    return node.tables()["keys"]


def add_key(node):
    Command(node, "key", "add", node.directory / "root.key", then=None).finish()


def copy_key(source, *targets):
    for target in targets:
        shutil.copy(source.directory / "root.key", target.directory)


def check_reads_and_writes(nodes):
    for node in nodes:
        s3 = client(node)
        s3.put_object(Bucket="vault", Key=node.name, Body=b"new")
        assert s3.get_object(Bucket="vault", Key="old")["Body"].read() == b"old"


@pytest.mark.full
@pytest.mark.parametrize(("file", "kind"), [("root.key", "root-key"), ("users.key", "user-key-file")])
def test_node_without_a_key_is_not_ready_unless_all_nodes_lack_it(nodes, file, kind):
    def wait_for_readiness(*expected):
        wait_for(lambda: tuple(map(is_ready, nodes)) == expected, f"readiness {expected}")

    wait_until_resolved(nodes[0])
    (nodes[2].directory / file).rename(nodes[2].directory / "away")
    assert wait_for_problem(nodes[0], kind)["node"] == name_of(nodes[2])
    wait_for_readiness(True, True, False)
    for node in nodes[:2]:
        (node.directory / file).rename(node.directory / "away")
    wait_for(lambda: len(problems(nodes[0], kind)) == 3, "problem on all nodes")
    wait_for_readiness(True, True, True)
    for node in nodes:
        (node.directory / "away").rename(node.directory / file)
    wait_until_resolved(nodes[0])
    wait_for_readiness(True, True, True)


def test_rotate_refuses_until_all_nodes_have_the_new_root_key(nodes):
    first, second, third = nodes
    wait_until_resolved(first)
    names = [name_of(node) for node in nodes]
    before = generations(first)
    add_key(first)
    copy_key(first, second)
    output = Command(first, "key", "rotate", then=["--skip-silent-nodes"]).finish(2)
    assert f"not have the root key: {names[2]} (" in output
    assert names[0] not in output
    assert names[1] not in output
    assert generations(first) == before
    copy_key(first, third)
    assert "nodes" not in Command(first, "key", "rotate").finish()
    assert generations(first) != before
    check_reads_and_writes(nodes)
    wait_until_resolved(first)


def test_rotate_with_a_new_root_key_refuses_while_a_node_is_down(nodes):
    first, second, third = nodes
    wait_until_resolved(first)
    name = name_of(third)
    third.stop()
    check_reads_and_writes([first])  # the others have a leader again
    Command(first, "key", "rotate").finish()  # the root key is not new
    add_key(first)
    copy_key(first, second)
    before = generations(first)
    assert f"these nodes do not answer: {name} (" in Command(first, "key", "rotate").finish(2)
    assert generations(first) == before
    output = Command(first, "key", "rotate", then=["--skip-silent-nodes"]).finish()
    assert "new root key" in output
    assert f"before they start: {name}" in output

    third.start()
    assert wait_for_problem(first, "root-key")["node"] == name
    copy_key(first, third)
    wait_until_resolved(first)
    check_reads_and_writes(nodes)


@pytest.mark.full
def test_certificate_of_the_cluster_is_a_problem_until_each_node_has_restarted(tmp_path):
    tls = write_certificate(tmp_path, 365, 3)
    cluster = {"tls": tls.section, "encrypt": False}  # the certificate names no node, so NATS cannot use it
    with running(tmp_path, None, console={"enabled": False}, cluster=cluster) as nodes:
        wait_for(lambda: len(problems(nodes[0], "certificate-expiring")) == 3, "problem on all nodes")
        problem = problems(nodes[0], "certificate-expiring")[0]
        assert problem["subject"] == "cluster.tls"
        assert "Renew" in problem["remedy"]
        assert "restart the node" in problem["remedy"]
        write_certificate(tmp_path, 365, 364)
        assert "still uses the old certificate" in problems(nodes[0], "certificate-expiring")[0]["remedy"]
        for node in nodes:
            node.kill()
        for node in nodes:
            node.launch()
        for node in nodes:
            node.wait_until_ready()
        wait_until_resolved(nodes[0], "certificate-expiring")
