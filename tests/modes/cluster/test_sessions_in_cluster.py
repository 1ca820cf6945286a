"""Sessions and chosen keys on all nodes of a cluster."""

import shutil
from contextlib import contextmanager

import pytest
from bleepstore.metadata.commands import KEY_LEVEL
from botocore.exceptions import ClientError

from tests.support.accounts import FIRST
from tests.support.cluster.cluster_commands import cluster as cluster_command
from tests.support.cluster.cluster_commands import node_id, wait_until_upgraded
from tests.support.cluster.cluster_nodes import running
from tests.support.kinds_of_keys import (
    ALL,
    INVALID_TOKEN,
    KEYS,
    NARROWED,
    NEWER_FIELDS,
    READ_OPEN,
    SESSIONS,
    UNKNOWN_KEY,
    USER_SESSIONS,
    WORKING,
    create_keys,
    create_objects,
    create_user,
    files_with,
    files_with_secrets,
    reads,
    reads_of_all,
    set_status,
)
from tests.support.query_calls import add_access_key, connect, request_session
from tests.support.releases.archives import feature_level_of
from tests.support.server import ServerProcess
from tests.support.status_client import wait_for_problem, wait_until_resolved
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system


@contextmanager
def cluster(folder, **arguments):
    """Each node has its own key file, which does not exist yet."""
    settings = {"console": {"enabled": False}, "auth": {"key_file": "users.key"}}
    with running(folder, None, **settings, **arguments) as nodes:
        create_objects(nodes[1].url)
        yield nodes
        assert [node.tracebacks for node in nodes] == [[], [], []]


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    environ = {"BLEEPSTORE_PLUGINS_DISABLED": "service-header"}  # it works only in the writer process
    with cluster(tmp_path_factory.mktemp("sessions"), workers=2, environ=environ) as nodes:
        yield nodes


@pytest.fixture
def keys(nodes):
    write_key_files(nodes)
    keys = create_keys(nodes[0].url)
    wait_until_applied(nodes)
    return keys


def write_key_files(nodes, line="the key that protects the secret keys of users"):
    for node in nodes:
        (node.directory / "users.key").write_text(f"{line}\n")
        (node.directory / "users.key").chmod(0o600)


def wait_until_applied(nodes):
    """Each node applies its own write after all earlier entries of the log."""
    for node in nodes:
        connect(node.url, "s3", FIRST, attempts=20).put_object(Bucket="lake", Key="applied")


def levels(nodes):
    return [feature_level_of(node.directory / "data" / "metadata.db") for node in nodes]


@pytest.mark.full
def test_session_of_any_node_works_on_all_without_a_key_file(nodes):
    for node in nodes:
        (node.directory / "users.key").unlink(missing_ok=True)
    for issuer in nodes:
        session = request_session(issuer.url, FIRST, READ_OPEN)
        assert {reads(node.url, session) for node in nodes * 4} == {NARROWED}  # with both workers
    assert not any((node.directory / "users.key").exists() for node in nodes)


@pytest.mark.full
def test_keys_work_on_all_nodes_and_no_file_has_their_secrets(nodes, keys):
    assert [reads_of_all(node.url, keys) for node in nodes] == [WORKING] * 3
    for node in nodes:
        log = node.directory / "data" / "metadata.db-log"
        assert files_with(log, keys["chosen"].access_key), "the search finds nothing in the log"
        assert files_with_secrets(node.directory, keys) == []


def test_session_ends_on_each_node_when_its_parent_does(nodes, keys):
    parent = keys["chosen"]
    session = keys["session of chosen"]
    assert [(reads(node.url, parent), reads(node.url, session)) for node in nodes] == [(ALL, NARROWED)] * 3
    set_status(nodes[1].url, parent, "Inactive")
    for node in nodes:
        wait_for(lambda node=node: reads(node.url, parent) == UNKNOWN_KEY, "refusal of the parent")
        assert reads(node.url, session) == UNKNOWN_KEY
    set_status(nodes[2].url, parent, "Active")
    for node in nodes:
        wait_for(lambda node=node: reads(node.url, parent) == ALL, "access of the parent")
        assert reads(node.url, session) == INVALID_TOKEN


@pytest.mark.full
def test_node_with_another_key_file_refuses_the_keys_and_is_a_problem(nodes, keys):
    first, _, third = nodes
    write_key_files([third], "another key, which only this node has")
    assert reads_of_all(third.url, keys) == WORKING | dict.fromkeys(KEYS | USER_SESSIONS, UNKNOWN_KEY)
    problem = wait_for_problem(first, "user-key-file")
    assert problem["node"] == node_id(third)
    assert keys["chosen"].user in problem["text"]
    write_key_files([third])
    assert reads_of_all(third.url, keys) == WORKING
    wait_until_resolved(first, "user-key-file")


@pytest.mark.full
def test_exported_store_has_the_keys_but_not_the_sessions(nodes, keys, tmp_path):
    """It has another id."""
    single = ServerProcess(tmp_path, settings={"auth": {"key_file": "users.key"}})
    code, output = cluster_command(nodes[0], "export", str(tmp_path / "data"))
    assert code == 0, output
    shutil.copy(nodes[0].directory / "users.key", tmp_path)
    try:
        assert reads_of_all(single.start().url, keys) == KEYS | dict.fromkeys(SESSIONS, INVALID_TOKEN)
        assert reads(single.url, request_session(single.url, keys["limited"])) == NARROWED
    finally:
        single.kill()
    assert files_with_secrets(tmp_path, keys) == []


def test_newer_keys_are_refused_until_the_last_node_is_upgraded(tmp_path):
    with cluster(tmp_path, known_levels=[KEY_LEVEL - 1]) as nodes:
        old, new, other = nodes
        write_key_files(nodes)
        user = create_user(new.url)
        keys = [user, *(add_access_key(new.url, FIRST, UserName=user.user) for _ in range(2))]
        wait_until_applied(nodes)
        with pytest.raises(ClientError, match=r"ServiceUnavailable.*one has an older release"):
            add_access_key(new.url, FIRST, UserName=user.user, **NEWER_FIELDS)
        session = request_session(new.url, user, READ_OPEN)
        iam = old.iam
        iam.tag_user(UserName=user.user, Tags=[{"Key": "team", "Value": "data"}])
        wait_until_applied(nodes)
        assert len(iam.list_access_keys(UserName=user.user)["AccessKeyMetadata"]) == 3
        assert {reads(node.url, pair) for node in nodes for pair in keys} == {ALL}
        assert {reads(node.url, session) for node in nodes} == {NARROWED}
        wait_for(lambda: len({node.tables()["iam"] for node in nodes}) == 1, "equal users")
        assert max(levels(nodes)) < KEY_LEVEL

        old.stop()
        old.known_level = None
        old.start()
        wait_until_upgraded(new)
        limited = add_access_key(new.url, FIRST, UserName=user.user, **NEWER_FIELDS)
        wait_until_applied(nodes)
        assert {reads(node.url, pair) for node in nodes for pair in (limited, session)} == {NARROWED}
        assert levels(nodes) == [KEY_LEVEL] * 3
        wait_for(lambda: old.tables() == new.tables() == other.tables(), "equal tables")
