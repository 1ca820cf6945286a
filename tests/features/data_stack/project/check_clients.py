"""Clients that exist already or have their own settings, and the caches of the libraries."""

import os
import pickle
from unittest.mock import patch

import boto3
import deltalake
import duckdb
import jobs
import obstore
import polars
import pyarrow
import pytest
import s3fs
from bleepstore.testing import mock_aws, mock_s3
from obstore.store import S3Store
from polars import read_parquet as read_table
from pyarrow import fs
from pyarrow.fs import S3FileSystem as ArrowFiles
from pyiceberg.io.pyarrow import PyArrowFileIO

ARROW_FILES = ArrowFiles(region="eu-west-1")
STORE = S3Store("lake")
MOCKS = pytest.mark.parametrize("mock", [mock_aws, mock_s3], ids=["mock_aws", "mock_s3"])


def keys_in(server):
    return {request.key for request in server.requests(["PutObject", "CompleteMultipartUpload"], status=200)}


def write_with_arrow(files):
    with files.open_output_stream("lake/may.csv") as stream:
        stream.write(b"a,b")


def write_with_pyarrow_at(endpoint):
    write_with_arrow(fs.S3FileSystem(endpoint_override=endpoint, region="eu-west-1"))


def write_with_pyarrow_uri_at(endpoint):
    host = endpoint.removeprefix("http://")
    files, _ = fs.FileSystem.from_uri(f"s3://lake?scheme=http&endpoint_override={host}")
    write_with_arrow(files)


def write_with_pyiceberg_at(endpoint):
    file_io = PyArrowFileIO({"s3.endpoint": endpoint})
    with file_io.new_output("s3://lake/may.csv").create(overwrite=True) as stream:
        stream.write(b"a,b")


def write_with_polars_at(endpoint):
    options = {"aws_endpoint_url": endpoint, "aws_allow_http": "true"}
    polars.DataFrame(jobs.ROWS).write_parquet("s3://lake/may.parquet", storage_options=options)


def write_with_deltalake_at(endpoint):
    options = {"AWS_ENDPOINT_URL": endpoint, "AWS_ALLOW_HTTP": "true"}
    deltalake.write_deltalake("s3://lake/orders", pyarrow.table(jobs.ROWS), storage_options=options)


def write_with_obstore_at(endpoint):
    S3Store("lake", endpoint=endpoint, client_options={"allow_http": True}).put("may.csv", b"a,b")


WITH_ENDPOINT = [
    write_with_pyarrow_at,
    write_with_pyarrow_uri_at,
    write_with_pyiceberg_at,
    write_with_polars_at,
    write_with_deltalake_at,
    write_with_obstore_at,
]


@pytest.mark.parametrize("write", WITH_ENDPOINT)
def test_mock_aws_overrides_a_given_endpoint(production, write):
    with mock_aws() as server:
        server.create_bucket("lake")
        write(production.endpoint)
        assert keys_in(server)
    assert production.requests() == []


@pytest.mark.parametrize("write", WITH_ENDPOINT)
def test_mock_s3_keeps_a_given_endpoint(production, write):
    with mock_s3() as server:
        write(production.endpoint)
        assert server.requests() == []
    assert keys_in(production)


@pytest.mark.parametrize("job", [jobs.with_polars, jobs.with_deltalake, jobs.with_obstore])
def test_mock_s3_keeps_an_endpoint_that_the_test_sets_in_variables(production, job):
    with mock_s3() as server, production.environment():
        job("lake")
        assert server.requests() == []


@MOCKS
@pytest.mark.parametrize("job", jobs.IN_PROCESS)
def test_job_follows_a_second_server_and_returns(production, mock, job):
    with mock() as server:
        server.create_bucket("lake")
        with production.redirect():
            job("lake")
        assert server.requests() == []
        production.reset()
        job("lake")
    assert production.requests() == []


@MOCKS
@pytest.mark.parametrize("job", [jobs.with_s3fs, jobs.with_polars, jobs.with_deltalake, jobs.with_obstore])
def test_calls_before_and_after_the_mock_go_to_production(production, monkeypatch, mock, job):
    for name, value in {**production.environment(), "AWS_ALLOW_HTTP": "true"}.items():
        monkeypatch.setenv(name, value)
    monkeypatch.delenv("AWS_SESSION_TOKEN")
    monkeypatch.delenv("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS")
    s3fs.S3FileSystem.clear_instance_cache()  # of the other tests that use no mock
    job("lake")
    production.reset()
    production.create_bucket("lake")
    s3fs.S3FileSystem().invalidate_cache()

    with mock() as server:
        server.create_bucket("lake")
        job("lake")
    assert production.requests() == []

    job("lake")
    assert keys_in(production)


@MOCKS
def test_s3fs_of_the_application_forgets_its_listings(mock):
    files = s3fs.S3FileSystem(skip_instance_cache=True)
    for _ in range(2):
        with mock() as server:
            server.create_bucket("lake")
            assert files.ls("lake") == []
            files.pipe("lake/may.csv", b"a,b")
            assert files.ls("lake") == ["lake/may.csv"]


@mock_aws
def test_s3fs_forgets_its_listings_after_a_reset():
    for _ in range(2):
        mock_aws.create_bucket("lake")
        jobs.with_s3fs("lake")
        mock_aws.reset()


@MOCKS
def test_clients_from_import_time_are_redirected(mock):
    with mock() as server:
        server.create_bucket("lake")
        write_with_arrow(ARROW_FILES)
        STORE.put("june.csv", b"a,b")
        assert keys_in(server) == {"may.csv", "june.csv"}


@MOCKS
def test_names_from_import_time_are_redirected(mock):
    with mock() as server:
        server.create_bucket("lake")
        write_with_arrow(ArrowFiles())
        polars.DataFrame(jobs.ROWS).write_parquet("s3://lake/may.parquet")
        assert read_table("s3://lake/may.parquet").height == 2


def test_clients_of_an_earlier_test_follow_a_second_server(production):
    with mock_aws():
        files = fs.S3FileSystem()
        store = S3Store("lake")
    with mock_aws(), production.redirect():
        write_with_arrow(files)
        obstore.put(store, "june.csv", b"a,b")
    assert keys_in(production) == {"may.csv", "june.csv"}


def test_pyiceberg_does_not_use_a_file_system_from_before_the_mock():
    file_io = PyArrowFileIO({"s3.region": "eu-west-1"})
    file_io.new_input("s3://lake/may.csv")
    with mock_aws() as server:
        server.create_bucket("lake")
        with file_io.new_output("s3://lake/may.csv").create() as stream:
            stream.write(b"a,b")
        assert keys_in(server) == {"may.csv"}


@mock_aws
def test_pyarrow_does_not_assume_a_role():
    mock_aws.create_bucket("lake")
    write_with_arrow(fs.S3FileSystem(role_arn="arn:aws:iam::123456789012:role/live"))
    assert keys_in(mock_aws) == {"may.csv"}


def test_pyarrow_classes_keep_their_behavior():
    earlier = fs.S3FileSystem(region="eu-west-1")
    with mock_aws() as server:
        server.create_bucket("lake")

        class OwnFiles(fs.S3FileSystem):
            pass

        assert isinstance(earlier, fs.S3FileSystem)
        assert isinstance(fs.LocalFileSystem(), fs.FileSystem)
        assert not isinstance(fs.LocalFileSystem(), fs.S3FileSystem)
        assert not isinstance(earlier, OwnFiles)
        write_with_arrow(pickle.loads(pickle.dumps(OwnFiles())))
        assert keys_in(server) == {"may.csv"}


@mock_aws
def test_anonymous_clients_stay_anonymous():
    mock_aws.create_bucket("lake")
    with pytest.raises(OSError, match="ACCESS_DENIED"):
        write_with_arrow(fs.S3FileSystem(anonymous=True))
    with pytest.raises(obstore.exceptions.PermissionDeniedError):
        S3Store("lake", skip_signature=True).put("may.csv", b"a,b")


@MOCKS
@pytest.mark.parametrize("job", [jobs.with_s3fs, jobs.with_polars, jobs.with_pyarrow, jobs.with_obstore])
def test_keys_of_a_user_in_the_variables_are_kept(monkeypatch, mock, job):
    s3fs.S3FileSystem.clear_instance_cache()  # of the other tests that use no mock
    with mock() as server, monkeypatch.context() as patch:
        server.create_bucket("lake")
        iam = boto3.client("iam", "us-east-1", endpoint_url=server.endpoint)
        iam.create_user(UserName="anna")
        key = iam.create_access_key(UserName="anna")["AccessKey"]
        patch.setenv("AWS_ACCESS_KEY_ID", key["AccessKeyId"])
        patch.setenv("AWS_SECRET_ACCESS_KEY", key["SecretAccessKey"])
        patch.delenv("AWS_SESSION_TOKEN", raising=False)
        with pytest.raises(BaseException):  # noqa: B017 - each library has its own error
            job("lake")
        assert server.requests(user="anna", status=403)

    with mock() as server:
        server.create_bucket("lake")
        job("lake")


@pytest.mark.parametrize(
    ("library", "job"),
    [
        (duckdb, jobs.with_duckdb),
        (polars, jobs.with_polars),
        (deltalake, jobs.with_deltalake),
        (obstore, jobs.with_obstore),
    ],
)
def test_version_that_is_too_old_fails_when_it_uses_s3(monkeypatch, library, job):
    monkeypatch.setattr(library, "__version__", "0.1.0")
    with mock_aws() as server:
        server.create_bucket("lake")
        with pytest.raises(RuntimeError, match=f"cannot keep {library.__name__} 0.1.0 away"):
            job("lake")


@MOCKS
def test_polars_scans_no_cached_file_of_an_earlier_test(mock):
    for total in (1, 2):
        with mock() as server:
            server.create_bucket("lake")
            boto3.client("s3").put_object(Bucket="lake", Key="scanned.csv", Body=f"total\n{total}\n")
            assert polars.scan_csv("s3://lake/scanned.csv").collect()["total"].to_list() == [total]


@MOCKS
def test_s3fs_that_first_connects_in_the_mock_reaches_production_afterwards(production, mock):
    files = s3fs.S3FileSystem(key="own", secret="own")
    with mock() as server:
        server.create_bucket("lake")
        assert s3fs.S3FileSystem(key="own", secret="own") is files
        files.pipe("lake/may.csv", b"a,b")
    with production.environment(), patch.dict(os.environ, AWS_IGNORE_CONFIGURED_ENDPOINT_URLS="false"):
        files.pipe("lake/june.csv", b"a,b")
    assert keys_in(production) == {"june.csv"}
