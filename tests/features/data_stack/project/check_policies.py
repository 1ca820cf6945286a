"""Each library is subject to ``policy()``, and passes under the result of ``permissions()``."""

import jobs
import pytest
import s3fs
from bleepstore.testing import mock_aws

READER = {
    "Version": "2012-10-17",
    "Statement": {"Effect": "Allow", "Action": ["s3:GetObject", "s3:ListBucket"], "Resource": "*"},
}
WITHOUT_LISTING = {
    "Version": "2012-10-17",
    "Statement": {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"},
}


@pytest.mark.parametrize("prefix_depth", [0, 1])
@pytest.mark.parametrize("job", jobs.ALL)
def test_job_passes_under_its_recorded_policy(job, prefix_depth):
    with mock_aws():
        mock_aws.create_bucket("lake")
        with mock_aws.permissions() as used:
            job("lake")

    with mock_aws():
        mock_aws.create_bucket("reports")
        with mock_aws.policy(used.policy(prefix_depth=prefix_depth, rename={"lake": "reports"})):
            job("reports")
        assert mock_aws.requests(status=403) == []


@pytest.mark.parametrize("job", jobs.ALL)
@mock_aws
def test_job_cannot_write_as_a_reader(job):
    mock_aws.create_bucket("lake")
    with pytest.raises(BaseException) as raised, mock_aws.policy(READER):
        job("lake")
    assert "s3:PutObject on arn:aws:s3:::lake/" in "".join(raised.value.__notes__)
    assert mock_aws.requests(["PutObject", "CompleteMultipartUpload"], status=200) == []


@mock_aws
def test_listing_from_before_the_block_hides_no_permission():
    mock_aws.create_bucket("lake")
    files = s3fs.S3FileSystem()
    files.pipe("lake/may.csv", b"a,b")
    files.ls("lake")
    with mock_aws.permissions() as used:
        files.ls("lake")
    assert "s3:ListBucket" in str(used.policy())
    with mock_aws.policy(WITHOUT_LISTING), pytest.raises(PermissionError):
        files.ls("lake")
