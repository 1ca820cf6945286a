from types import SimpleNamespace

import pytest
from bleepstore.metadata.iam_cache import IamCache


def test_entries_are_kept_until_iam_seq_changes_also_during_a_read():
    cache = IamCache()
    metadata = SimpleNamespace(iam_seq=1)
    entries = cache.entries(metadata)
    entries["early"] = 1
    assert cache.entries(metadata) == {"early": 1}
    metadata.iam_seq = 2
    assert cache.entries(metadata) == {}
    entries["late"] = 1
    assert cache.entries(metadata) == {}


@pytest.mark.parametrize(("iam_seq", "max_size"), [(None, 10), (1, 1)])
def test_cache_is_emptied_without_iam_seq_or_if_it_is_full(iam_seq, max_size):
    cache = IamCache(max_size)
    metadata = SimpleNamespace(iam_seq=iam_seq)
    cache.entries(metadata)["key"] = 1
    assert cache.entries(metadata) == {}
