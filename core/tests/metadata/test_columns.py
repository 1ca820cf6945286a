"""The columns of a listing behave like a sequence of entries."""

import pytest
from bleepstore.metadata import ObjectEntry
from bleepstore.metadata.columns import ObjectColumns

ENTRIES = [
    ObjectEntry(
        key=key,
        size=1,
        etag="e",
        modified=2,
        owner="o",
        version=None,
        storage_class="STANDARD",
        checksum_algorithm=None,
        checksum_type=None,
    )
    for key in "abcde"
]


def columns_of(entries: list[ObjectEntry]) -> ObjectColumns:
    return ObjectColumns(list(zip(*entries, strict=True)))


def test_columns_are_a_sequence_of_entries():
    columns = columns_of(ENTRIES)
    assert list(columns) == ENTRIES
    assert columns == ENTRIES
    assert columns != ENTRIES[:4]
    assert len(columns) == 5
    assert columns[-1] == ENTRIES[-1]
    assert type(columns[0]) is ObjectEntry
    assert columns[1:3] == ENTRIES[1:3]
    assert ENTRIES[2] in columns
    with pytest.raises(IndexError):
        columns[5]


def test_joined_blocks_follow_each_other():
    blocks = [columns_of(ENTRIES[:2]), columns_of(ENTRIES[2:3]), columns_of(ENTRIES[3:])]
    assert ObjectColumns.joined(blocks) == ENTRIES
