import pytest
from bleepstore_features.shared.key_prefixes import common_prefix


@pytest.mark.parametrize(
    ("prefixes", "common"),
    [
        ([], ""),
        (["logs/"], "logs/"),
        (["logs/2026", "logs/"], "logs/"),
        (["logs/a", "logo", "logs/b"], "log"),
        (["logs/", ""], ""),
        (["b", "abc"], ""),
    ],
)
def test_common_prefix_ends_at_the_first_difference(prefixes, common):
    assert common_prefix(prefixes) == common
