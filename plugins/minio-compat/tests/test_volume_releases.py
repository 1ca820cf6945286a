"""The reader on volumes that four releases of MinIO wrote, compared with the answers of those servers."""

import base64
import hashlib
import json
import zlib
from datetime import datetime, timedelta

import pytest
from bleepstore_minio_compat.volume.format import Checksum, Part, Reason, Retention, UnreadableError, Volume

from .recorded_volumes import LATEST, RELEASES, content_or_problem, extract, objects_by_key
from .volume_contents import MIB, ODD_KEYS, UNTIL, UUID_KEY, content

HEADERS = (
    "content-type",
    "content-encoding",
    "content-language",
    "content-disposition",
    "cache-control",
    "expires",
)


@pytest.fixture(scope="module", params=RELEASES)
def volume(request, tmp_path_factory):
    return Volume.open(extract(request.param, tmp_path_factory.mktemp("recorded")))


def only_version(volume, bucket, key):
    (version,) = objects_by_key(volume, bucket)[key].versions
    return version


def assert_same(volume, version, answer):
    assert version.problem is None
    assert (version.id or "null") == answer["id"]
    assert abs(version.modified - datetime.fromisoformat(answer["time"])) < timedelta(milliseconds=1)
    assert version.delete_marker == ("headers" not in answer)
    if version.delete_marker:
        return
    headers = answer["headers"]
    assert hashlib.sha256(b"".join(volume.read(version))).hexdigest() == answer["sha256"]
    assert f'"{version.etag}"' == headers["etag"]
    assert str(version.size) == headers["content-length"]
    assert version.headers == {name: headers[name] for name in HEADERS if name in headers}
    metadata = {name.removeprefix("x-amz-meta-"): headers[name] for name in headers if "-meta-" in name}
    assert version.metadata == metadata
    assert version.tags == answer["tags"]
    assert version.storage_class == headers.get("x-amz-storage-class", "STANDARD")
    assert version.legal_hold == (headers.get("x-amz-object-lock-legal-hold") == "ON")
    mode = headers.get("x-amz-object-lock-mode")
    assert version.retention == (Retention(mode, UNTIL) if mode else None)


def test_versions_equal_the_answers_of_minio(volume):
    answers = json.loads((volume.root.parent / "answers.json").read_text())
    assert len(answers) == 5
    for bucket, expected in answers.items():
        objects = objects_by_key(volume, bucket)
        # MinIO does not list keys below another key. Older releases list purged versions as delete markers.
        differing = {"parent/child", UUID_KEY, "purged", "purged-marker"}
        assert objects.keys() - differing == expected.keys() - differing
        for key in expected.keys() - differing:
            for version, answer in zip(objects[key].versions, expected[key], strict=True):
                assert_same(volume, version, answer)


def test_unusual_keys_have_their_content(volume):
    objects = objects_by_key(volume, "plain")
    for key in ("parent", "parent/child", UUID_KEY, "named/xl.meta", "named/xl.meta.bkp", *ODD_KEYS):
        assert content_or_problem(volume, objects[key].versions[0]) == key.encode()


def test_parts_keep_numbers_and_pieces_stay_within_them(volume):
    version = only_version(volume, "plain", "parts/gaps")
    assert version.multipart
    assert version.parts == (Part(2, 5 * MIB + 1), Part(7, 10))
    pieces = list(volume.read(version))
    assert list(map(len, pieces)) == [MIB] * 5 + [1, 10]
    assert b"".join(pieces) == content(5 * MIB + 1, 2) + content(10, 7)


def test_checksums_are_those_of_the_uploads(volume):
    def encoded(digest):
        return base64.b64encode(digest).decode()

    checksums = {key: stored.versions[0].checksum for key, stored in objects_by_key(volume, "plain").items()}
    assert checksums["checksums/CRC32"] == Checksum("CRC32", encoded(zlib.crc32(b"data").to_bytes(4)))
    assert checksums["checksums/SHA1"] == Checksum("SHA1", encoded(hashlib.sha1(b"data").digest()))
    composite = hashlib.sha256(hashlib.sha256(content(3, 1)).digest()).digest()
    assert checksums["parts/composite"] == Checksum("SHA256", encoded(composite) + "-1")
    assert checksums["parts/copy"] is None
    for key, (answer,) in json.loads((volume.root.parent / "answers.json").read_text())["plain"].items():
        for name, value in answer["headers"].items():
            algorithm = name.removeprefix("x-amz-checksum-").upper()
            if algorithm.startswith(("CRC", "SHA")) and key != "parts/copy":
                assert checksums[key] == Checksum(algorithm, value)


def test_purged_versions_are_left_out(volume):
    objects = objects_by_key(volume, "replicated")
    assert "purged" not in objects
    assert [version.delete_marker for version in objects["purged-marker"].versions] == [False]
    assert objects_by_key(volume, "tiered").keys() == {"moved", "restored"}


def test_replicas_are_readable(volume):
    replica = Volume.open(volume.root.parent / "replica")
    assert content_or_problem(replica, only_version(replica, "replicated", "parts")) == content(3, 1)
    assert content_or_problem(replica, only_version(replica, "replicated", "small")) == b"data"


@pytest.mark.parametrize(
    ("bucket", "key", "reason", "detail"),
    [
        ("unreadable", "sse-s3", Reason.ENCRYPTED, "SSE-S3"),
        ("unreadable", "sse-kms", Reason.ENCRYPTED, "SSE-KMS"),
        ("unreadable", "sse-c", Reason.ENCRYPTED, "SSE-C"),
        ("unreadable", "text.squeezed", Reason.COMPRESSED, "compressed"),
        ("tiered", "moved", Reason.TIERED, "COLD"),
        ("tiered", "restored", Reason.TIERED, "COLD"),
    ],
)
def test_transformed_data_is_reported(volume, bucket, key, reason, detail):
    version = only_version(volume, bucket, key)
    assert version.problem.reason == reason
    assert detail in version.problem.detail
    assert content_or_problem(volume, version) == version.problem


def test_random_etag_is_not_verifiable(tmp_path):
    volume = Volume(extract(LATEST, tmp_path, "volume/unreadable"))
    problem = content_or_problem(volume, only_version(volume, "unreadable", "no-compat"))
    assert problem.reason == Reason.NOT_VERIFIABLE
    assert "--no-compat" in problem.detail


def test_drive_of_several_is_refused(volume):
    drive = volume.root.parent / "drive-of-four"
    with pytest.raises(UnreadableError, match=r"several drives: .* 4 drives"):
        Volume.open(drive)
    assert only_version(Volume(drive), "plain", "small").problem.reason == Reason.SEVERAL_DRIVES


def test_buckets_have_their_settings(volume):
    buckets = {name: volume.bucket(name) for name in volume.bucket_names()}
    assert " ".join(buckets) == "from-mkdir locked plain replicated settings tiered unreadable versioned"
    assert not any(bucket.problem for bucket in buckets.values())
    assert buckets["from-mkdir"].created is None
    assert buckets["plain"].settings == {}
    age = only_version(volume, "plain", "empty").modified - buckets["plain"].created
    assert timedelta(0) < age < timedelta(minutes=1)
    expected = {
        "policy": b'"arn:aws:s3:::settings/*"',
        "versioning": b"<Status>Enabled</Status>",
        "object-lock": b"<Days>3</Days>",
        "lifecycle": b"<Prefix>logs/</Prefix>",
        "tagging": b"<Key>team</Key>",
        "encryption": b"AES256",
        "notification": b"<NotificationConfiguration",
        "quota": b'"quota":1073741824',
    }
    assert buckets["settings"].settings.keys() == expected.keys()
    for name, fragment in expected.items():
        assert fragment in buckets["settings"].settings[name]
    assert b"Suspended" in buckets["versioned"].settings["versioning"]
    assert buckets["replicated"].settings.keys() == {"versioning", "replication"}


def test_unfinished_uploads_are_counted(volume):
    assert volume.unfinished_uploads() == 2
    assert Volume(volume.root.parent / "replica").unfinished_uploads() == 0
