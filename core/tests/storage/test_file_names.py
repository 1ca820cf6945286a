"""File names can be converted back to keys, and never leave the folder of the bucket."""

import os
from pathlib import PurePosixPath

import pytest
from bleepstore.storage.file_names import ESCAPED, SEGMENT, escape_reason, escaped, key_of
from hypothesis import given
from hypothesis import strategies as st

KEYS = st.one_of(
    st.text(st.characters(exclude_categories=["Cs"]), min_size=1, max_size=340),
    st.text("./a%\\+\0", min_size=1, max_size=300),
    st.lists(st.sampled_from(["..", ".", "", "a", ESCAPED, "+", "~"]), min_size=2).map("/".join).filter(bool),
)


def path_of(key: str) -> str:
    return escaped(key) if escape_reason(key) else key


@given(KEYS)
def test_path_is_inside_the_folder_and_restores_the_key(key):
    path = path_of(key)
    segments = path.split("/")
    assert key_of(segments) == key
    assert not PurePosixPath(path).is_absolute()
    assert all(segment not in ("", ".", "..") and "\0" not in segment for segment in segments)
    assert all(len(os.fsencode(segment)) <= SEGMENT for segment in segments)


@given(KEYS, KEYS)
def test_escaped_paths_of_different_keys_never_conflict(key, other_key):
    if key != other_key:
        path = escaped(key)
        other_path = escaped(other_key)
        assert other_path != path
        assert not other_path.startswith(f"{path}/")


@pytest.mark.parametrize(
    "key", ["../../etc/passwd", "/etc/passwd", "a//b", "a/", "a/../b", ".", "..", "a/.", "\0", f"{ESCAPED}/x"]
)
def test_key_that_is_not_a_valid_path_is_escaped(key):
    assert escape_reason(key)
    assert escaped(key).startswith(f"{ESCAPED}/")


@pytest.mark.parametrize(
    "path",
    [
        f"{ESCAPED}/a%2f",
        f"{ESCAPED}/%FF",
        f"{ESCAPED}/a/b",
        ESCAPED,
        ".bleepstore-partial-1",
        f"{ESCAPED}/a+",
    ],
)
def test_files_of_the_export_itself_have_no_key(path):
    assert key_of(path.split("/")) is None
