"""Rows keep all fields of a version, and so do records, which are created without their ``__init__``."""

from types import MappingProxyType, SimpleNamespace

import pytest
from bleepstore.metadata import Attributes, Checksum, Encryption, ObjectProperties, ObjectRecord
from bleepstore.metadata.commands import CreateBucket
from bleepstore.sqlite.apply.key_versions import put_latest
from bleepstore.sqlite.apply.references import CurrentRow
from bleepstore.sqlite.rows import dump_attributes, dump_properties, object_record

FULL = Attributes(
    headers={"content-type": "text/plain"},
    metadata={"a": "b"},
    storage_class="GLACIER_IR",
    checksum=Checksum(algorithm="CRC32", value="AAAAAA==-2", type="COMPOSITE"),
    encryption=Encryption("AES256", 1),
)


@pytest.mark.parametrize("attributes", [Attributes(), FULL], ids=["defaults", "all fields"])
def test_object_record_equals_the_one_that_its_class_creates(attributes):
    properties = ObjectProperties(owner="owner", acl=b"acl", tags=b"a=b", attributes=attributes)
    row = (1, "ké".encode(), 2, "v", 3, "etag", 4, "blob", "token", 1, 5, 6, *dump_properties(properties))
    assert object_record(row, b"abc") == ObjectRecord(
        bucket=1,
        key="ké",
        seq=2,
        version="v",
        size=3,
        etag="etag",
        modified=4,
        properties=properties,
        blob="blob",
        token="token",
        inline=True,
        data=b"abc",
        segments=5,
        parts=6,
    )


def test_attributes_are_stored_as_compact_json_with_sorted_keys():
    attributes = Attributes(metadata=MappingProxyType({"z": 'é"\n', "a": ""}))
    assert dump_attributes(attributes) == r'[{},{"a":"","z":"é\"\n"},"STANDARD",null]'


@pytest.mark.parametrize(
    ("column", "value"), [("token", "t"), ("segments", 7), ("version", "v"), ("acl", b"a"), ("tags", b"")]
)
def test_new_version_with_one_optional_column_keeps_it(scripted, column, value):
    state = scripted.state
    bucket = state.apply(CreateBucket(id="1", at=0, name="bucket", owner="owner", region="region"))
    write = SimpleNamespace(id="2", at=0, bucket=bucket.id, key="key")
    row = CurrentRow(state.next(), etag="etag", size=0, modified=0)
    properties = ObjectProperties(owner="owner")
    if column in CurrentRow._fields:
        row = row._replace(**{column: value})
    else:
        setattr(properties, column, value)

    put_latest(state, write, row, properties, old=None)

    assert scripted.db.execute(f"SELECT {column} FROM current").fetchall() == [(value,)]
