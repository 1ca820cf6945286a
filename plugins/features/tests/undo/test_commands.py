"""``bleepstore undo`` with a server and boto3, and the times that ``--to`` understands."""

import json
import time
from datetime import datetime, timedelta

import boto3
import pytest
from bleepstore.terminal import CommandFailed, format_duration, format_time
from bleepstore.testing import Server
from bleepstore.user_input.time_arguments import FUTURE, read_time, utc_moment, whole_seconds

from tests.support.waiting import wait_for


@pytest.fixture(autouse=True)
def _berlin(monkeypatch):
    monkeypatch.setenv("TZ", "Europe/Berlin")
    time.tzset()
    yield
    monkeypatch.undo()
    time.tzset()


@pytest.fixture
def now() -> datetime:
    return datetime.fromisoformat("2026-07-10T12:00:00").astimezone()


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("10:05", "2026-07-10 10:05:00 UTC+02:00"),
        ("9:05:07", "2026-07-10 09:05:07 UTC+02:00"),
        ("2h", "2026-07-10 10:00:00 UTC+02:00"),
        ("30min", "2026-07-10 11:30:00 UTC+02:00"),
        ("3d ago", "2026-07-07 12:00:00 UTC+02:00"),
        ("1 d 2 h ago", "2026-07-09 10:00:00 UTC+02:00"),
        ("2026-01-31 10:05:00 UTC", "2026-01-31 11:05:00 UTC+01:00"),
        ("2026-01-31 10:05:00 UTC-03:30", "2026-01-31 14:35:00 UTC+01:00"),
        ("2026-01-31 10:05", "2026-01-31 10:05:00 UTC+01:00"),
        ("2026-01-31T10:05Z", "2026-01-31 11:05:00 UTC+01:00"),
    ],
)
def test_time_is_read_and_shown_with_its_zone(now, text, expected):
    assert format_time(read_time(text, now)) == expected


def test_printed_times_and_durations_are_accepted(now):
    moment = now - timedelta(milliseconds=1500)
    for same in (moment, moment.isoformat(), round(moment.timestamp() * 1000)):
        assert format_time(same) == "2026-07-10 11:59:58 UTC+02:00"
        printed = format_time(same, milliseconds=True)
        assert read_time(printed, now) == utc_moment(printed, FUTURE) == moment
    assert format_time("9999-12-31T23:59:59Z") == "9999-12-31 23:59:59 UTC"
    assert whole_seconds(format_duration(3720)) == 3720


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ("photos", "--at TIME, --to TIME, --snapshot NAME or BUCKET@NAME"),
        ("photos/a@monday", "specify the state"),
        ("photos@", "photos@: expected BUCKET@NAME"),
        ("@monday", "@monday: expected BUCKET@NAME"),
        ("photos@monday --at 1h", "photos@monday and --at 1h: specify only one"),
        ("photos@monday --t 1h", "photos@monday and --to 1h: specify only one"),
        ("photos@monday --s friday", "photos@monday and --snapshot friday: specify only one"),
        ("photos --to 1h --at 2h", "--at: not allowed with argument --to"),
        ("photos --at soon", "--at soon: expected 10:05"),
    ],
)
def test_unclear_goal_is_refused_before_connecting(run, words, message):
    code, _, err = run("undo", *words.split(), "--endpoint", "http://127.0.0.1:0")
    assert code == 2, err
    assert message in err, err


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("13:00", "for yesterday, use --to 2026-07-09T13:00"),
        ("2027-01-01", "is in the future"),
        ("25:00", "expected 10:05"),
        ("soon", "expected 10:05"),
        ("", "expected 10:05"),
        ("999999999d", "expected 10:05"),
    ],
)
def test_invalid_time_is_refused_with_a_remedy(now, text, message):
    with pytest.raises(CommandFailed, match=message):
        read_time(text, now)


@pytest.mark.full
def test_undo_brings_back_a_deleted_folder(run, monkeypatch):
    """A part of 5 MiB makes the object a multipart object, which keeps its ETag."""
    with Server() as server:
        monkeypatch.setenv("BLEEPSTORE_AUTH_ACCESS_KEY", server.access_key)
        monkeypatch.setenv("BLEEPSTORE_AUTH_SECRET_KEY", server.secret_key)
        s3 = boto3.client(
            "s3",
            endpoint_url=server.endpoint,
            aws_access_key_id=server.access_key,
            aws_secret_access_key=server.secret_key,
            region_name=server.region,
        )
        s3.create_bucket(Bucket="photos")
        s3.put_bucket_versioning(Bucket="photos", VersioningConfiguration={"Status": "Enabled"})
        for number in range(150):
            s3.put_object(Bucket="photos", Key=f"cats/{number:03}", Body=b"cat", Metadata={"n": str(number)})
        upload = s3.create_multipart_upload(Bucket="photos", Key="cats/film")["UploadId"]
        named = {"Bucket": "photos", "Key": "cats/film", "UploadId": upload}
        parts = [
            {"PartNumber": n, "ETag": s3.upload_part(**named, PartNumber=n, Body=body)["ETag"]}
            for n, body in ((1, b"1" * 5 * 1024**2), (2, b"2"))
        ]
        s3.complete_multipart_upload(**named, MultipartUpload={"Parts": parts})
        before = listing(s3)
        moment = datetime.now().astimezone()
        while datetime.now().astimezone().timestamp() - moment.timestamp() < 0.002:
            pass

        keys = [{"Key": key} for key in before]
        s3.delete_objects(Bucket="photos", Delete={"Objects": keys})
        s3.put_object(Bucket="photos", Key="cats/000", Body=b"dog")
        command = ("undo", "photos", "--endpoint", server.endpoint, "--to", moment.isoformat())
        code, out, _ = run(*command, "--dry-run")
        assert code == 0
        assert "151  to restore (5.0 MiB)" in out
        assert format_time(moment) in out
        assert listing(s3).keys() == {"cats/000"}

        code, out, _ = run(*command, "--json")
        assert code == 0
        assert json.loads(out)["restored"] == 151
        assert listing(s3) == before
        assert s3.get_object(Bucket="photos", Key="cats/000")["Metadata"] == {"n": "0"}
        assert s3.head_object(Bucket="photos", Key="cats/film", PartNumber=2)["ContentLength"] == 1
        assert "no objects differ" in run(*command)[1]

        s3.create_bucket(Bucket="plain")
        code, _, err = run("undo", "plain", "--endpoint", server.endpoint, "--to", "0s")
        assert code == 2
        assert "Versioning is not enabled for plain" in err


def test_undo_to_a_snapshot_names_the_snapshot_that_undoes_it(run, monkeypatch):
    with Server() as server:
        monkeypatch.setenv("BLEEPSTORE_AUTH_ACCESS_KEY", server.access_key)
        monkeypatch.setenv("BLEEPSTORE_AUTH_SECRET_KEY", server.secret_key)
        server.create_bucket("photos")
        server._request("PUT", "photos/cats/a", body=b"old")
        assert run("snapshot", "add", "photos", "monday", "--endpoint", server.endpoint)[0] == 0
        for key in ("cats/a", "dogs/b"):
            server._request("PUT", f"photos/{key}", body=b"new")
        command = ("undo", "s3://photos/cats/", "--endpoint", server.endpoint, "--snapshot")

        code, out, _ = run(*command, "monday", "--dry-run")
        assert code == 0
        assert out == "photos/cats/ in the snapshot monday:\n1  to restore (3 B)\n"
        for words in (["s3://photos@monday/cats/"], ["photos@monday", "--prefix", "cats/", "--s", "monday"]):
            assert run("undo", *words, "--dry-run", "--endpoint", server.endpoint)[:2] == (0, out)
        code, out, _ = run(*command, "monday")
        assert code == 0
        assert server._request("GET", "photos/cats/a") == "old"
        kept = out.partition("to undo this, use --snapshot ")[2].strip()
        assert json.loads(run(*command, kept, "--json")[1])["restored"] == 1
        assert [server._request("GET", f"photos/{key}") for key in ("cats/a", "dogs/b")] == ["new", "new"]

        code, _, err = run(*command, "tuesday")
        assert code == 2
        assert "photos has no snapshot 'tuesday'" in err


def test_undo_at_a_listed_time_exits_with_1_if_objects_are_denied(run, monkeypatch):
    with Server() as server:
        monkeypatch.setenv("BLEEPSTORE_AUTH_ACCESS_KEY", server.access_key)
        monkeypatch.setenv("BLEEPSTORE_AUTH_SECRET_KEY", server.secret_key)
        endpoint = ("--endpoint", server.endpoint)
        server.create_bucket("photos")
        assert run("admin", "keep-deleted", "photos", "1d", *endpoint)[0] == 0
        server._request("PUT", "photos/cat", body=b"old")
        listed = run("find", "photos", *endpoint)[1].partition("  ")[0]
        command = ("undo", "photos", "--at", listed, *endpoint)
        assert run(*command)[:2] == (
            0,
            f"photos at {listed}:\n" + "\n".join(["no objects differ\n"] * 2),
        )
        reader = json.loads(run("user", "add", "anna", "--rights", "read-only", "--json", *endpoint)[1])
        wait_for(lambda: format_time(datetime.now().astimezone()) != listed)
        server._request("PUT", "photos/cat", body=b"new")

        with monkeypatch.context() as patch:
            patch.setenv("BLEEPSTORE_AUTH_ACCESS_KEY", reader["access_key"])
            patch.setenv("BLEEPSTORE_AUTH_SECRET_KEY", reader["secret_key"])
            assert run(*command, "--dry-run")[0] == 0
            code, out, err = run(*command, "--json")
        assert code == 1
        assert json.loads(out)["denied"] == 1
        assert "could not change 1 object" in err
        assert run(*command)[0] == 0
        assert server._request("GET", "photos/cat") == "old"


def listing(s3) -> dict[str, tuple[str, int]]:
    """ETag and size of each object."""
    found = s3.list_objects_v2(Bucket="photos").get("Contents", ())
    return {one["Key"]: (one["ETag"], one["Size"]) for one in found}
