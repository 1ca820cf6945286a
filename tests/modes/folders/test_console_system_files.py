"""The console hides the system files of a served folder until asked. They stay objects."""

import io
import re
import zipfile
from types import SimpleNamespace

import pytest
from bleepstore.client import Object, Page
from bleepstore_console.folders.ordering import _unsorted_page

from tests.modes.folders.console_pages import listed, signed_in

SYSTEM = ["a/.DS_Store", "a/._cat.jpg", "a/@eaDir/cat.jpg/THUMB.jpg", "a/THUMBS.DB"]


@pytest.fixture
def console(server, folder):
    listed(server.client(), folder, "a/cat.jpg", "a/.profile", "only/.DS_Store", *SYSTEM)
    with signed_in(server) as console:
        yield console


def rows(page):
    return re.findall(r'<tr data-(?:key|folder)="([^"]*)"', page)


def test_folder_hides_and_counts_system_files_until_asked(console, folder):
    path = f"/buckets/{folder.name}"
    for view in ("list", "grid"):
        page = console.get(path, prefix="a/", view=view)
        assert rows(page) == ["a/.profile", "a/cat.jpg"]
        assert "4 system files are hidden" in page
    assert console.client.get(f"{path}/entries?prefix=a/").json() == {"folder": [], "key": rows(page)}
    page = console.get(path, prefix="only/")
    assert "1 system file is hidden" in page
    assert "is empty" not in page
    assert rows(console.get(path, prefix="a/@eaDir/")) == ["a/@eaDir/cat.jpg/"]
    assert len(rows(console.get(path, prefix="a/", system="show"))) == 6
    assert rows(console.get(path, prefix="only/")) == ["only/.DS_Store"]
    assert rows(console.get(path, prefix="only/", system="hide")) == []


def test_search_hides_and_counts_system_files(console, folder):
    path = f"/buckets/{folder.name}/search"
    page = console.get(path, text="cat")
    assert rows(page) == ["a/cat.jpg"]
    assert "2 system files are" in page
    part = console.client.get(f"{path}?text=cat", headers={"accept": "application/json"}).json()
    assert rows(part["rows"]) == ["a/cat.jpg"]
    assert part["hidden"] == 2
    assert "No name matches" not in console.get(path, text="DS_Store")
    assert len(rows(console.get(path, text="cat", system="show"))) == 3


def test_archive_and_deletion_of_a_folder_include_system_files(console, folder):
    path = f"/buckets/{folder.name}"
    archive = zipfile.ZipFile(io.BytesIO(console.client.get(f"{path}/archive?prefix=a/").content))
    assert len(archive.namelist()) == 6
    assert "6 objects (4 hidden)" in console.post(f"{path}/delete", folder="a/", ask="1")


@pytest.mark.anyio
async def test_unsorted_folder_skips_pages_with_only_system_files():
    async def list_objects(bucket, prefix, delimiter, after, limit):
        keys = {"": ["._a", "._b"], "._b": ["._c", "a"]}[after]
        return Page(objects=[Object(key=key) for key in keys], folders=[], following=keys[-1])

    visitor = SimpleNamespace(client=SimpleNamespace(list_objects=list_objects))
    page = await _unsorted_page(visitor, "photos", "", "", "", hides=True)
    assert [each.key for each in page.objects] == ["a"]
    assert page.system_files == 3
    assert page.following == "a"
