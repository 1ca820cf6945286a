"""The core and the local backend serve objects, and name the package for all that they lack."""

import json
import re
import subprocess
from urllib.request import urlopen

import pytest
from bleepstore.optional.parts import FEATURES
from bleepstore.s3.table import EXCLUDED
from bleepstore.s3.unimplemented import FALLBACK_ROWS
from bleepstore.terminal import CommandFailed
from bleepstore.testing import Server
from botocore.config import Config
from botocore.exceptions import ClientError

from tests.support.accounts import FIRST, SECOND, THIRD
from tests.support.commands import run
from tests.support.encryption import refused
from tests.support.jobs import ACCOUNT, control_client
from tests.support.server import ServerProcess, boto3_session
from tests.support.shell import environment
from tests.support.status_client import call, problems
from tests.support.waiting import PATIENCE, wait_for

pytestmark = pytest.mark.system

PACKAGE = "needs the plugin bleepstore-features"
TEST_SERVER = """
from bleepstore.testing import Server
with Server({"plugins": {"disabled": ["notifications"]}}) as configured, Server() as server:
    server.create_bucket("photos")
    server.reset()
"""


@pytest.fixture(scope="module")
def server(tmp_path_factory, kernel_python):
    settings = {"metadata": {"durability": "relaxed"}, "server": {"access_log": "all"}}
    server = ServerProcess(tmp_path_factory.mktemp("server"), python=kernel_python, settings=settings)
    try:
        yield server.start()
        assert problems(server, "missing-feature") == []
    finally:
        server.kill()
    assert not server.log_lines("Traceback")


def python(executable, *arguments):
    line = [executable, *arguments]
    return subprocess.run(line, env=environment(), capture_output=True, text=True, timeout=PATIENCE)


def test_environment_has_no_other_distribution(kernel_python):
    plugins = json.loads(python(kernel_python, "-m", "bleepstore", "plugins", "--json").stdout)
    assert {plugin["distribution"] for plugin in plugins} == {"bleepstore-core", "bleepstore-backend-local"}
    assert "ModuleNotFoundError" in python(kernel_python, "-c", "import bleepstore_features").stderr


@pytest.mark.full
@pytest.mark.parametrize(
    "areas",
    [
        ("buckets", "objects"),
        ("listing", "multipart", "ranges", "deletes"),
    ],
    ids="-".join,
)
def test_kit_passes(server, tmp_path, areas):
    run(
        *("conformance", "--endpoint", server.url, "--json", tmp_path / "report.json"),
        *("--access-key", THIRD.access_key, "--secret-key", THIRD.secret_key),
        *("--alt-access-key", SECOND.access_key, "--alt-secret-key", SECOND.secret_key),
        *("-k", " or ".join(f"{area}.py" for area in areas)),
    )
    results = json.loads((tmp_path / "report.json").read_text())["results"]
    assert {result["area"] for result in results} == set(areas)
    assert [result for result in results if result["outcome"] != "passed"] == []


def smallest(shape, name=""):
    """A value with only the required members."""
    if shape.type_name == "structure":
        return {member: smallest(shape.members[member], member) for member in shape.required_members}
    if shape.type_name == "list":
        return [smallest(shape.member)]
    by_name = {"Bucket": "kept", "CopySource": "kept/name", "RenameSource": "kept/name"}
    by_type = {"integer": 1, "long": 1, "boolean": True, "blob": b"", "timestamp": 0}
    return by_name.get(name, by_type.get(shape.type_name, "name"))


def send_each(server, account, names):
    """Send the smallest request of each operation. Returns the replies, also those with an error."""
    config = Config(parameter_validation=False, inject_host_prefix=False, retries={"total_max_attempts": 1})
    keys = {"aws_access_key_id": account.access_key, "aws_secret_access_key": account.secret_key}
    s3 = boto3_session().client("s3", server.region, endpoint_url=server.url, config=config, **keys)

    def check_address(request, **_):
        assert request.url.startswith(f"{server.url}/")

    s3.meta.events.register("before-send", check_address)
    replies = {}
    for method, name in s3.meta.method_to_api_mapping.items():
        if name in names:
            try:
                shape = s3.meta.service_model.operation_model(name).input_shape
                replies[name] = getattr(s3, method)(**smallest(shape))
            except ClientError as error:
                replies[name] = error.response
    return replies


def test_no_operation_of_the_model_falls_through_to_another(server):
    """The second account has no right to the bucket, so the requests change nothing."""
    server.s3.create_bucket(Bucket="kept")
    model = server.s3.meta.service_model
    replies = send_each(server, SECOND, model.operation_names)
    assert replies.keys() == set(model.operation_names)
    expected = {replies[name]["ResponseMetadata"]["RequestId"]: name for name in replies.keys() - EXCLUDED}

    def routed():
        lines = re.findall(r"bleepstore.access: \d+ (\w+) .* id=(\w+)", server.log.read_text())
        return {expected[request]: operation for operation, request in lines if request in expected}

    wait_for(lambda: len(routed()) == len(expected))
    aliases = {alias: row.name for row in FALLBACK_ROWS for alias in row.aliases}
    assert routed() == {name: aliases.get(name, name) for name in expected.values()}
    # The SDK signs these for other services.
    assert {replies[name]["Error"]["Code"] for name in EXCLUDED} == {"AuthorizationHeaderMalformed"}


def test_operations_of_missing_plugins_name_their_package_and_change_nothing(server):
    names = {name for row in FALLBACK_ROWS for name in (row.name, *row.aliases)}
    server.s3.create_bucket(Bucket="kept")
    server.s3.put_object(Bucket="kept", Key="name")
    (select,) = send_each(server, FIRST, ["SelectObjectContent"]).values()
    assert "needs the plugin bleepstore-select" in select["Error"]["Message"]
    server.s3.delete_object(Bucket="kept", Key="name")  # DeleteBucket would succeed now
    errors = send_each(server, FIRST, names - {"SelectObjectContent"})
    assert len(errors) == len(names) - 1
    for error in errors.values():
        assert error["ResponseMetadata"]["HTTPStatusCode"] == 501
        assert PACKAGE in error["Error"]["Message"]
    server.s3.head_bucket(Bucket="kept")


def test_jobs_and_admin_calls_name_their_package(server):
    with refused(501, "NotImplemented", f"ListJobs {PACKAGE}"):
        control_client(server).list_jobs(AccountId=ACCOUNT)
    with pytest.raises(CommandFailed, match=PACKAGE):
        call(server, "POST", "buckets", "kept", "undo")
    with pytest.raises(CommandFailed, match="no call"):
        call(server, "POST", "buckets", "kept", "undo", "other")
    assert call(server, "GET", "server")["disabled_features"] == [part.name for part in FEATURES]


@pytest.mark.parametrize(
    ("command", "package"),
    [
        ("import", "bleepstore-transfer"),
        pytest.param("admin inventory", "bleepstore-features", marks=pytest.mark.full),
        pytest.param("undo", "bleepstore-features", marks=pytest.mark.full),
        pytest.param("server", "bleepstore-minio-compat", marks=pytest.mark.full),
    ],
)
def test_missing_command_names_its_package(kernel_python, command, package):
    done = python(kernel_python, "-m", "bleepstore", *command.split(), "--help")
    assert done.returncode == 2
    assert f"command {command} needs" in done.stderr
    assert f" of {package}," in done.stderr
    assert "pip install" in done.stderr


@pytest.mark.full
def test_server_for_tests_needs_no_feature(kernel_python):
    done = python(kernel_python, "-c", TEST_SERVER)
    assert done.returncode == 0
    assert done.stderr == ""


def metric_names(server):
    with urlopen(f"{server.endpoint}/_bleepstore/metrics") as reply:
        return set(re.findall(r"^# TYPE (\w+)", reply.read().decode(), re.MULTILINE))


def test_disabled_features_keep_their_metrics():
    names = ["rehearsal", *(part.name for part in FEATURES)]
    with Server() as full, Server({"plugins": {"disabled": names}}) as bare:
        assert "bleepstore_lifecycle_actions_total" in metric_names(bare) == metric_names(full)
