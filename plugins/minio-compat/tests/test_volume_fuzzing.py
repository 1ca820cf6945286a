"""A changed `xl.meta` gives the original versions or a reported problem, and never another exception."""

import random
from contextlib import suppress
from dataclasses import replace

import msgpack
import pytest
from bleepstore_minio_compat.volume.format import Problem, UnreadableError, Volume, xl_meta
from bleepstore_minio_compat.volume.format.bucket_metadata import parse_bucket
from bleepstore_minio_compat.volume.format.records import Location
from bleepstore_minio_compat.volume.format.version_bodies import parse_versions

from .recorded_volumes import LATEST, content_or_problem, extract, packed, unpacked

SEED = 20250120
OBJECTS = (
    ("2023-08-23", "plain/metadata-replaced"),
    ("2024-02-06", "versioned/null-marker"),
    ("2024-12-18", "locked/compliance"),
    ("2025-01-20", "plain/parts/composite"),
    ("upgraded", "versioned/null-first"),
)
REMOVED = object()
VALUES = (
    *(REMOVED, None, True, 0, 1, 2, 3, 4, 7, -1, 10_001, 2**63 - 1, 2**64 - 1, -(2**63), 1.0),
    *("", "..", "a\0b", "9999-12-31T23:59:59-23:59", "%ff=%ff", b"", b"\xff" * 4, b"\xff" * 16, b"\0" * 16),
    *(
        [],
        [1, 1],
        [-1],
        [2**63 - 1],
        [[]],
        {},
        {"a": 1},
        {b"a": b"b"},
        {1: 2},
        msgpack.ExtType(5, b"\x7f" * 12),
    ),
)


class Sample:
    def __init__(self, root, path):
        self.volume = Volume(root)
        self.folder = tuple(path.split("/"))
        self.data = (root / path / "xl.meta").read_bytes()
        self.original = self.outcomes(self.data)
        assert all(isinstance(outcome, tuple) for outcome in self.original)

    def outcomes(self, data):
        """Each version's problem, or the version and its content. ``None`` if the file is refused."""
        try:
            versions = parse_versions(data, self.folder)
        except UnreadableError:
            return None
        contents = (content_or_problem(self.volume, version) for version in versions)
        return [
            content if isinstance(content, Problem) else (replace(version, location=Location()), content)
            for version, content in zip(versions, contents, strict=True)
        ]

    def assert_original_or_reported(self, data, *, only_content=False):
        outcomes = self.outcomes(data)
        if outcomes is None:
            return
        for outcome, original in zip(outcomes, self.original, strict=True):
            if not isinstance(outcome, Problem):
                assert outcome[1] == original[1]
                assert only_content or outcome[0] == original[0]


@pytest.fixture(scope="module", params=OBJECTS, ids=lambda param: param[0])
def sample(request, tmp_path_factory):
    release, path = request.param
    return Sample(extract(release, tmp_path_factory.mktemp("sample"), f"volume/{path}"), path)


def flipped(data, bit):
    changed = bytearray(data)
    changed[bit // 8] ^= 1 << bit % 8
    return bytes(changed)


def paths(value, path=()):
    """The path of each value in nested lists and maps."""
    if isinstance(value, dict | list):
        for key in value if isinstance(value, dict) else range(len(value)):
            yield (*path, key)
            yield from paths(value[key], (*path, key))


def with_value(document, path, value):
    changed = document.copy()
    if len(path) > 1:
        changed[path[0]] = with_value(document[path[0]], path[1:], value)
    elif value is REMOVED:
        del changed[path[0]]
    else:
        changed[path[0]] = value
    return changed


def test_every_truncation_is_harmless_or_reported(sample):
    for size in range(len(sample.data)):
        sample.assert_original_or_reported(sample.data[:size])


@pytest.mark.full
def test_every_flipped_bit_is_harmless_or_reported(sample):
    for bit in range(len(sample.data) * 8):
        sample.assert_original_or_reported(flipped(sample.data, bit))


def test_overwritten_ranges_are_harmless_or_reported(sample):
    generator = random.Random(SEED)
    for _ in range(1000):
        start = generator.randrange(len(sample.data))
        inserted = generator.choice([generator.randbytes, bytes])(generator.randrange(40))
        end = start + generator.choice([0, len(inserted), generator.randrange(40)])
        sample.assert_original_or_reported(sample.data[:start] + inserted + sample.data[end:])


@pytest.mark.full
def test_changed_values_with_valid_checksum_are_harmless_or_reported(sample):
    document = unpacked(sample.data)
    assert sample.outcomes(packed(document)) == sample.original
    for path in paths(document):
        if len(path) < {"start": 2, "versions": 3, "inline": 1}[path[0]] or path == ("inline",):
            continue
        for value in VALUES:
            # Only the checksum protects the headers and the client's checksum, and it is valid here.
            only_content = "MetaUsr" in path or "MetaSys" in path
            changed = packed(with_value(document, path, value))
            sample.assert_original_or_reported(changed, only_content=only_content)


def test_flipped_bits_with_valid_checksum_never_change_the_content(sample):
    end = 13 + int.from_bytes(sample.data[9:13])
    generator = random.Random(SEED)
    for _ in range(1000):
        versions = flipped(sample.data[13:end], generator.randrange((end - 13) * 8))
        checksum = xl_meta.checksum(versions).to_bytes(4)
        changed = sample.data[:13] + versions + b"\xce" + checksum + sample.data[end + 5 :]
        sample.assert_original_or_reported(changed, only_content=True)


def test_changed_bucket_metadata_raises_no_other_error(tmp_path):
    path = ".minio.sys/buckets/settings/.metadata.bin/xl.meta"
    data = unpacked((extract(LATEST, tmp_path, f"volume/{path}") / path).read_bytes())["inline"]["null"][32:]
    for size in range(len(data)):
        with pytest.raises(UnreadableError):
            parse_bucket("settings", data[:size])
    fields = msgpack.unpackb(data[4:])
    for name in fields:
        for value in VALUES:
            with suppress(UnreadableError):
                parse_bucket("settings", data[:4] + msgpack.packb(with_value(fields, (name,), value)))
