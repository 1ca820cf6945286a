"""Each library works unchanged. The jobs import their libraries while the mock is active."""

import os

import jobs
import pytest
from bleepstore.testing import mock_aws, mock_s3


def writes(server):
    return server.requests(["PutObject", "CompleteMultipartUpload"], status=200)


@pytest.mark.parametrize("job", jobs.ALL)
def test_job_uses_mock_aws(job):
    shell = dict(os.environ)
    with mock_aws(strict=True) as server:
        server.create_bucket("lake")
        job("lake")
        assert writes(server)
    assert {name: os.environ.get(name) for name in shell} == shell
    assert [name for name in os.environ if "AWS" in name and name not in shell] == []


@pytest.mark.parametrize("job", jobs.IN_PROCESS)
def test_job_uses_mock_s3_and_sees_nothing_of_an_earlier_test(job):
    for _ in range(2):
        with mock_s3() as server:
            server.create_bucket("lake")
            job("lake")
            assert writes(server)


@pytest.mark.parametrize("job", [jobs.with_cli_v2])
def test_child_process_with_keys_uses_mock_s3(job, monkeypatch):
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "AKIAREAL")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "real-secret")
    monkeypatch.setenv("AWS_REGION", "eu-west-1")
    with mock_s3() as server:
        server.create_bucket("lake")
        job("lake")
        assert writes(server)
