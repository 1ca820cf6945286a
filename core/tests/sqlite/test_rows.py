"""Records that are read from rows are created without their ``__init__``, and must have all fields."""

import pytest
from bleepstore.metadata import Attributes, Checksum, Encryption, ObjectProperties, ObjectRecord
from bleepstore.sqlite.rows import dump_properties, object_record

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
