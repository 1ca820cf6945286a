"""The patches of the mocks do not disturb ``unittest.mock``, pickle and subclasses."""

import pickle
from abc import ABC
from unittest.mock import Mock, patch

import duckdb
import obstore
import polars
import pytest
from bleepstore.testing import mock_aws, mock_s3
from obstore.store import S3Store
from pyarrow import fs

pytestmark = pytest.mark.parametrize("mock", [mock_aws, mock_s3], ids=["mock_aws", "mock_s3"])

READERS = {"parquet": polars.read_parquet}


def test_earlier_mock_of_polars_gets_the_arguments_of_the_code(mock):
    with patch("polars.read_parquet", autospec=True) as read, mock():
        polars.read_parquet("s3://lake/a")
    read.assert_called_once_with("s3://lake/a")


def test_earlier_mock_of_duckdb_stays_in_place(mock):
    with patch("duckdb.sql"), mock():
        duckdb.sql("SELECT 1")
        duckdb.sql.assert_called_once_with("SELECT 1")


def test_functions_and_classes_can_be_pickled(mock):
    with mock():
        for value in (READERS["parquet"], polars.read_parquet, fs.S3FileSystem):
            assert pickle.loads(pickle.dumps(value)) is value


def test_mock_of_a_file_system_counts_as_one(mock):
    with mock():
        assert isinstance(Mock(spec=fs.LocalFileSystem), fs.FileSystem)


def test_subclass_of_a_file_system_can_be_abstract(mock):
    with mock():

        class OwnFiles(fs.S3FileSystem, ABC):
            pass

        assert isinstance(OwnFiles(), fs.FileSystem)


def test_patch_that_outlives_its_mock_follows_the_next_one(mock, production):
    store = S3Store("lake", endpoint=production.endpoint, client_options={"allow_http": True})
    with mock():
        kept_put = obstore.put
    with production.environment():
        kept_put(store, "may.csv", b"a,b")
    with mock_aws() as server:
        server.create_bucket("lake")
        kept_put(store, "june.csv", b"a,b")
        assert [request.key for request in server.requests("PutObject")] == ["june.csv"]
