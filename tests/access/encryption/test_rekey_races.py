"""Requests that run while their objects are rekeyed: they get the right bytes and no error."""

from __future__ import annotations

import itertools
import random
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from tests.faults.durability.blob_files import swept
from tests.support.encryption import ARN, MODES, encrypting_server, key_file
from tests.support.runs.chance import rounds
from tests.support.server import ServerProcess
from tests.support.stored_versions import (
    BUCKET,
    SMALL_BLOBS,
    SMALL_PARTS,
    Command,
    Version,
    check_versions,
    client,
    write,
)
from tests.support.waiting import wait_for

CHANCE = random.Random(0)
ROUNDS = rounds(2, 4)
REKEY_AFTER_LOAD = """
from bleepstore.s3 import pipeline

def with_rekey(load, record_of):
    async def load_and_rekey(x):
        await load(x)
        if "x-rekey" in x.headers and (record := record_of(x)) is not None:
            await x.services.objects.keyring.rotate()
            await x.services.objects.rekey(x.bucket, record, record.properties.attributes.encryption)
    return load_and_rekey

pipeline.load = with_rekey(pipeline.load, lambda x: x.object)
pipeline.load_source = with_rekey(pipeline.load_source, lambda x: x.source.object)
"""
"""A prelude: with the header ``x-rekey``, the object is rekeyed after the request has loaded its record."""


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ServerProcess]:
    folder = tmp_path_factory.mktemp("races")
    encryption = {"root_key_file": str(key_file(folder / "root.key"))}
    server = encrypting_server(folder / "server", workers=2, encryption=encryption, upkeep={"interval": 1})
    server.prelude = SMALL_PARTS + SMALL_BLOBS + REKEY_AFTER_LOAD
    try:
        server.start().s3.create_bucket(Bucket=BUCKET)
        yield server
    finally:
        server.kill()


def read_whole(s3: Any, version: Version) -> None:
    check_versions(s3, [version])


def read_range(s3: Any, version: Version) -> None:
    first, last = sorted(CHANCE.sample(range(len(version.body)), 2))
    data = s3.get_object(**version.address, Range=f"bytes={first}-{last}")["Body"].read()
    assert data == version.body[first : last + 1], (first, last)


def read_part(s3: Any, version: Version) -> None:
    number = CHANCE.randrange(len(version.parts))
    assert s3.get_object(**version.address, PartNumber=number + 1)["Body"].read() == version.parts[number]


def read_attributes(s3: Any, version: Version) -> None:
    reply = s3.get_object_attributes(**version.address, ObjectAttributes=["ObjectParts", "ObjectSize"])
    sizes = [part["Size"] for part in reply.get("ObjectParts", {}).get("Parts", ())] or [reply["ObjectSize"]]
    assert sizes == [len(part) for part in version.parts]


def copy(s3: Any, version: Version, plain_s3: Any = None) -> None:
    at = {"Bucket": BUCKET, "Key": f"copy-{threading.get_ident()}"}
    s3.copy_object(**at, CopySource=f"{BUCKET}/{version.key}", **MODES[CHANCE.choice(("s3", "kms"))])
    assert (plain_s3 or s3).get_object(**at)["Body"].read() == version.body


def copy_part(s3: Any, version: Version, plain_s3: Any = None) -> None:
    at = {"Bucket": BUCKET, "Key": f"copy-{threading.get_ident()}"}
    other = plain_s3 or s3
    upload = {**at, "UploadId": other.create_multipart_upload(**at, **MODES[version.mode])["UploadId"]}
    source = {"CopySource": f"{BUCKET}/{version.key}", "CopySourceRange": f"bytes=5-{len(version.body) - 2}"}
    etag = s3.upload_part_copy(**upload, PartNumber=1, **source)["CopyPartResult"]["ETag"]
    other.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    assert other.get_object(**at)["Body"].read() == version.body[5:-1]


READS = (read_whole, read_range, read_part, read_attributes)
COPIES = (copy, copy_part)


@pytest.mark.parametrize("shape", ["inline", "file", "parts"])
def test_request_with_the_record_from_before_a_rekey_gets_the_object(
    server: ServerProcess, shape: str
) -> None:
    version = write(server.s3, f"stale-{shape}", "s3", shape)
    s3 = client(server)
    s3.meta.events.register("before-send.s3", lambda request, **_: request.headers.update({"x-rekey": "1"}))
    state = f"SELECT attributes FROM current WHERE key = CAST('{version.key}' AS BLOB)"
    for request in (*READS, *COPIES):
        before = server.rows(state)
        request(s3, version, *([server.s3] if request in COPIES else []))  # type: ignore[operator]
        assert server.rows(state) != before, "the object was not rekeyed"


def test_update_of_encryption_makes_several_blobs_of_a_large_object(server: ServerProcess) -> None:
    version = write(server.s3, "several", "s3", "file")
    encryption = {"SSEKMS": {"KMSKeyArn": f"{ARN}two"}}
    server.s3.update_object_encryption(Bucket=BUCKET, Key="several", ObjectEncryption=encryption)
    query = "SELECT length FROM segments JOIN current ON list = segments WHERE key = CAST('several' AS BLOB)"
    assert server.rows(f"{query} ORDER BY start") == [(100_000,), (33_120,)]
    across = server.read(BUCKET, "several", Range="bytes=99999-100000")
    assert across == version.body[99_999:100_001]
    for request in (*READS, *COPIES):
        request(server.s3, version)


@pytest.mark.full
def test_reads_copies_and_writes_during_rekey_succeed(server: ServerProcess) -> None:
    kinds = list(itertools.product(("s3", "kms"), ("inline", "file", "parts")))
    versions = [write(server.s3, f"kept-{mode}-{shape}", mode, shape) for mode, shape in kinds]
    written = {f"changed-{number}": None for number in range(4)}
    stop = threading.Event()

    def read(s3: Any) -> None:
        CHANCE.choice((*READS, *COPIES))(s3, CHANCE.choice(versions))  # type: ignore[operator]

    def overwrite(s3: Any) -> None:
        """A rekey must not bring back the bytes that it has read."""
        key = CHANCE.choice(list(written))
        if (version := written[key]) is not None:
            read_whole(s3, version)
        else:
            assert "Contents" not in s3.list_objects_v2(Bucket=BUCKET, Prefix=key)
        if CHANCE.random() < 0.3:
            s3.delete_object(Bucket=BUCKET, Key=key)
            written[key] = None
        else:
            written[key] = write(s3, key, *CHANCE.choice(kinds))  # type: ignore[assignment]

    def repeat(request: Callable[[Any], None], s3: Any) -> None:
        while not stop.is_set():
            request(s3)

    with ThreadPoolExecutor() as pool:
        clients = [pool.submit(repeat, request, client(server)) for request in (read, read, read, overwrite)]
        try:
            for _ in range(ROUNDS):
                Command(server, "key", "rotate").finish()
                *failures, summary = Command(server, "rekey", prelude=SMALL_BLOBS).finish(0, 1).splitlines()
                assert int(summary.split()[0]) >= len(versions), summary
                assert [line for line in failures if "rewritten" not in line] == []
        finally:
            stop.set()
    for one in clients:
        one.result()
    check_versions(server.s3, [*versions, *filter(None, written.values())])
    wait_for(lambda: swept(server.directory / "data"))
    Command(server, "scrub").finish()
    assert server.log_lines("Traceback") == []
