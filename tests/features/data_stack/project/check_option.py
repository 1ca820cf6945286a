"""The fixtures with ``bleepstore_mock_aws``."""

import boto3
import jobs
import moto
import pytest
from bleepstore.testing import mock_aws
from pyarrow.fs import S3FileSystem


class Application:
    """It creates its clients at import time."""

    files = S3FileSystem()
    s3 = boto3.client("s3")
    queues = boto3.client("sqs")
    access_key = boto3.Session().get_credentials().access_key


def test_import_saw_no_real_key():
    assert Application.access_key == "test"


def test_other_service_is_refused_without_any_fixture():
    with pytest.raises(RuntimeError, match=r"refused .* for sqs"):
        Application.queues.list_queues()


def test_clients_from_import_time_use_the_fixture(s3_client, s3_bucket):
    Application.s3.put_object(Bucket=s3_bucket, Key="may.csv")
    Application.files.open_output_stream(f"{s3_bucket}/june.csv").close()
    assert s3_client.list_objects_v2(Bucket=s3_bucket)["KeyCount"] == 2


@mock_aws
def test_clients_from_import_time_use_the_decorator():
    mock_aws.create_bucket("lake")
    Application.files.open_output_stream("lake/june.csv").close()
    assert Application.s3.list_objects_v2(Bucket="lake")["KeyCount"] == 1


@pytest.mark.parametrize("job", jobs.ALL)
def test_job_uses_the_fixture(s3_server, s3_bucket, job):
    job(s3_bucket)
    assert s3_server.requests(["PutObject", "CompleteMultipartUpload"], status=200)


@moto.mock_aws
def test_moto_answers_other_services(s3_bucket):
    assert boto3.client("sqs").create_queue(QueueName="jobs")["QueueUrl"]
    jobs.with_smart_open(s3_bucket)
    jobs.with_polars(s3_bucket)


@pytest.mark.parametrize("attempt", range(2))
def test_s3fs_sees_no_listing_of_an_earlier_test(s3_server, attempt):
    s3_server.create_bucket("lake")
    jobs.with_s3fs("lake")
    s3_server.delete_bucket("lake")
