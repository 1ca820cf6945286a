"""Names of files on a local disk."""

import pytest
from bleepstore_console.folders.local_names import LocalNames
from hypothesis import given
from hypothesis import strategies as st


@pytest.mark.parametrize(
    ("key", "path"),
    [
        ("a/b.txt", "a/b.txt"),
        ("ü 1+1.txt", "ü 1+1.txt"),
        ('a<b>:"c\\|?*\n.txt', "a_b___c_____.txt"),
        ("con", "_con"),
        ("LPT1.txt", "_LPT1.txt"),
        ("console", "console"),
        ("ends with a dot.", "ends with a dot_"),
        ("a/../../b", "a/._/._/b"),
        ("a//b", "a/_/b"),
        ("ü" * 200 + ".txt", "ü" * 118 + ".txt"),
    ],
)
def test_path_of_key(key, path):
    assert LocalNames().file(key) == path


def test_equal_names_get_numbers():
    names = LocalNames()
    keys = ["a.txt", "A.txt", "a (1).txt", "A.TXT", "b", "b/c", "b/d", "B/c", "e\u0301", "\u00e9"]
    assert [names.file(key) for key in keys] == [
        *("a.txt", "A (1).txt", "a (1) (1).txt", "A (2).TXT"),
        *("b", "b (1)/c", "b (1)/d", "B (2)/c", "e\u0301", "\u00e9 (1)"),
    ]


@given(st.lists(st.text(st.sampled_from("aA./\\ :é1()"), min_size=1, max_size=8), unique=True))
def test_paths_are_safe_and_different(keys):
    names = LocalNames()
    paths = [names.file(key) for key in keys]
    assert len({path.casefold() for path in paths}) == len(paths)
    for path in paths:
        assert not path.startswith("/")
        assert not {"", ".", ".."} & set(path.split("/"))
