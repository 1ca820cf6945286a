"""``bleepstore backup`` under 200 writes a second: nothing that was acknowledged before is missing."""

import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import boto3
import pytest
from botocore.client import Config

from tests.support.accounts import FIRST
from tests.support.commands import run_command
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system

WRITERS = 4
RATE = 200
KEYS = [str(number) for number in range(100)]
CONFIG = Config(s3={"addressing_style": "path"}, max_pool_connections=WRITERS)


def client(server: ServerProcess) -> Any:
    return boto3.session.Session().client(
        "s3",
        endpoint_url=server.url,
        region_name=server.region,
        aws_access_key_id=FIRST.access_key,
        aws_secret_access_key=FIRST.secret_key,
        config=CONFIG,
    )


def deletes(number: int) -> bool:
    """Whether the write of a key with this number is its deletion."""
    return number % 10 == 0


class Writing:
    """Writes to each key one after the other, numbered from 1 on."""

    def __init__(self, s3: Any) -> None:
        self._s3 = s3
        self._ended = threading.Event()
        self.begun = dict.fromkeys(KEYS, 0)
        self.answered = dict.fromkeys(KEYS, 0)

    @contextmanager
    def running(self) -> Iterator[None]:
        with ThreadPoolExecutor(WRITERS) as pool:
            running = [pool.submit(self._run, KEYS[first::WRITERS]) for first in range(WRITERS)]
            try:
                yield
            finally:
                self._ended.set()
            for one in running:
                one.result()

    def _run(self, keys: list[str]) -> None:
        at = time.monotonic()
        while True:
            for key in keys:
                at = max(at + WRITERS / RATE, time.monotonic() - 1)
                if self._ended.wait(max(0.0, at - time.monotonic())):
                    return
                number = self.begun[key] = self.begun[key] + 1
                if deletes(number):
                    self._s3.delete_object(Bucket="kept", Key=key)
                else:
                    size = 100_000 if int(key) % 4 == 0 else 200
                    self._s3.put_object(Bucket="kept", Key=key, Body=str(number).ljust(size).encode())
                self.answered[key] = number

    def wait(self, done: Callable[[], bool]) -> None:
        wait_for(lambda: done() or self._ended.is_set())
        assert not self._ended.is_set()


def run(*line: object) -> str:
    """What a command prints, which has to be well."""
    done = run_command(*line)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_backup_under_writes_is_restored_whole(tmp_path: Path) -> None:
    server = ServerProcess(tmp_path / "server", settings={"upkeep": {"interval": 1}}).start()
    s3 = client(server)
    s3.create_bucket(Bucket="kept")
    writing = Writing(s3)
    began = time.monotonic()
    with writing.running():
        writing.wait(lambda: min(writing.answered.values()) > 2)
        for _ in range(3):  # the later ones bring what is new
            before = dict(writing.answered)
            print(run("backup", server.directory / "data", tmp_path / "backup", "--verify"), end="")
        begun = dict(writing.begun)
        print(f"{sum(writing.answered.values()) / (time.monotonic() - began):.0f} writes a second")
    assert server.stop() == 0
    restored = ServerProcess(tmp_path / "restored")
    run("restore", restored.directory / "data", tmp_path / "backup")
    assert "clean" in run("scrub", restored.directory / "data")
    s3 = client(restored.start())
    there = {entry["Key"] for entry in s3.list_objects_v2(Bucket="kept")["Contents"]}
    for key in KEYS:
        possible = range(before[key], begun[key] + 1)
        if key in there:
            assert int(s3.get_object(Bucket="kept", Key=key)["Body"].read()) in possible
        else:
            assert any(map(deletes, possible)), key
    assert restored.stop() == 0
