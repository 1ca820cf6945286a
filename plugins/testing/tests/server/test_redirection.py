"""While ``mock_s3`` is active, no S3 request of botocore reaches the server that stands in for production."""

import os
import subprocess
import sys
from io import BytesIO
from unittest.mock import Mock

import boto3
import botocore
import httpx
import pytest
from bleepstore.testing import Server, mock_s3
from boto3.s3.transfer import TransferConfig
from botocore.config import Config
from botocore.endpoint import Endpoint
from botocore.exceptions import ClientError

pytestmark = pytest.mark.usefixtures("mock_server")

KEYS = {"aws_access_key_id": "test", "aws_secret_access_key": "test"}
CHILD = "from os import environ as e; print(sorted(n for n in e if 'AWS' in n), e['AWS_ENDPOINT_URL_S3'])"
POOLS = """
import multiprocessing, os
from bleepstore.testing import mock_s3

def of_new_child():
    with multiprocessing.get_context("forkserver").Pool(1) as pool:
        return pool.apply(os.getenv, ["AWS_ENDPOINT_URL_S3"])

if __name__ == "__main__":
    assert of_new_child() is None
    with mock_s3() as server:
        assert of_new_child() == server.endpoint
    assert of_new_child() is None
"""


@pytest.fixture(scope="module")
def running():
    with Server() as server:
        server.create_bucket("photos")
        yield server


@pytest.fixture
def production(running, monkeypatch):
    """It is also the proxy, so a request for AWS that is not redirected ends there."""
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    for name in ("HTTP_PROXY", "HTTPS_PROXY"):
        monkeypatch.setenv(name, running.endpoint)
    before = running._counts[0]
    yield running
    assert running._counts[0] == before, running._last_requests(before)


@pytest.fixture(scope="module")
def loader():
    return botocore.loaders.create_loader()


@pytest.fixture
def new_client(loader):
    """Create a client with a new session, which reads the variables and profiles again."""

    def create(service="s3", region=None, profile=None, **options):
        session = botocore.session.Session(profile=profile)
        session.register_component("data_loader", loader)
        return boto3.Session(botocore_session=session).client(service, region, **options)

    return create


@pytest.fixture
def write_config(tmp_path, monkeypatch):
    monkeypatch.setenv("AWS_CONFIG_FILE", str(tmp_path / "config"))
    return (tmp_path / "config").write_text


def stores_in_the_mock(client) -> bool:
    mock_s3.create_bucket("photos")
    client.put_object(Bucket="photos", Key="cat", Body=b"x")
    return [request.status for request in mock_s3.requests("PutObject")] == [200]


@pytest.mark.parametrize("is_earlier", [True, False])
@pytest.mark.parametrize("way", ["variables", "profile", "endpoint_url"])
def test_production_gets_no_request(production, new_client, write_config, monkeypatch, way, is_earlier):
    options = {}
    if way == "variables":
        for name, value in production.environment().items():
            monkeypatch.setenv(name, value)
    elif way == "profile":
        keys = "".join(f"{name} = {value}\n" for name, value in KEYS.items())
        write_config(f"[profile live]\nendpoint_url = {production.endpoint}\n{keys}")
        options = {"profile": "live"}
    else:
        options = {"endpoint_url": production.endpoint, **KEYS}
    earlier = new_client(**options)
    variables = dict(os.environ)
    assert earlier.meta.endpoint_url == production.endpoint
    with mock_s3():
        assert stores_in_the_mock(earlier if is_earlier else new_client(**options))
    assert os.environ == variables
    assert earlier.generate_presigned_url("list_buckets").startswith(production.endpoint)


@pytest.mark.parametrize(
    ("region", "config"),
    [
        ("eu-west-1", Config(s3={"addressing_style": "virtual"})),
        ("us-west-2", Config(s3={"use_accelerate_endpoint": True}, use_dualstack_endpoint=True)),
        ("fips-us-gov-west-1", Config(signature_version="s3v4")),
        ("cn-north-1", None),
        (None, None),
    ],
)
def test_client_without_keys_signs_urls_and_forms_for_the_mock(production, new_client, region, config):
    client = new_client(region=region, config=config)
    with mock_s3(strict=True) as server, httpx.Client(trust_env=False, verify=False) as browser:
        assert stores_in_the_mock(client)
        url = client.generate_presigned_url("get_object", {"Bucket": "photos", "Key": "dog"})
        form = client.generate_presigned_post("photos", "dog")
        assert url.startswith(f"{server.endpoint}/photos/dog?")
        assert form["url"] == f"{server.endpoint}/photos"
        assert browser.post(form["url"], data=form["fields"], files={"file": b"wow"}).status_code == 204
        assert browser.get(url).content == b"wow"


def test_keys_are_not_fetched_from_other_services(production, new_client, write_config, monkeypatch):
    """Production stands in for STS and for the metadata of an instance."""
    keys = "".join(f"{name} = {value}\n" for name, value in KEYS.items())
    role = "role_arn = arn:aws:iam::123456789012:role/live\nsource_profile = base"
    write_config(f"[profile base]\n{keys}[profile live]\n{role}\nendpoint_url = {production.endpoint}\n")
    earlier = new_client(region="us-east-1", profile="live")
    monkeypatch.setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", production.endpoint)
    monkeypatch.delenv("AWS_EC2_METADATA_DISABLED")
    for create in (lambda: earlier, lambda: new_client(profile="live"), new_client):
        with mock_s3(strict=True):
            assert stores_in_the_mock(create())


def test_stream_of_known_length_is_uploaded_as_with_https(production, new_client):
    client = new_client(**KEYS)
    with mock_s3():
        assert stores_in_the_mock(client)
        stream = client.get_object(Bucket="photos", Key="cat")["Body"]
        client.put_object(Bucket="photos", Key="copy", Body=stream, ContentLength=1)
        assert client.get_object(Bucket="photos", Key="copy")["Body"].read() == b"x"


def test_newest_redirection_applies_and_they_end_in_any_order(running, new_client):
    client = new_client(endpoint_url="http://127.0.0.1:0", **KEYS)
    started = mock_s3()
    with running.redirect():
        assert len(client.list_buckets()["Buckets"]) == 1
        started.start()
        assert client.list_buckets()["Buckets"] == []
    assert client.list_buckets()["Buckets"] == []
    started.stop()
    assert client.generate_presigned_url("list_buckets").startswith("http://127.0.0.1:0/")


def test_unsigned_client_stays_anonymous(production, new_client):
    with mock_s3(), pytest.raises(ClientError, match="AccessDenied"):
        stores_in_the_mock(new_client(config=Config(signature_version=botocore.UNSIGNED)))


def test_changed_url_is_refused_before_it_is_sent(production, new_client):
    client = new_client(**KEYS)

    def change(request, **_):
        request.url = f"{production.endpoint}/photos"

    client.meta.events.register("before-send.s3", change)
    with mock_s3(), pytest.raises(RuntimeError, match=r"refused to send an S3 request to 127\.0\.0\.1"):
        client.list_objects_v2(Bucket="photos")


def test_crt_transfers_use_botocore_or_are_refused(production, new_client, monkeypatch):
    from s3transfer.crt import CRTTransferManager

    monkeypatch.setattr("boto3.s3.transfer.create_crt_transfer_manager", lambda *_: pytest.fail("CRT"))
    client = new_client(region="us-east-1", **KEYS)
    earlier = CRTTransferManager(Mock(), Mock())
    with mock_s3() as server:
        server.create_bucket("photos")
        client.upload_fileobj(
            BytesIO(b"x"), "photos", "cat", Config=TransferConfig(preferred_transfer_client="crt")
        )
        assert len(server.requests("PutObject")) == 1
        with pytest.raises(RuntimeError, match="refused a transfer with the AWS CRT"):
            earlier.upload(BytesIO(b"x"), "photos", "cat")


def test_other_services_keep_their_endpoint_and_keys(running, new_client, monkeypatch):
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    with mock_s3() as server:
        new_client("sts", "us-east-1", endpoint_url=running.endpoint, **KEYS).get_caller_identity()
        queues = new_client("sqs", "eu-west-1")
        assert queues.meta.endpoint_url == "https://sqs.eu-west-1.amazonaws.com"
        assert queues._get_credentials() is None
        assert server.requests() == []
    assert len(running.requests("GetCallerIdentity")) == 1


def test_child_process_gets_only_the_variable_of_the_endpoint():
    with mock_s3() as server:
        known = sorted({name for name in os.environ if "AWS" in name})
        output = subprocess.check_output([sys.executable, "-IS", "-c", CHILD], text=True)
    assert output == f"{known} {server.endpoint}\n"
    assert set(known) - set(os.environ) == {"AWS_ENDPOINT_URL_S3"}


@pytest.mark.full
def test_child_of_an_earlier_fork_server_gets_the_variable(tmp_path):
    (tmp_path / "pools.py").write_text(POOLS)
    subprocess.run([sys.executable, tmp_path / "pools.py"], check=True)


def test_arn_of_an_access_point_names_the_cause(production, new_client):
    with mock_s3(), pytest.raises(RuntimeError, match="does not support access points"):
        new_client(**KEYS).head_bucket(Bucket="arn:aws:s3:us-east-1:123456789012:accesspoint/photos")


@pytest.mark.parametrize("version", ["2.0.0", "1.28.5", None])
def test_unknown_botocore_fails_before_the_test_runs(monkeypatch, version):
    if version is None:
        monkeypatch.delattr(Endpoint, "_send")
    else:
        monkeypatch.setattr(botocore, "__version__", version)
    resolve = botocore.endpoint_provider.EndpointProvider.resolve_endpoint
    with pytest.raises(RuntimeError, match=r"botocore \S+ .* real S3"), mock_s3():
        pytest.fail("the test ran")
    assert botocore.endpoint_provider.EndpointProvider.resolve_endpoint is resolve
    assert "AWS_ENDPOINT_URL_S3" not in os.environ


EARLIER_CLIENT = """
import boto3
import pytest
from botocore.exceptions import ClientError

s3 = boto3.client("s3")

def test_without_fixtures():
    assert s3.list_buckets()["Buckets"] == []

def test_with_fixtures(s3_server, s3_bucket):
    s3.put_object(Bucket=s3_bucket, Key="cat")
    assert len(s3_server.requests("PutObject")) == 1
    with pytest.raises(ClientError, match="InvalidAccessKeyId"):
        boto3.client("s3", aws_access_key_id="other", aws_secret_access_key="other").list_buckets()
"""


@pytest.mark.full
def test_option_of_the_fixtures_redirects_all_tests_and_stays_strict(production, tmp_path):
    (tmp_path / "pytest.ini").write_text("[pytest]\nbleepstore_redirect = true\n")
    (tmp_path / "test_it.py").write_text(EARLIER_CLIENT)
    command = [sys.executable, "-m", "pytest", "-p", "bleepstore.pytest_plugin", "-W", "error", "-q"]
    variables = {**os.environ, **production.environment(), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    done = subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, text=True, check=False)
    assert "2 passed" in done.stdout, done.stdout + done.stderr
