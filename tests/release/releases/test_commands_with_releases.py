"""Today's commands work with a server of the last release, and name the version of one that is too old."""

from collections.abc import Iterator

import pytest

from tests.support.commands import run_command
from tests.support.releases.archives import LAST_RELEASE
from tests.support.releases.release_code import environment_of
from tests.support.server import ServerProcess

RELEASE_0_4 = "bc53116"


@pytest.fixture(scope="module")
def last_release(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ServerProcess]:
    folder = tmp_path_factory.mktemp("last-release")
    server = ServerProcess(folder, code=environment_of(LAST_RELEASE, folder / "code"), buckets=["photos"])
    try:
        server.start()
        server.s3.put_bucket_versioning(Bucket="photos", VersioningConfiguration={"Status": "Enabled"})
        server.s3.put_object(Bucket="photos", Key="cats/tom.jpg", Body=b"tom")
        yield server
    finally:
        server.kill()


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("status", "last backup"),
        ("admin server", "root key"),
        ("admin usage", "photos"),
        ("admin quota --account bleepstore", "QUOTA"),
        ("admin requests --verbose", "GetBucketTagging"),
        ("find photos --words tom", "cats/tom.jpg"),
        ("user session", "AWS_SESSION_TOKEN"),
        ("user add alice --expires 1d", "AWS_ACCESS_KEY_ID"),
    ],
)
def test_command_works_with_server_of_the_last_release(last_release, line, expected):
    with pytest.raises(last_release.s3.exceptions.ClientError, match="NoSuchTagSet"):
        last_release.s3.get_bucket_tagging(Bucket="photos")  # the server records each failed request

    done = run_command(*line.split(), "--endpoint", last_release.url, "--config", last_release.configure())

    assert done.returncode == 0, done.stderr
    assert expected in done.stdout


def test_command_that_misses_a_field_names_the_version_of_the_server(tmp_path):
    server = ServerProcess(tmp_path, code=environment_of(RELEASE_0_4, tmp_path / "code"), buckets=["photos"])
    try:
        options = ["--endpoint", server.start().url, "--config", server.configure()]
        status = run_command("status", *options)
        usage = run_command("admin", "usage", *options)
    finally:
        server.kill()

    assert status.returncode == 2
    assert "runs BleepStore 0.4.0" in status.stderr
    assert usage.returncode == 2
    assert "runs BleepStore 0.4.0" in usage.stderr
