"""The commands of ``docs/from-minio/move-the-data.md``, with MinIO and with clients that write all the time.

The page calls ``pause NAME`` between its steps, and continues when this test deletes the file ``NAME``.
"""

import random
import sqlite3
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

import pytest

from tests.features.replication.listed_order import listed_histories
from tests.release.pages.page_run import run_page
from tests.support.accounts import FIRST
from tests.support.code_blocks import DOCS
from tests.support.emulators import aws
from tests.support.replication import versioned_bucket
from tests.support.waiting import wait_for
from tests.support.warm_program import warm_program

pytestmark = [pytest.mark.system, pytest.mark.full]

BUCKET = "photos"


class Writer:
    """A client that writes and deletes keys of its own, on the server ``s3``."""

    def __init__(self, name, s3):
        self.name = name
        self.s3 = s3
        self.histories = {}
        self.stopped = threading.Event()
        self._writes = 0

    def run(self):
        choices = random.Random(self.name)
        while not self.stopped.wait(0.04):
            at = {"Bucket": BUCKET, "Key": f"{self.name}/{choices.randrange(8)}"}
            history = self.histories.setdefault(at["Key"], [])
            if history and history[0] != "marker" and choices.random() < 0.4:
                self.s3.delete_object(**at)
                history.insert(0, "marker")
            else:
                history.insert(0, self.s3.put_object(**at, Body=choices.randbytes(100))["ETag"])
            self._writes += 1

    def wait_for_writes(self):
        expected = self._writes + 10
        wait_for(lambda: self._writes >= expected)


def objects(s3, bucket=BUCKET):
    return {entry["Key"]: entry["ETag"] for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", ())}


def queued(database):
    with closing(sqlite3.connect(f"{database.as_uri()}?mode=ro", uri=True)) as connection:
        return connection.execute("SELECT 1 FROM replication_queue").fetchall()


def put(s3, key, body):
    return s3.put_object(Bucket=BUCKET, Key=key, Body=body)["ETag"]


def test_move_with_writers_on_both_servers_keeps_each_version_once(tmp_path):
    with ExitStack() as stack:
        minio = stack.enter_context(aws.minio(tmp_path / "minio"))
        aws_cli = stack.enter_context(warm_program(Path(sys.executable).with_name("aws"), "awscli.handlers"))
        threads = stack.enter_context(ThreadPoolExecutor(3))
        old = minio.client()
        old.create_bucket(Bucket=BUCKET)
        versioned_bucket(old, "backup")
        expected = {key: [put(old, key, b"before")] for key in ("kept", "shared", "deleted")}
        replaced = {
            "http://localhost:9100": minio.url,
            "MINIO_ROOT_USER": FIRST.access_key,
            "MINIO_ROOT_PASSWORD": FIRST.secret_key,
        }
        page = DOCS / "from-minio/move-the-data.md"
        command = Path(sys.executable).with_name("bleepstore")
        script = threads.submit(run_page, page, tmp_path, command, aws_cli.parent, replaced)
        stack.callback(lambda: (tmp_path / "here" / "ended").touch())

        @contextmanager
        def paused(name):
            path = tmp_path / "here" / name
            wait_for(lambda: path.exists() or (script.done() and script.result()))
            yield path.read_text().strip()
            path.unlink()

        first, last = writers = Writer("first", old), Writer("last", old)
        with paused("versioned") as url:
            new = aws.Endpoint(url, 0).client()
            running = [threads.submit(writer.run) for writer in writers]
            for writer in writers:
                stack.callback(writer.stopped.set)
            last.wait_for_writes()
        with paused("first-client"):
            assert objects(new)["kept"] == expected["kept"][0]
            first.s3 = new
            first.wait_for_writes()
            expected["shared"][:0] = reversed([put(old, "shared", b"earlier"), put(new, "shared", b"later")])
            wait_for(lambda: objects(old)["shared"] == expected["shared"][0])
            old.delete_object(Bucket=BUCKET, Key="deleted")
            expected["deleted"].insert(0, "marker")
        with paused("last-client"):
            assert objects(new)["shared"] == expected["shared"][0]
            assert "deleted" not in objects(new)
            expected["shared"].insert(0, put(old, "shared", b"last"))
            last.s3 = new
            last.wait_for_writes()
        with paused("imported"):
            for writer, thread in zip(writers, running, strict=True):
                writer.stopped.set()
                thread.result()
                expected |= writer.histories
            assert listed_histories(new, BUCKET) == expected
            wait_for(lambda: listed_histories(old, BUCKET) == expected)
            wait_for(lambda: not queued(tmp_path / "srv/objects/metadata.db"))
        with paused("backup"):
            put(new, "other", b"not copied")
            etag = put(new, "raw/new", b"copied")
            wait_for(lambda: objects(old, "backup") == {"raw/new": etag})
            assert old.head_object(Bucket="backup", Key="raw/new")["StorageClass"] == "REDUCED_REDUNDANCY"
        script.result()
