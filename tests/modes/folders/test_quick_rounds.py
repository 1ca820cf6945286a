"""Quick rounds update the listings while a full round hangs."""

import os
import random
import shutil

import pytest

from tests.modes.folders.folder_server import folder_server, new_folder, share_of, write
from tests.modes.folders.scanned import QUICK_ROUNDS, listed, md5
from tests.modes.folders.test_moved_files import Place, below
from tests.modes.folders.unscanned import row_keys, started
from tests.support.runs.chance import SEED, rounds

STEPS = """
import asyncio, pathlib
from bleepstore_upkeep.rescanning import quick_rounds
from bleepstore_backend_files.lookups import watching

scanner.SLOW_ROUND, scan_round.STABLE_AGE, watching.PART, watching.PAGE = 0, 10**9, 3, 50
quick_rounds.SPARE_ROWS = 1

async def compare(self, original=scanner.Scanner._compare):
    if self._has_ended_round:
        await asyncio.Event().wait()
    return await original(self)

async def scan(self, original=quick_rounds.QuickRounds.scan):
    if (order := pathlib.Path(self._services.objects.folder.place).with_name("round")).exists():
        await original(self)
        order.unlink()
    return 0.005

scanner.Scanner._compare, quick_rounds.QuickRounds.scan = compare, scan
"""
"""A prelude. Quick rounds run on request, and no file is stable until two of them have seen it."""


@pytest.fixture(scope="module", params=[None, pytest.param("only", marks=pytest.mark.full)])
def server(tmp_path_factory, request):
    created = folder_server(tmp_path_factory.mktemp("quick"), prelude=QUICK_ROUNDS + STEPS)
    if request.param:
        created.settings["storage"]["files"]["as_bucket"] = request.param
    yield started(created)
    created.kill()


@pytest.fixture
def place(server):
    created = Place(server)
    assert created.keys() == below("m")  # the first listing of a bucket scans it
    return created


def keys_after(place, count):
    for _ in range(count):
        place.round()
    return place.keys()


def test_growing_file_is_listed_when_it_is_complete(place):
    for size in (100, 200, 300):
        write(place.path / "new", bytes(size))
        assert keys_after(place, 1) == below("m")
    place.round()
    assert listed(place.server, place.bucket)[f"{place.prefix}new"] == md5(bytes(300))


def test_moved_folder_is_always_listed_under_one_name(place):
    (place.path / "m").rename(place.path / "a")
    assert keys_after(place, 1) == below("m")
    assert keys_after(place, 1) == below("a")


def test_old_names_stay_for_a_paged_listing(place):
    paginator = place.server.s3.get_paginator("list_objects_v2")
    pages = iter(paginator.paginate(Bucket=place.bucket, Prefix=place.prefix, MaxKeys=2))
    next(pages)
    (place.path / "m").rename(place.path / "a")
    assert keys_after(place, 4) == below("a") + below("m")
    list(pages)
    assert keys_after(place, 1) == below("a")


def test_tags_survive_a_save_of_the_same_bytes_and_an_unmount(place):
    s3 = place.server.s3
    name = {"Bucket": place.bucket, "Key": f"{place.prefix}m/1.txt"}
    s3.put_object_tagging(**name, Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    content = (place.path / "m/1.txt").read_bytes()
    (place.path / "m/1.txt").unlink()
    place.round()
    write(place.path / "m/draft", content).rename(place.path / "m/1.txt")
    share = share_of(place.server)
    drive = share.rename(share.with_name("drive"))
    (place.path / "m").mkdir(parents=True)
    assert keys_after(place, 3) == below("m")
    shutil.rmtree(share)
    drive.rename(share)
    keys_after(place, 2)
    assert listed(place.server, place.bucket)[name["Key"]] == md5(content)
    assert s3.get_object_tagging(**name)["TagSet"]


def test_removed_folder_loses_its_rows_except_escaped_keys(place):
    for key in ("m//escaped", "m/", "unseen/key"):
        place.server.s3.put_object(Bucket=place.bucket, Key=place.prefix + key)
    shutil.rmtree(place.path / "unseen")
    shutil.rmtree(place.path / "m")
    assert keys_after(place, 2) == ["m//escaped"]


@pytest.mark.parametrize("server", [None], indirect=True)
def test_folder_at_the_top_gets_and_loses_its_rows(server, place):
    folder = new_folder(server)
    write(folder / "a/b")
    keys_after(place, 2)
    assert row_keys(server, folder) == ["a/b"]
    shutil.rmtree(folder)
    keys_after(place, 2)
    assert row_keys(server, folder) == []


def test_listing_follows_random_changes_of_names(place):
    chance = random.Random(SEED)
    names = ["a", "a.", "a.b", "a-", "a0", "b", "é", "m", "z"]
    for _ in range(rounds(15, 200)):
        for _ in range(6):
            paths = sorted(place.path.rglob("*"))
            new = chance.choice([place.path, *filter(os.path.isdir, paths)]) / chance.choice(names)
            old = chance.choice(paths or [new])
            action = chance.randrange(8)
            if new.exists():
                continue
            if action < 6 or not paths:
                write(new / chance.choice(["", "", "a", ".bleepstore-folder"]))
            elif action == 6 and not new.is_relative_to(old):
                old.rename(new)
            else:
                (shutil.rmtree if old.is_dir() else os.unlink)(old)
        files = (str(path.relative_to(place.path)) for path in place.path.rglob("*") if path.is_file())
        assert keys_after(place, 2) == sorted(name.removesuffix(".bleepstore-folder") for name in files)
