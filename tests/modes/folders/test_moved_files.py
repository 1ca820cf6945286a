"""Files that another program moves are in each listing, under the old name or the new one."""

import os
import sqlite3
from contextlib import closing

import pytest

from tests.modes.folders.folder_server import folder_server, share_of, write
from tests.modes.folders.scanned import QUICK_ROUNDS, listed
from tests.modes.folders.unscanned import started
from tests.support.waiting import wait_for

STEPS = """
import asyncio, os, pathlib
from bleepstore.storage import Unavailable
from bleepstore_backend_files.backend import FilesBackend

scan_round.STABLE_AGE = 10**9

async def run(self, _):
    top = pathlib.Path(self._storage.place).parent
    await self.scan()
    while True:
        if (top / "round").exists():
            await self.scan()
            (top / "round").unlink()
        await asyncio.sleep(0.005)

async def scan(self, bucket, original=FilesBackend.scan):
    async for page in original(self, bucket):
        yield page
    if (order := pathlib.Path(self.place).with_name(f"after-{bucket}")).exists():
        os.rename(*order.read_text().splitlines())
        order.unlink()

async def adopt_file(engines, name, original=bucket_scan.adopt_file, **fields):
    if not fields["seq"] and pathlib.Path(engines.storage.place).with_name("busy").exists():
        raise Unavailable("busy")
    return await original(engines, name, **fields)

scanner.Scanner.run, FilesBackend.scan, bucket_scan.adopt_file = run, scan, adopt_file
"""
"""A prelude. Rounds run on request, and no file is stable until two of them have seen it.

``after-BUCKET`` names a move that follows the next walk of that bucket. ``busy`` lets new keys fail.
"""
NAMES = [f"{number}.txt" for number in range(6)]


@pytest.fixture(scope="module", params=[None, pytest.param("only", marks=pytest.mark.full)])
def server(tmp_path_factory, request):
    created = folder_server(tmp_path_factory.mktemp("moves"), prelude=QUICK_ROUNDS + STEPS)
    if request.param:
        created.settings["storage"]["files"]["as_bucket"] = request.param
    yield started(created)
    created.kill()
    assert "Traceback" not in created.log.read_text()


class Place:
    """A folder of its own in a bucket, with the files ``m/0.txt`` and so on."""

    def __init__(self, server):
        only = server.settings["storage"]["files"].get("as_bucket")
        self.server = server
        self.bucket = only or server.bucket()
        self.prefix = f"{os.urandom(4).hex()}/"
        self.path = share_of(server) / ("" if only else self.bucket) / self.prefix
        for size, name in enumerate(NAMES):
            server.s3.put_object(Bucket=self.bucket, Key=f"{self.prefix}m/{name}", Body=bytes(size))
        self.round()

    def round(self):
        order = write(self.server.directory / "round")
        wait_for(lambda: not order.exists())

    def keys(self):
        keys = listed(self.server, self.bucket)
        return [key.removeprefix(self.prefix) for key in keys if key.startswith(self.prefix)]


@pytest.fixture
def place(server):
    return Place(server)


def below(folder):
    return [f"{folder}/{name}" for name in NAMES]


@pytest.mark.parametrize("new", [pytest.param("a", marks=pytest.mark.full), "z"])
def test_moved_folder_keeps_its_rows_until_the_new_names_have_theirs(place, new):
    (place.path / "m").rename(place.path / new)
    place.round()
    assert place.keys() == below("m")
    place.round()
    assert place.keys() == below(new)


def test_renamed_file_waits_but_removed_file_does_not_wait_for_a_log(place):
    (place.path / "m/1.txt").rename(place.path / "renamed")
    (place.path / "m/2.txt").unlink()
    (place.path / "m/3.txt").rename(place.path / "3.txt")
    for size, expected in (
        (100, ["m/0.txt", "m/1.txt", "m/3.txt", "m/4.txt", "m/5.txt"]),
        (200, ["3.txt", "m/0.txt", "m/4.txt", "m/5.txt", "renamed"]),
    ):
        write(place.path / "log", bytes(size + 1))
        write(place.path / "3.txt", bytes(size))
        place.round()
        assert place.keys() == expected
    (place.path / "log").unlink()


def test_rows_wait_while_the_adoption_fails(place):
    busy = write(place.server.directory / "busy")
    (place.path / "m").rename(place.path / "z")
    for _ in range(3):
        place.round()
    assert place.keys() == below("m")
    busy.unlink()
    place.round()
    assert place.keys() == below("z")


@pytest.mark.parametrize("requested", [[], below("a")], ids=["scanned", "requested"])
def test_listing_that_has_passed_the_new_name_gets_the_old_one(place, requested):
    s3 = place.server.s3
    arguments = {"Bucket": place.bucket, "Prefix": place.prefix, "MaxKeys": 2}
    pages = iter(s3.get_paginator("list_objects_v2").paginate(**arguments))
    entries = next(pages)["Contents"]
    (place.path / "m").rename(place.path / "a")
    for key in requested:
        s3.head_object(Bucket=place.bucket, Key=place.prefix + key)
    entries += next(pages)["Contents"]
    for _ in range(3):
        place.round()
    entries += [entry for page in pages for entry in page["Contents"]]
    assert [entry["Key"].removeprefix(place.prefix) for entry in entries] == below("m")
    place.round()
    assert place.keys() == below("a")


@pytest.mark.parametrize("server", [None], indirect=True)
@pytest.mark.parametrize("target", ["walked", pytest.param("new", marks=pytest.mark.full)])
def test_folder_that_is_moved_during_a_round_stays_listed(server, target):
    walked, place = sorted((Place(server), Place(server)), key=lambda place: place.bucket)
    new = walked.path / "z" if target == "walked" else share_of(server) / "new-at-the-top"
    write(server.directory / f"after-{walked.bucket}", f"{place.path / 'm'}\n{new}".encode())
    place.round()
    if target == "walked":
        assert place.keys() == below("m")
        place.round()
        assert walked.keys() == below("m") + below("z")
    else:
        assert server.rows(f"SELECT count(*) FROM current WHERE blob LIKE '{new.name}/%'") == [(len(NAMES),)]
    assert place.keys() == []


@pytest.mark.full
def test_rescan_deletes_rows_after_it_has_added_those_of_all_buckets(own_server):
    server = own_server()
    old = write(share_of(server) / "first/old")
    new = write(share_of(server) / "second/other")
    started(server).stop()
    old.rename(new.with_name("new"))
    output = server.run("rescan", then=("--fix",), status=1)
    assert output.index("second/new") < output.index("first/old")
    assert "clean" in server.run("rescan")


@pytest.mark.full
def test_removed_file_does_not_wait_for_damaged_key_of_its_size(tmp_path):
    prelude = f"{QUICK_ROUNDS}{STEPS}scan_round.STABLE_AGE, bucket_scan.ROWS = 0, 100"
    server = started(folder_server(tmp_path, prelude=prelude))
    try:
        place = Place(server)
        server.s3.put_object(Bucket=place.bucket, Key=f"{place.prefix}damaged", Body=b"1")
        with closing(sqlite3.connect(tmp_path / "data/metadata.db", timeout=60)) as database, database:
            assert database.execute("UPDATE current SET etag = '' WHERE instr(key, 'damaged')").rowcount == 1
        (place.path / "m/1.txt").unlink()
        place.round()
        assert place.keys() == ["damaged", "m/0.txt", *below("m")[2:]]
    finally:
        server.kill()
