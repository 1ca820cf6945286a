"""The access log of a server that is killed, of a full disk, and of targets that accept no lines."""

from __future__ import annotations

import re
import signal
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from urllib.request import urlopen

import boto3
import pytest
from bleepstore.settings import DEFAULT_ACCESS_KEY, DEFAULT_SECRET_KEY
from bleepstore_features.access_log.files import CURRENT, Line, LogFiles, read

FOLDER = Path("data/access-log")
TARGETS = {"a": {"bucket": "one"}, "b": {"bucket": "two"}}


# --- servers ----------------------------------------------------------------------------------------


@pytest.fixture
def serve(launch: Any) -> Callable[..., Any]:
    """``serve(DIR, *ARGUMENTS, **SETTINGS)``: a server with two workers, and its client."""

    def start(data: str = "data", *arguments: str, **settings: str) -> tuple[Any, Any]:
        environ = {f"BLEEPSTORE_BUCKET_LOGGING_{name.upper()}": value for name, value in settings.items()}
        server = launch(data, "--workers", "2", *arguments, environ=environ).ready()
        s3 = boto3.client(
            "s3",
            endpoint_url=f"http://127.0.0.1:{server.port}",
            region_name="us-east-1",
            aws_access_key_id=DEFAULT_ACCESS_KEY,
            aws_secret_access_key=DEFAULT_SECRET_KEY,
        )
        return server, s3

    return start


def begin(s3: Any) -> None:
    for name in ("photos", "logs"):
        s3.create_bucket(Bucket=name)
    enabled = {"TargetBucket": "logs", "TargetPrefix": ""}
    s3.put_bucket_logging(Bucket="photos", BucketLoggingStatus={"LoggingEnabled": enabled})


def logged(s3: Any) -> list[str]:
    """All lines in the target."""
    keys = [one["Key"] for one in s3.list_objects_v2(Bucket="logs").get("Contents", ())]
    texts = [s3.get_object(Bucket="logs", Key=key)["Body"].read().decode() for key in keys]
    return [line for text in texts for line in text.splitlines()]


def test_killed_server_keeps_lines_older_than_a_second(serve: Any) -> None:
    first, s3 = serve(interval="1h")
    begin(s3)
    for number in range(20):
        s3.put_object(Bucket="photos", Key=f"key-{number}")
    files = first.folder / FOLDER
    first.wait_with_output(
        lambda: [len(read(file)[0]) for file in files.glob("*")] == [20], "lines in the file"
    )
    first.end(signal.SIGKILL)
    second, s3 = serve(str(first.folder / "data"), interval="1h")
    lines = second.wait_with_output(lambda: logged(s3), "log object")
    assert [re.findall(r"key-\d+", line)[0] for line in lines] == [f"key-{number}" for number in range(20)]
    second.wait_with_output(lambda: not any(files.iterdir()), "delivered file")


@pytest.mark.full
def test_stopped_server_loses_no_line(serve: Any) -> None:
    first, s3 = serve(interval="1h")
    begin(s3)
    s3.put_object(Bucket="photos", Key="early")
    s3.put_object(Bucket="photos", Key="last")
    assert first.end() == 0
    second, s3 = serve(str(first.folder / "data"))
    lines = second.wait_with_output(lambda: logged(s3), "log object")
    assert [line.split()[8] for line in lines] == ["early", "last"]


@pytest.mark.parametrize("reason", ["quota", "missing"])
def test_lines_that_the_target_refuses_are_dropped_and_counted(
    serve: Any, reason: str, tmp_path: Path
) -> None:
    """Wire trap 140"""
    (tmp_path / "quota.yaml").write_text("buckets: [{logs: {max_objects: 1}}]")
    options = ("--config", str(tmp_path / "quota.yaml")) if reason == "quota" else ()
    server, s3 = serve("data", *options, interval="1s")
    begin(s3)
    if reason == "missing":
        s3.delete_bucket(Bucket="logs")
    else:
        s3.put_object(Bucket="logs", Key="the only one")
    s3.put_object(Bucket="photos", Key="key")
    server.wait_with_output(lambda: "dropped 1 access log lines: bucket logs " in server.err, "error")
    assert s3.head_object(Bucket="photos", Key="key")["ContentLength"] == 0
    with urlopen(f"http://127.0.0.1:{server.port}/_bleepstore/metrics") as page:
        assert re.search(r"\nbleepstore_dropped_log_lines_total [12]\.0\n", page.read().decode())


# --- files ------------------------------------------------------------------------------------------


def files(folder: Path, *, file_bytes: int = 10_000, max_bytes: int = 100_000) -> LogFiles:
    return LogFiles(folder / "access-log", file_bytes=file_bytes, max_bytes=max_bytes)


def test_lines_of_several_processes_are_in_order_of_time(tmp_path: Path) -> None:
    one = files(tmp_path)
    two = files(tmp_path)
    one.append([Line(3, "a", "third"), Line(1, "a", "first")], TARGETS, 5)
    two.append([Line(2, "b", "second")], TARGETS, 5)
    (path,) = one.full(7, all=True)
    assert path.name.startswith("0000000000007-")
    lines, targets = read(path)
    assert [line.text for line in lines] == ["first", "second", "third"]
    assert targets == TARGETS


def test_each_file_names_its_targets(tmp_path: Path) -> None:
    """The file system may give a new file the inode of a deleted one."""
    log = files(tmp_path, file_bytes=10)
    for text in ("one", "two", "three"):
        log.append([Line(1, "a", text)], TARGETS, 5)
        (path,) = log.full(6)
        assert [line.text for line in read(path)[0]] == [text]
        path.unlink()


def test_incomplete_line_of_a_killed_process_is_skipped(tmp_path: Path) -> None:
    files(tmp_path).append([Line(1, "a", "whole"), Line(2, "a", "cut off")], TARGETS, 5)
    current = tmp_path / "access-log" / CURRENT
    current.write_bytes(current.read_bytes()[:-5])
    files(tmp_path).append([Line(3, "a", "next")], TARGETS, 5)
    assert [line.text for line in read(current)[0]] == ["whole", "next"]


def test_files_never_exceed_their_maximum_size(tmp_path: Path) -> None:
    log = files(tmp_path, file_bytes=1000, max_bytes=5000)
    dropped = [log.append([Line(1, "a", "x" * 100)], TARGETS, 5) for _ in range(100)]
    assert dropped == sorted(dropped)
    assert dropped[-1]
    size = sum(path.stat().st_size for path in (tmp_path / "access-log").iterdir())
    assert 4500 < size <= 5000


def test_processes_lose_no_line_while_files_are_delivered(tmp_path: Path) -> None:
    logs = [files(tmp_path, file_bytes=500, max_bytes=10**9) for _ in range(4)]
    delivered = list[str]()

    def write(number: int) -> None:
        for count in range(200):
            logs[number].append([Line(1, "a", f"{number}-{count}")], TARGETS, 5)

    with ThreadPoolExecutor(4) as pool:
        writes = [pool.submit(write, number) for number in range(4)]
        ended = False
        while not ended:
            ended = all(one.done() for one in writes)
            for path in files(tmp_path).full(6, all=True):
                delivered += [line.text for line in read(path)[0]]
                path.unlink()
    for one in writes:
        one.result()
    assert sorted(delivered) == sorted(f"{number}-{count}" for number in range(4) for count in range(200))
