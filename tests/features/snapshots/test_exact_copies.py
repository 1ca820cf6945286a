"""A snapshot or a fork has the objects of one moment, while clients write and after a crash."""

from concurrent.futures import ThreadPoolExecutor
from itertools import islice
from threading import Event

import pytest

from tests.support.changing_buckets import (
    KEYS,
    SMALL_PAGES,
    SOURCE,
    begin,
    changes,
    contents,
    fill,
    pausing,
    wait_until_copied,
    wait_until_paused,
)
from tests.support.encryption import refused
from tests.support.server import ServerProcess
from tests.support.status_client import call
from tests.support.waiting import wait_for

SETTINGS = {"metadata": {"durability": "relaxed"}, "console": {"enabled": False}, "upkeep": {"interval": 1}}


@pytest.fixture
def server(tmp_path):
    """It is not started."""
    server = ServerProcess(tmp_path / "server", settings=SETTINGS)
    yield server
    server.kill()


@pytest.mark.full
def test_copies_have_one_moment_while_a_client_writes(server):
    server.workers = 2
    server.prelude = SMALL_PAGES
    states = [fill(server.start().s3)]
    ended = Event()

    def write():
        for objects in changes(server.client(), states[0]):
            states.append(objects)
            if ended.is_set():
                return

    moments = {}
    with ThreadPoolExecutor(1) as threads:
        writing = threads.submit(write)
        try:
            for number, kind in enumerate(("snapshots", "forks") * 3):
                wait_for(lambda number=number: len(states) > 5 * number or writing.done(), "writes")
                first = len(states) - 1
                begin(server, kind, f"copy-{number}")
                moments[kind, f"copy-{number}"] = slice(first, len(states) + 1)
                wait_until_copied(server, number + 1)
        finally:
            ended.set()
        writing.result()
    for (kind, name), possible in moments.items():
        copied = contents(server, name) if kind == "forks" else contents(server, SOURCE, name)
        assert copied in states[possible]
    assert contents(server, SOURCE) == states[-1]


def test_copies_are_finished_after_a_kill_and_the_last_removal_frees_their_files(server, tmp_path):
    (pause := tmp_path / "pause").touch()
    server.prelude = pausing(pause)
    before = fill(server.start().s3)
    with ThreadPoolExecutor(2) as threads:  # the kill may end these requests
        threads.submit(begin, server, "snapshots", "monday")
        threads.submit(begin, server, "forks", "trial")
        wait_until_paused(server, 2)
        *_, objects = islice(changes(server.s3, before), 5)
        server.kill()
    server.start()
    with refused(503, "ServiceUnavailable"):
        server.keys("trial")
    *_, objects = islice(changes(server.s3, objects), 7)
    pause.unlink()
    wait_until_copied(server, 2)
    assert contents(server, SOURCE, "monday") == contents(server, "trial") == before
    assert contents(server, SOURCE) == objects

    for bucket in (SOURCE, "trial"):
        server.s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": key} for key in KEYS]})
    assert contents(server, SOURCE, "monday") == before
    blobs = server.data / "objects" / "blobs"
    assert any(blobs.glob("*/*"))
    call(server, "DELETE", "buckets", SOURCE, "snapshots", "monday")
    wait_for(lambda: not any(blobs.glob("*/*")), "no files")
    wait_for(lambda: not server.rows("SELECT id FROM blobs UNION SELECT blob FROM inline"), "no rows")
    assert server.log_lines("Traceback") == []


def test_first_snapshot_raises_the_feature_level_but_a_listing_does_not(server):
    level = "SELECT feature_level FROM state"
    fill(server.start().s3)
    assert call(server, "GET", "buckets", SOURCE, "snapshots")["snapshots"] == []
    assert server.rows(level) < [(18,)]

    begin(server, "snapshots", "monday")
    assert server.rows(level) == [(18,)]
