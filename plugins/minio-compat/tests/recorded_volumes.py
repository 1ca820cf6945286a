"""The archives that `record_volumes.py` made, and a way to change an `xl.meta` with a valid checksum."""

import tarfile
from pathlib import Path

import msgpack
from bleepstore_minio_compat.volume.format import UnreadableError, xl_meta

RELEASES = ("2023-08-23", "2024-02-06", "2024-12-18", "2025-01-20", "upgraded")
LATEST = "2025-01-20"


def extract(release, directory, *prefixes):
    """Extracts the members that start with one of the prefixes, or all. Returns the directory `volume`."""
    with tarfile.open(Path(__file__).parent / "volumes" / f"{release}.tar.xz") as tar:
        wanted = (member for member in tar if member.name.startswith(prefixes or ""))
        tar.extraction_filter = getattr(tarfile, "data_filter", None)  # since Python 3.11.4
        tar.extractall(directory, wanted)
    return directory / "volume"


def objects_by_key(volume, bucket):
    listed = list(volume.objects(bucket))
    objects = {stored.key: stored for stored in listed}
    assert len(objects) == len(listed)
    return objects


def content_or_problem(volume, version):
    try:
        return b"".join(volume.read(version))
    except UnreadableError as error:
        return error.problem


def unpacked(data):
    """An `xl.meta` as `{"start": [numbers], "versions": [[header, body], ...], "inline": map}`."""
    versions, _, *inline = _values(data[8:])
    values = _values(versions)
    entries = [list(map(msgpack.unpackb, pair)) for pair in zip(values[3::2], values[4::2], strict=True)]
    return {"start": values[:3], "versions": entries, "inline": inline[1] if inline else {}}


def packed(document):
    versions = b"".join(map(msgpack.packb, document["start"]))
    for entry in document["versions"]:
        versions += b"".join(msgpack.packb(msgpack.packb(value)) for value in entry)
    values = (versions, xl_meta.checksum(versions), 1, document["inline"])
    return b"XL2 \x01\x00\x03\x00" + b"".join(map(msgpack.packb, values))


def _values(data):
    unpacker = msgpack.Unpacker()
    unpacker.feed(data)
    return list(unpacker)
