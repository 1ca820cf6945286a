"""``mock_aws`` in a shell with real keys and profiles."""

import asyncio
import multiprocessing
import os
import subprocess
import sys
from concurrent.futures import ProcessPoolExecutor

import boto3
import jobs
import moto
import pytest
from aiobotocore.session import get_session
from bleepstore.testing import mock_aws, mock_s3
from botocore.stub import Stubber

REFUSED = "refused .* for sqs"
PRINT_KEY = (
    "import boto3, sys; print(boto3.Session(profile_name=sys.argv[1] or None).get_credentials().access_key)"
)


@pytest.fixture(autouse=True)
def usual_endpoints(monkeypatch):
    """botocore refuses to combine FIPS with the shell's endpoint."""
    monkeypatch.delenv("AWS_USE_FIPS_ENDPOINT")


@pytest.mark.parametrize("profile", [None, "default", "live", "developer"])
def test_sessions_have_the_keys_of_the_mock(profile):
    earlier = boto3.Session(profile_name=profile)
    with mock_aws():
        assert earlier.get_credentials().access_key == "test"
        assert boto3.Session(profile_name=profile).get_credentials().access_key == "test"
        assert boto3.Session(profile_name=profile).get_credentials().token is None


@pytest.mark.parametrize("profile", ["", "default", "live", "developer"])
@mock_aws
def test_child_process_has_the_keys_of_the_mock(profile):
    assert subprocess.check_output([sys.executable, "-c", PRINT_KEY, profile], text=True) == "test\n"


@mock_aws
def test_real_keys_are_in_no_variable_and_no_profile():
    assert "real-" not in str(list(os.environ.values()))
    assert "real-" not in str(boto3.Session()._session.full_config)


@mock_aws
def test_profile_keeps_its_region():
    assert boto3.Session(profile_name="live").region_name == "eu-central-1"


def test_session_of_the_test_has_the_real_settings_afterwards():
    with mock_aws():
        session = boto3.Session()
        session.client("s3")
    assert session.get_credentials().access_key == "AKIAREAL"
    assert "role_arn" in session._session.get_scoped_config()


def test_mock_s3_keeps_the_credentials():
    with mock_s3():
        assert boto3.Session().get_credentials().access_key == "AKIAREAL"


def test_mock_s3_inside_mock_aws_stays_protected():
    with mock_aws(), mock_s3():
        assert os.environ["AWS_ACCESS_KEY_ID"] == "test"
        with pytest.raises(RuntimeError, match=REFUSED):
            boto3.client("sqs").list_queues()


def test_earlier_s3_client_signs_with_the_keys_of_the_mock():
    client = boto3.Session().client("s3")
    with mock_aws(strict=True):
        assert client.list_buckets()["Buckets"] == []


@pytest.mark.parametrize("profile", [None, "live", "developer"])
def test_other_service_is_refused_for_earlier_and_new_clients(profile):
    earlier = boto3.Session(profile_name=profile).client("sqs", "eu-west-1")
    with mock_aws():
        with pytest.raises(RuntimeError, match=REFUSED):
            earlier.list_queues()
        with pytest.raises(RuntimeError, match=REFUSED):
            boto3.Session(profile_name=profile).client("sqs", "eu-west-1").list_queues()


def test_other_service_is_refused_for_aiobotocore():
    async def list_queues():
        async with get_session().create_client("sqs") as earlier:
            with mock_aws():
                await earlier.list_queues()

    with pytest.raises(RuntimeError, match=REFUSED):
        asyncio.run(list_queues())


@mock_aws
def test_stubbed_service_is_not_refused():
    client = boto3.client("sqs")
    with Stubber(client) as stubber:
        stubber.add_response("list_queues", {"QueueUrls": ["jobs"]})
        assert client.list_queues()["QueueUrls"] == ["jobs"]


@pytest.mark.parametrize(("outer", "inner"), [(mock_aws, moto.mock_aws), (moto.mock_aws, mock_aws)])
def test_moto_answers_other_services(outer, inner):
    with outer(), inner():
        mock_aws.create_bucket("lake")
        jobs.with_polars("lake")
        jobs.with_smart_open("lake")
        assert boto3.client("sqs", "eu-west-1").create_queue(QueueName="jobs")["QueueUrl"]
        assert mock_aws.requests("PutObject")
    assert os.environ["AWS_ACCESS_KEY_ID"] == "AKIAREAL"


def list_queues():
    boto3.client("sqs").list_queues()


@pytest.mark.parametrize("method", ["spawn", "forkserver"])
@mock_aws
def test_child_of_multiprocessing_is_redirected_and_protected(method):
    mock_aws.create_bucket("lake")
    with ProcessPoolExecutor(1, multiprocessing.get_context(method)) as pool:
        pool.submit(jobs.with_duckdb, "lake").result()
        pool.submit(jobs.with_pyarrow, "lake").result()
        with pytest.raises(RuntimeError, match=REFUSED):
            pool.submit(list_queues).result()


@pytest.mark.parametrize("job", ["with_polars", "with_deltalake", "with_obstore"])
@mock_aws(strict=True)
def test_other_child_process_is_redirected_by_variables(job):
    mock_aws.create_bucket("lake")
    # PyArrow's threads sometimes abort a Python that exits right after it has read a Delta table.
    program = f"import jobs, os; jobs.{job}('lake'); os._exit(0)"
    subprocess.run([sys.executable, "-c", program], check=True)
    assert mock_aws.requests("PutObject")
