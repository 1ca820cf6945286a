"""Rights for a prefix that no object has get a note, which offers the folder with a similar name."""

import asyncio
import subprocess

import pytest
from bleepstore.client import ClientError, Object, Page
from bleepstore.client._similar_folders import MAX_LISTINGS
from bleepstore.client.rights import MissingFolder, missing_folder

from tests.support.printed_keys import pair_in
from tests.support.query_calls import outcome

TYPED = "Zo\u00eb/"
OF_MAC = "Zoe\u0308/"


class Listings:
    """A bucket with pages of two entries."""

    def __init__(self, *keys, refused=()):
        self.keys = sorted(keys)
        self.refused = refused
        self.calls = 0

    async def list_objects(self, bucket, prefix, delimiter, after="", limit=2):
        self.calls += 1
        if prefix in self.refused:
            raise ClientError(403, "AccessDenied", "")
        inside = [key.removeprefix(prefix) for key in self.keys if key.startswith(prefix)]
        names = sorted({prefix + "".join(rest.partition("/")[:2]) for rest in inside})
        names = [name for name in names if name > after]
        return Page(
            objects=[Object(key=name) for name in names[:limit] if not name.endswith("/")],
            folders=[name for name in names[:limit] if name.endswith("/")],
            following=names[limit - 1] if len(names) > limit else "",
        )

    def similar(self, prefix):
        missing = asyncio.run(missing_folder(self, "lake", prefix))
        return missing and missing.similar


@pytest.mark.parametrize(
    ("keys", "prefix", "similar"),
    [
        ([f"{OF_MAC}a"], OF_MAC, None),
        ([f"{OF_MAC}a"], TYPED, (OF_MAC,)),
        ([f"{TYPED}a"], OF_MAC, (TYPED,)),
        ([f"{OF_MAC}a", "zoe/a"], TYPED, (OF_MAC, "zoe/")),
        ([f"Home/{OF_MAC}Café/a", "home/other/a"], "home/zoe/cafe/", (f"Home/{OF_MAC}Café/",)),
        ([f"{OF_MAC}a"], f"{TYPED}new/", (f"{OF_MAC}new/",)),
        ([f"{OF_MAC}a", f"{TYPED}a"], f"{TYPED}new/", ()),
        (["Zoey/a", "Zoe"], TYPED, ()),
        ([*map(str, range(100)), f"{OF_MAC}a"], TYPED, (OF_MAC,)),
    ],
)
def test_similar_folder_is_found_at_each_segment(keys, prefix, similar):
    assert Listings(*keys).similar(prefix) == similar


def test_search_uses_only_allowed_listings_and_is_bounded():
    assert Listings(f"{OF_MAC}a", refused=[TYPED]).similar(TYPED) is None
    assert Listings(f"home/{OF_MAC}a", refused=[""]).similar(f"home/{TYPED}") == (f"home/{OF_MAC}",)
    deep = Listings("A/" * 400)
    assert deep.similar("a/" * 400) is not None
    assert deep.calls <= MAX_LISTINGS


@pytest.mark.parametrize(
    ("typed", "similar", "words"),
    [
        (TYPED, OF_MAC, "Unicode form (Zoe<U+0308>/ instead of Zo<U+00EB>/)"),
        ("zoe/", "Zoe/", "case"),
        ("Zoe/", TYPED, "accents"),
        ("zoe/", OF_MAC, "case and accents (Zoe<U+0308>/ instead of zoe/)"),
        (TYPED.lower(), OF_MAC, "case and Unicode form (Zoe<U+0308>/ instead of zo<U+00EB>/)"),
    ],
)
def test_difference_is_named(typed, similar, words):
    assert MissingFolder(prefix=typed).difference(similar) == words


@pytest.mark.system
@pytest.mark.parametrize("action", ["add", "key", "session"])
def test_printed_command_gives_the_rights_for_the_similar_folder(run, s3, connect, bucket, name, action):
    key = f"it's 100%,/{OF_MAC}a"
    s3.put_object(Bucket=bucket, Key=key, Body=b"")
    if action == "key":
        run("add", name, "--rights", "read-only")
    arguments = ["--for", "2h"] if action == "session" else [name, "--expires", "2h"]
    code, _, notes = run(action, *arguments, "--rights", f"read-only:{bucket}/it's 100%\\,/{TYPED}")
    assert code == 0
    assert "no object has the prefix" in notes
    assert "Unicode form" in notes
    remedy = notes.rpartition("run: ")[2]
    assert remedy.isascii()
    script = f"bleepstore() {{ shift; printf '%s\\t' \"$@\"; echo; }}; {remedy}"
    lines = subprocess.run(["sh", "-c", script], capture_output=True, check=True).stdout.decode().splitlines()
    assert ("--for=2h" if action == "session" else "--expires=") in lines[-1]
    for line in lines:
        code, output, notes = run(*line.split("\t")[:-1])
        assert code == 0
        assert "no object" not in notes
    assert not outcome(connect("s3", pair_in(output)).get_object, Bucket=bucket, Key=key)


def test_rights_for_an_existing_folder_get_no_note(run, bucket, name):
    code, _, notes = run("add", name, "--rights", f"read-only:{bucket}/private,read-only:{bucket}/new/")
    assert code == 0
    assert notes.count("no object has") == 1
    assert f"prefix {bucket}/new/ yet" in notes
    assert "did you mean" not in notes


@pytest.mark.full
@pytest.mark.parametrize("prefix", [TYPED, "Zoe/"])
def test_note_for_a_name_with_accents_mentions_empty_folders(run, bucket, name, prefix):
    notes = run("add", name, "--rights", f"read-only:{bucket}/{prefix}")[2]
    assert ("an empty folder" in notes) == (prefix == TYPED)
