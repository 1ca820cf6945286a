"""The setting ``buckets`` in a file and in a variable."""

import pytest
from bleepstore.config.schema_and_sample import show
from bleepstore.settings import BucketSettings, ConfigError, Duration

TEXT = """
buckets:
  - backups
  - logs:public-read
  - images: {public: read, cors: "*"}
  - uploads: {cors: ["https://shop.example"], quota: 50GiB, max_objects: 7}
  - photos: {keep_deleted: 30d}
"""
BUCKETS = (
    "backups",
    BucketSettings(name="logs", public="read"),
    BucketSettings(name="images", public="read", cors=("*",)),
    BucketSettings(name="uploads", cors=("https://shop.example",), quota=50 << 30, max_objects=7),
    BucketSettings(name="photos", keep_deleted=Duration(30 * Duration.UNITS["d"])),
)


def test_buckets_have_settings_in_a_file(load_text):
    settings = load_text(TEXT).settings
    assert settings.buckets == BUCKETS
    assert load_text(show(settings).replace("null", "")).settings.buckets == BUCKETS


def test_buckets_variable_sets_names_and_public_access(load_text):
    loaded = load_text(environ={"BLEEPSTORE_BUCKETS": "backups,logs:public-read"})
    assert loaded.settings.buckets == BUCKETS[:2]


@pytest.mark.parametrize(
    ("item", "message"),
    [
        ("logs:public", 'expected NAME or NAME:public-read, found "logs:public"'),
        ("{images: {cors: shop.example/}}", "cors: 'shop.example/' is not an origin"),
        ("{images: {quota: 5 apples}}", "such as 50GiB"),
        ("{images: {quota: -5}}", "expected a number of bytes"),
        ("{images: {keep_deleted: 36h}}", "keep_deleted: expected 1d to 36500d, found 36h"),
        ("{images: {keep_deleted: 0d}}", "keep_deleted: expected 1d to 36500d, found 0d"),
        ("{images: {keep_deleted: 30}}", "such as 10s"),
        ("{images: {publik: read}}", "unknown key, did you mean public?"),
        ("{images: , other: }", "expected NAME or {NAME: {public: read}}, found"),
        ("{Images: {public: read}}", "'Images' is not a valid bucket name"),
    ],
)
def test_invalid_bucket_is_reported_with_its_line(load_text, item, message):
    with pytest.raises(ConfigError) as caught:
        load_text(f"buckets:\n  - {item}")
    assert str(caught.value).startswith("c.yaml:2: buckets[0]")
    assert message in str(caught.value)
