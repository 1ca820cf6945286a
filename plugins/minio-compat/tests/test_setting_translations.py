"""The translation of stored settings. ``test_imported_settings.py`` gets them from the real MinIO."""

import json
import struct

import msgpack
import pytest
from bleepstore_minio_compat.imported_settings.source_dialect import MinioSource
from bleepstore_minio_compat.volume.volume_source import open_volume


def translate(setting, document):
    return MinioSource().translate(setting, document.encode(), is_active=True)


def bucket_with(root, **fields):
    folder = root / ".minio.sys/buckets/photos"
    folder.mkdir(parents=True)
    (root / "photos").mkdir()
    (root / ".minio.sys/format.json").write_text('{"format":"fs"}')
    fields |= {
        "Name": "photos",
        "Created": msgpack.ExtType(5, struct.pack(">qI", 1, 0)),
        "LockEnabled": False,
    }
    (folder / ".metadata.bin").write_bytes(b"\1\0\1\0" + msgpack.packb(fields))
    (bucket,) = open_volume(root).buckets()
    return bucket


def test_policy_keeps_its_id_and_loses_statements_for_users():
    public = {
        "Effect": "Allow",
        "Principal": {"AWS": ["*"]},
        "Action": ["s3:GetObject"],
        "NotResource": ["a"],
    }
    statements = [public | {"Resource": []}, public | {"Principal": {"AWS": ["alice"]}}]
    document, (difference,) = translate("policy", json.dumps({"ID": "site", "Statement": statements}))
    assert json.loads(document) == {"Version": "2012-10-17", "Id": "site", "Statement": [public]}
    assert "statement 2 for alice is omitted" in difference


def test_lifecycle_rules_keep_their_prefix_and_the_actions_of_s3():
    days = "<Expiration><Days>3</Days></Expiration>"
    markers = "<DelMarkerExpiration><Days>1</Days></DelMarkerExpiration>"
    rules = f"<Rule><Filter></Filter><Prefix>a&#13;</Prefix>{days}</Rule><Rule><ID>b</ID>{markers}</Rule>"
    document, (difference,) = translate("lifecycle", f"<L>{rules}<ExpiryUpdatedAt>1</ExpiryUpdatedAt></L>")
    assert document.decode() == f"<L><Rule><Filter><Prefix>a&#13;</Prefix></Filter>{days}</Rule></L>"
    assert difference.startswith("rule b: DelMarkerExpiration is omitted")


@pytest.mark.parametrize("document", ["<a", "[1]", '<?xml version="1.0" encoding="x"?><a/>'])
@pytest.mark.parametrize("setting", ["policy", "lifecycle"])
def test_malformed_document_is_left_to_the_store(setting, document):
    assert translate(setting, document) == (document.encode(), ())


@pytest.mark.parametrize(
    ("fields", "max_bytes", "omitted"),
    [
        ({"QuotaConfigJSON": b'{"quota":5,"size":0,"rate":0,"quotatype":"hard"}'}, 5, []),
        ({"QuotaConfigJSON": b'{"quota":5,"quotatype":"fifo"}'}, None, ["the quota of type 'fifo'"]),
        ({"QuotaConfigJSON": b'{"size":5,"rate":9}'}, 5, ["the limit 'rate' of its quota"]),
        ({"BucketTargetsConfigJSON": b'{"Targets":[{"endpoint":"a"}]}'}, None, ["replication targets"]),
        ({"BucketTargetsConfigJSON": b'{"Targets":null}'}, None, []),
    ],
)
def test_limits_and_targets_that_no_request_can_set_are_named(tmp_path, fields, max_bytes, omitted):
    bucket = bucket_with(tmp_path, **fields)
    assert bucket.max_bytes == max_bytes
    assert list(bucket.omitted) == omitted
