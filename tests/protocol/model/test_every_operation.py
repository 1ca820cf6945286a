"""In each mode, every operation of the model gets its own answer or a refusal, and never another one's."""

import re
from functools import partial

import pytest
from bleepstore.s3.table import EXCLUDED
from bleepstore.s3.unimplemented import FALLBACK_ROWS
from bleepstore.testing import mock_s3
from built_in_operations import ROWS

from tests.modes.folders.folder_server import folder_server
from tests.protocol.model.valid_calls import Caller, Scene
from tests.protocol.model.verdict_kinds import expand
from tests.protocol.model.verdicts import REFUSED_OPERATIONS
from tests.support.accounts import FIRST
from tests.support.encryption import encrypting_server
from tests.support.partial_installation import KERNEL, install_only
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for

ROW_NAMES = {alias: row.name for row in ROWS for alias in row.aliases}
LOGGED = {"access_log": "all"}
REFUSALS = REFUSED_OPERATIONS | {"GetBucketMetadataConfiguration": "404 MetadataConfigurationNotFound"}
"""The operations that fail on a single server."""
DIRECTORY_BUCKET = {
    "Location": {"Type": "AvailabilityZone", "Name": "use1-az4"},
    "Bucket": {"Type": "Directory", "DataRedundancy": "SingleAvailabilityZone"},
}


def logged_operations(server, answers):
    """The operation of each answer, according to the access log."""

    def operations():
        lines = re.findall(r"bleepstore.access: \d+ (\S+) .* id=(\w+)", server.log.read_text())
        by_id = {request: operation for operation, request in lines}
        return [by_id.get(answer.request_id) for answer in answers]

    wait_for(lambda: all(operations()), "all requests in the log")
    return operations()


def send_all(caller, operations_of):
    """Check that the server takes each call for its operation. Returns the outcomes of this mode alone."""
    scene = Scene(caller)
    answers = {name: scene.send(name) for name in scene.operations}
    taken = dict(zip(answers, operations_of(answers.values()), strict=True))
    # The excluded operations have no row. Their outcomes show that they are refused.
    others = {
        name: taken[name] for name in taken.keys() - EXCLUDED if taken[name] != ROW_NAMES.get(name, name)
    }
    assert not others, f"taken for other operations: {others}"
    check_directory_buckets(scene)
    return {
        name: answer.outcome
        for name, answer in answers.items()
        if answer.outcome not in ([REFUSALS[name]] if name in REFUSALS else ["200", "204"])
    }


def check_directory_buckets(scene):
    """These requests differ from others only in a header, a document or the service of their signature."""
    send = scene.caller.send
    at = {"Bucket": scene.bucket, "Key": "object"}
    before = send("ListBuckets", {}), send("GetObject", at)
    creation = {"Bucket": "plain", "CreateBucketConfiguration": DIRECTORY_BUCKET}
    assert send("CreateBucket", creation).outcome == "501 NotImplemented"
    for operation, arguments in (("CreateBucket", creation), ("CreateSession", {})):
        error = send(operation, arguments | {"Bucket": "name--use1-az4--x-s3"}).content["Error"]
        assert 'incorrect service "s3express"' in error["Message"]
    assert send("PutObject", at | {"Body": b"x", "WriteOffsetBytes": 8}).outcome == "501 NotImplemented"
    assert (send("ListBuckets", {}), send("GetObject", at)) == before


def failures_of(server):
    caller = Caller(server.url, FIRST.access_key, FIRST.secret_key)
    failures = send_all(caller, partial(logged_operations, server))
    assert not server.log_lines("Traceback")
    return failures


def failures_after_start(server):
    server.settings = {**server.settings, "server": server.settings.get("server", {}) | LOGGED}
    server.kms_keys = ("one",)
    try:
        return failures_of(server.start())
    finally:
        server.kill()


def not_implemented(operations):
    return dict.fromkeys(expand(operations), "501 NotImplemented")


WITHOUT_VERSIONS = {
    **not_implemented("PutBucketVersioning PutBucketReplication RenameObject"),
    **dict.fromkeys(expand("{Get,Put}Object{LegalHold,Retention}"), "400 InvalidRequest"),
    "GetBucketReplication": "404 ReplicationConfigurationNotFoundError",
    "GetObjectLockConfiguration": "404 ObjectLockConfigurationNotFoundError",
    "PutObjectLockConfiguration": "409 InvalidBucketState",
}


def test_single_server_answers_each_operation(server):
    assert failures_of(server) == {}


@pytest.mark.full
def test_several_workers_answer_each_operation(tmp_path):
    assert failures_after_start(encrypting_server(tmp_path, workers=2)) == {}


@pytest.mark.full
@pytest.mark.system
def test_cluster_answers_each_operation(tmp_path):
    from tests.support.cluster.cluster_nodes import client, running

    with running(tmp_path, None, server=LOGGED, encryption={"kms_keys": ["one"]}) as nodes:
        client(nodes[0]).create_bucket(Bucket="first")  # it waits for the election
        assert failures_of(nodes[0]) == {}


@pytest.mark.full
@pytest.mark.parametrize("strict", [False, True])
def test_mock_answers_each_operation(strict):
    with mock_s3(strict=strict) as server:
        keys = (server.access_key, server.secret_key) if strict else ("invented", "invented")
        failures = send_all(
            Caller(server.endpoint, *keys),
            lambda answers: [request.operation for request in server.requests()][-len(answers) :],
        )
    without_key = {"UpdateObjectEncryption": "400 KMS.NotFoundException"} if strict else {}
    assert failures == {"RestoreObject": "403 InvalidObjectState", **without_key}


@pytest.mark.full
def test_dialect_of_minio_answers_or_refuses_each_operation(tmp_path):
    server = ServerProcess(tmp_path, settings={"server": {"dialect": "minio"}})
    assert failures_after_start(server) == not_implemented("PutBucketOwnershipControls")


@pytest.mark.full
@pytest.mark.system
def test_core_alone_answers_or_refuses_each_operation(tmp_path):
    server = ServerProcess(tmp_path / "server", python=install_only(tmp_path / "kernel", *KERNEL))
    of_plugins = " ".join(name for row in FALLBACK_ROWS for name in (row.name, *row.aliases))
    assert failures_after_start(server) == not_implemented(of_plugins)


@pytest.mark.full
def test_served_folder_answers_or_refuses_each_operation(tmp_path):
    assert failures_after_start(folder_server(tmp_path)) == {
        **{name: failure for name, failure in WITHOUT_VERSIONS.items() if name != "RenameObject"},
        **not_implemented("PutBucketEncryption"),
        "GetBucketEncryption": "404 ServerSideEncryptionConfigurationNotFoundError",
        "UpdateObjectEncryption": "400 InvalidRequest",
    }


@pytest.mark.full
@pytest.mark.system
@pytest.mark.parametrize("name", ["aws(moto)", "gcp(fake-gcs)", "azure(azurite)"])
def test_gateway_answers_or_refuses_each_operation(tmp_path, name):
    from tests.support.emulators.upstreams import UPSTREAMS, server_of

    with UPSTREAMS[name](tmp_path / "upstream") as upstream:
        failures = failures_after_start(server_of(name, tmp_path / "gateway", upstream))
    # Only in Google's cloud are the parts of an unfinished upload objects that can be read.
    unreadable = {} if name.startswith("gcp") else not_implemented("GetPart")
    assert failures == WITHOUT_VERSIONS | not_implemented("UpdateObjectEncryption") | unreadable
