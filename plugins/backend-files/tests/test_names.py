"""Keys and paths, and the names that a scan skips."""

import os

import pytest
from bleepstore.storage import Unsupported
from bleepstore.storage.file_names import ESCAPED
from bleepstore_backend_files.names import FOLDER_OBJECT, escaped_key, path_of
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from tests.support.runs.chance import rounds

pytestmark = pytest.mark.anyio

PIECES = [
    "a",
    "A",
    "/",
    ".",
    "..",
    "-",
    "0",
    "%2F",
    "+",
    "\0",
    "é",
    "\uffff",
    "😀",
    "x" * 130,
    ESCAPED,
    FOLDER_OBJECT,
]
KEYS = st.lists(st.sampled_from(PIECES), min_size=1, max_size=6).map("".join)


@settings(max_examples=rounds(60, 2000))
@given(KEYS)
def test_key_is_restored_from_its_path(key):
    bucket, *segments = path_of(f"b/{key}")
    assert bucket == "b"
    assert all(0 < len(name.encode()) <= 255 and name not in (".", "..") for name in segments)
    assert not {"/", "\0"} & set("".join(segments))
    path = "/".join(segments)
    if segments[0] == ESCAPED:
        assert escaped_key(path) == key
    else:
        assert key == (path.removesuffix(FOLDER_OBJECT) if segments[-1] == FOLDER_OBJECT else path)


@pytest.mark.parametrize("path", ["a", "a%2f", "a%2F%2F+/b", "%FF%2F", "a%2F"])
def test_escaped_name_that_no_key_has_is_not_an_object(path):
    assert escaped_key(f"{ESCAPED}/{path}") is None


def test_bucket_cannot_lead_to_another_folder():
    for name in ("/key", "../key", "./key", ".bleepstore/store", "a\0/key"):
        with pytest.raises(Unsupported):
            path_of(name)


async def test_scan_has_the_order_of_the_bytes_of_keys(share):
    keys = [
        "a-",
        "a.b",
        "a/",
        "a//",
        "a/b/c",
        "a/b0",
        "a0",
        "/",
        "../x",
        "a/.bleepstore-tmp/x",
        "\uffff",
        "😀",
    ]
    for key in keys:
        await share.put(key)
    assert await share.scan() == sorted(keys, key=str.encode)


@pytest.mark.full
@settings(max_examples=50, suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow])
@given(st.sets(KEYS, max_size=8))
async def test_scan_finds_exactly_the_written_keys_in_order(share, keys):
    written = []
    for key in keys:
        try:
            await share.put(key, key.encode())
        except Unsupported:
            assert any(key.startswith(f"{other}/") or other.startswith(f"{key}/") for other in written)
        else:
            written.append(key)
    assert await share.scan() == sorted(written, key=str.encode)
    for key in written:
        assert await share.read(await share.blob(key)) == key.encode()
        await share.delete(key)


async def test_scan_names_what_it_skips_and_changes_nothing(share):
    share.write("good/file")
    share.write(".bleepstore-other")
    share.write(f"{ESCAPED}/plain")
    (share.bucket / "link").symlink_to(share.outside)
    os.mkfifo(share.bucket / "pipe")
    (share.root / "top").touch()

    def states():
        found = {path: path.lstat() for path in (share.root, *share.root.rglob("*"))}
        return {path: (state.st_mode, state.st_mtime_ns, state.st_ctime_ns) for path, state in found.items()}

    before = states()
    found = [*await share.backend.scan_buckets(), *await share.scan()]
    assert states() == before
    assert [entry for entry in found if isinstance(entry, str)] == ["b", "good/file"]
    skipped = {entry.path: entry.cause for entry in found if not isinstance(entry, str)}
    assert len(skipped) == 5
    assert "--as-bucket" in skipped["top"]
    assert "reserved name" in skipped["b/.bleepstore-other"]
    assert "escaped name" in skipped[f"b/{ESCAPED}/plain"]
    assert "symbolic link" in skipped["b/link"]
    assert "pipe" in skipped["b/pipe"]


async def test_name_that_is_not_utf8_is_skipped_and_keeps_its_bucket(share):
    try:
        share.write(os.fsdecode(b"caf\xe9"))
    except OSError:
        pytest.skip("the temporary folder does not support names that are not UTF-8")
    assert await share.scan() == [("unusable", r"b/caf\xe9", "the name is not UTF-8")]
    with pytest.raises(Unsupported, match=r"still contains b/caf\\xe9"):
        await share.backend.delete_bucket("b")


async def test_file_of_an_interrupted_rename_is_reported_as_a_file_of_the_user(share):
    share.write(".bleepstore-renamed-0123456789abcdef")
    (skipped,) = await share.scan()
    assert "a user's file" in skipped.cause
    assert skipped.cause.endswith("rename it instead of deleting it")
