"""A disk that is nearly full or full is a problem until it has space again."""

import os
import subprocess
from contextlib import contextmanager

import pytest
from bleepstore.sqlite.disk_reserve import nearly_full_below
from bleepstore.sqlite.files.disk_problems import disk_problems
from botocore.exceptions import ClientError

from tests.support.encryption import MIB, content, encrypting_server
from tests.support.kinds_of_keys import (
    NARROWED,
    READ_OPEN,
    UNKNOWN_KEY,
    create_keys,
    create_objects,
    reads,
    set_status,
)
from tests.support.query_calls import outcome, request_session
from tests.support.status_client import problems, wait_until_resolved

GIB = 1024**3
TIB = 1024**4
REPORTED_SPACE = """
import os, pathlib
real = os.statvfs
def statvfs(path):
    disk, free = real(path), pathlib.Path(path, "free")
    if not free.exists():
        return disk
    return os.statvfs_result((1, 1, 200 * 1024**3, *[int(free.read_text())] * 2, *disk[5:]))
os.statvfs = statvfs
"""
"""A prelude: a folder with the file ``free`` seems to be on a disk of 200 GiB with so many free bytes."""


@pytest.mark.parametrize(
    ("size", "enough", "too_little"),
    [
        (24 * MIB, 7 * MIB, 5 * MIB),
        (GIB, 300 * MIB, 200 * MIB),
        (20 * GIB, 3 * GIB, GIB),
        (200 * GIB, 6 * GIB, 4 * GIB),
        (TIB, 21 * GIB, 19 * GIB),
        (100 * TIB, 3 * TIB, TIB),
    ],
)
def test_larger_disk_may_be_fuller(size, enough, too_little):
    assert too_little < nearly_full_below(size) < enough
    assert [problem.kind for problem in disk_problems({"objects": (size, too_little)})] == [
        "disk-nearly-full"
    ]


def test_only_a_full_disk_of_the_metadata_makes_a_node_unready():
    full = disk_problems({"metadata": (GIB, 0), "objects": (TIB, 0)})
    assert {one.id: one.fails_requests for one in full} == {
        "disk-full:metadata": True,
        "disk-full:objects": False,
    }


@pytest.mark.full
def test_disks_of_metadata_and_objects_are_checked_separately(tmp_path):
    server = encrypting_server(tmp_path)
    server.prelude = REPORTED_SPACE

    def listed(folder, free):
        (tmp_path / "next").write_text(str(free))
        (tmp_path / "next").replace(tmp_path / folder / "free")
        problems(server)  # a check that was running has read the old value
        return [problem["id"] for problem in problems(server)]

    try:
        server.start()
        assert listed("data", 20 * GIB) == listed("data/objects", 20 * GIB) == []
        assert listed("data/objects", 4 * GIB) == ["disk-nearly-full:objects"]
        assert listed("data/objects", MIB) == ["disk-full:objects"]
        assert listed("data/objects", 20 * GIB) == []
        assert listed("data", 4 * GIB) == ["disk-nearly-full:metadata"]
    finally:
        server.kill()


@pytest.mark.full
def test_sessions_are_issued_and_keys_are_disabled_on_a_full_disk(tmp_path):
    server = encrypting_server(tmp_path)
    server.prelude = REPORTED_SPACE
    try:
        create_objects(server.start().url)
        chosen = create_keys(server.url)["chosen"]
        (tmp_path / "data" / "free").write_text("0")
        assert outcome(server.restart().s3.put_object, Bucket="lake", Key="new") == "507 InsufficientStorage"
        session = request_session(server.url, chosen, READ_OPEN)
        assert reads(server.url, session) == NARROWED
        set_status(server.url, chosen, "Inactive")
        assert reads(server.url, chosen) == reads(server.url, session) == UNKNOWN_KEY
    finally:
        server.kill()


@contextmanager
def small_disk(folder, mebibytes=48):
    folder.mkdir(parents=True)
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={mebibytes}m", "tmpfs", folder], check=True)
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", folder], check=True)


def can_mount():
    return os.geteuid() == 0 and subprocess.run(["unshare", "-m", "true"], check=False).returncode == 0


if can_mount():  # other users have only the test above

    @pytest.mark.full
    @pytest.mark.system
    def test_real_disk_is_nearly_full_then_full_until_objects_are_deleted(tmp_path):
        server = encrypting_server(tmp_path)
        keys = []
        seen = {}
        with small_disk(tmp_path / "data"):
            try:
                server.start().s3.create_bucket(Bucket="vault")
                assert problems(server) == []
                with pytest.raises(ClientError, match="InsufficientStorage"):  # noqa: PT012
                    while True:
                        seen |= {problem["kind"]: problem for problem in problems(server)}
                        keys.append(str(len(keys)))
                        server.s3.put_object(Bucket="vault", Key=keys[-1], Body=content(2 * MIB))
                assert list(seen) == ["disk-nearly-full", "disk-full"]
                problem = seen["disk-full"]
                assert "metadata and objects" in problem["text"]
                assert "delete objects" in problem["remedy"]
                assert " 12.0 MiB" in problem["remedy"]
                for key in keys:
                    server.s3.delete_object(Bucket="vault", Key=key)
                wait_until_resolved(server)
            finally:
                server.kill()
