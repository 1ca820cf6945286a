"""The cache of IAM entries is emptied when the IAM documents change."""

from types import SimpleNamespace

import pytest
from bleepstore.metadata.iam_cache import IamCache


def test_entries_are_kept_until_iam_seq_changes_even_during_a_read():
    cache = IamCache()
    metadata = SimpleNamespace(iam_seq=1)
    entries = cache.entries(metadata)
    entries["early"] = 1
    assert cache.entries(metadata) == {"early": 1}

    metadata.iam_seq = 2
    assert cache.entries(metadata) == {}

    # A read that began before the change stores its result now.
    entries["late"] = 1
    assert cache.entries(metadata) == {}


@pytest.mark.parametrize(
    ("iam_seq", "max_size"), [pytest.param(None, 10, id="no iam_seq"), pytest.param(1, 1, id="full")]
)
def test_cache_is_emptied_without_iam_seq_or_if_it_is_full(iam_seq, max_size):
    cache = IamCache(max_size)
    metadata = SimpleNamespace(iam_seq=iam_seq)
    cache.entries(metadata)["key"] = 1
    assert cache.entries(metadata) == {}
