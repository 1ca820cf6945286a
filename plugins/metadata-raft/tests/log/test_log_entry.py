"""Encoding of log entries, for the feature levels of old and new clusters."""

import pytest
from bleepstore.metadata import Attributes, DataKey, Encryption, ObjectProperties
from bleepstore.metadata import commands as c
from bleepstore.metadata.codec import Undecodable
from bleepstore_metadata_raft.log.log_entry import PACKED_LEVEL, Entry, store_task_command
from hypothesis import given
from hypothesis import strategies as st

LEVELS = pytest.mark.parametrize("level", [PACKED_LEVEL - 1, PACKED_LEVEL])
COMMANDS = st.one_of(st.builds(cls) for cls in (c.CommitObject, c.CommitPart, c.DeleteObject, c.SetQuota))
NOTE = {"kind": "beat", "node": "one", "hash": b"\x00", "applied": 7, "others": ("two",), "left": None}


@LEVELS
@given(commands=st.lists(COMMANDS | st.builds(store_task_command, st.integers(1), COMMANDS), max_size=3))
def test_entry_is_read_as_it_was_written(level: int, commands: list[c.Command]) -> None:
    entry = Entry("writer", 1, tuple(commands), NOTE)
    data = entry.encode(level)
    assert Entry.decode(data) == entry
    assert Entry.decode(data).digest == entry.logged(data).digest


def test_packed_entry_keeps_all_fields_of_encryption() -> None:
    encryption = Encryption("aws:kms", 1, "key", True, "arn", "context", True, "salt", "check")
    properties = ObjectProperties(owner="o", attributes=Attributes(encryption=encryption))
    key = DataKey(id="key", kms_key="arn", generation=2, provider="local", provider_key="", wrapped=b"\xff")
    version = {"id": "1", "at": 1, "bucket": 1, "key": "k"}
    commands = (
        c.CommitObject(**version, etag="e", content=c.Content(size=0), properties=properties),
        c.PutDataKey(id="2", at=1, key=key),
        c.RekeyVersion(**version, seq=1, replaces=None, encryption=encryption, blobs=(("b", 1),), data=b"x"),
    )
    data = Entry("writer", 1, commands).encode(c.ENCRYPTION_LEVEL)
    assert b"data_key" in data, "CommitObject was not packed"
    assert Entry.decode(data).commands == commands


def test_packed_entries_are_not_written_below_their_feature_level() -> None:
    entry = Entry("writer", 1, (c.DeleteObject(id="1", at=1, bucket=1, key="k"),))
    assert entry.encode(PACKED_LEVEL - 1)[0] < entry.encode(PACKED_LEVEL)[0] == 3


@LEVELS
def test_command_with_value_of_wrong_type_can_be_decoded(level: int) -> None:
    entry = Entry("writer", 1, (c.DeleteObject(id="1", at=1, bucket=1, key=None),))  # type: ignore[arg-type]
    assert Entry.decode(entry.encode(level)) == entry


@pytest.mark.parametrize(
    "data", [b"", b"\x03", b"\x03\x94", b"\x03\xc0", b"\x09", Entry("w", 1).encode(4)[:-1]]
)
def test_invalid_bytes_are_not_decoded_as_entry(data: bytes) -> None:
    with pytest.raises(Undecodable):
        Entry.decode(data)


def test_entry_with_unknown_command_is_undecodable() -> None:
    entry = Entry("writer", 1, (c.DeleteObject(id="1", at=1, bucket=1, key="k"),))
    with pytest.raises(Undecodable):
        Entry.decode(entry.encode(PACKED_LEVEL).replace(b"DeleteObject", b"DeleteFuture"))
