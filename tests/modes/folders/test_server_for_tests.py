"""``testing.Server`` serves a folder, and never changes it."""

from pathlib import Path

import boto3
import pytest
from bleepstore.testing import Server
from botocore.exceptions import ClientError

from tests.modes.folders.folder_server import write


def test_server_lists_all_files_at_once_and_changes_none(tmp_path: Path, monkeypatch) -> None:
    keys = [f"{number:03}.csv" for number in range(50)]
    for key in keys:
        write(tmp_path / "data/lake" / key)
    before = {path: path.stat().st_ctime_ns for path in tmp_path.rglob("*")}
    monkeypatch.chdir(tmp_path)
    with Server(files="data") as server:
        pair = {"aws_access_key_id": server.access_key, "aws_secret_access_key": server.secret_key}
        s3 = boto3.client("s3", server.region, endpoint_url=server.endpoint, **pair)
        assert [item["Key"] for item in s3.list_objects_v2(Bucket="lake")["Contents"]] == keys
        with pytest.raises(ClientError):
            s3.delete_object(Bucket="lake", Key=keys[0])
        with pytest.raises(RuntimeError, match="serves a folder read-only"):
            server.delete_bucket("lake")
        server.reset()
        assert s3.get_object(Bucket="lake", Key=keys[0])["Body"].read() == b"content"
    assert {path: path.stat().st_ctime_ns for path in tmp_path.rglob("*")} == before


def test_settings_cannot_make_folder_writable(tmp_path: Path) -> None:
    with pytest.raises(ValueError, match="never changes a folder"):
        Server({"storage": {"backend": "files", "files": {"path": tmp_path, "read_only": False}}})
    with pytest.raises(ValueError, match="already configure storage"):
        Server({"storage": {"backend": "aws"}}, files=tmp_path)


def test_folder_in_settings_is_read_only(tmp_path: Path) -> None:
    kept = write(tmp_path / "lake/a.csv")
    with Server({"storage": {"backend": "files", "files": {"path": tmp_path}}}) as server:
        server.reset()
    assert sorted(tmp_path.rglob("*")) == [kept.parent, kept]
