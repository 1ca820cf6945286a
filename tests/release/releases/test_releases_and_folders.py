"""A state and a folder that 0.5 has written serve as before, also after the way back."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from tests.modes.folders.folder_server import folder_server, share_of, write
from tests.release.releases.fact_comparison import assert_unchanged
from tests.release.releases.snapshot_stores import RELEASE
from tests.release.releases.store_facts import Facts, ask
from tests.support.releases.archives import LAST_RELEASE, feature_level_of
from tests.support.releases.release_code import environment_of
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for

DOCS = {"Bucket": "docs"}
UPLOADS = {"small": b"small", "a/large": b"large" * 60_000, "a//escaped": b"escaped", "folder/": b""}
KEPT = sorted([*UPLOADS, "foreign.txt", "parts"])
EXCLUDED = "#recycle/old"
DESCRIPTION = {
    "ContentType": "text/x-price",
    "CacheControl": "max-age=60",
    "Metadata": {"mtime": "1"},
    "Tagging": "team=a",
    "ACL": "public-read",
}


def facts(server: ServerProcess, keys: list[str]) -> Facts:
    reads = ("get_object", "get_object_tagging", "get_object_acl")
    listed = {entry["Key"]: entry for entry in ask(server.s3, "list_objects_v2", **DOCS)["Contents"]}
    return {
        key: {"listed": listed[key], **{read: ask(server.s3, read, **DOCS, Key=key) for read in reads}}
        for key in keys
    }


def begin_upload(server: ServerProcess, key: str) -> Facts:
    """Returns the arguments that complete it."""
    which = {**DOCS, "Key": key}
    which["UploadId"] = server.s3.create_multipart_upload(**which, **DESCRIPTION)["UploadId"]
    etag = server.s3.upload_part(**which, PartNumber=1, Body=key.encode())["ETag"]
    return {**which, "MultipartUpload": {"Parts": [{"PartNumber": 1, "ETag": etag}]}}


def states(folder: Path) -> dict[Path, int]:
    return {path: path.stat().st_ctime_ns for path in folder.rglob("*") if path.is_file()}


@pytest.fixture
def server(tmp_path: Path):
    server = folder_server(tmp_path, code=environment_of(RELEASE, tmp_path / "code"))
    write(share_of(server) / "docs/foreign.txt")
    yield server.start()
    server.kill()


def test_state_and_folder_read_the_same_after_an_upgrade_and_the_way_back(
    server: ServerProcess, tmp_path: Path
) -> None:
    folder = share_of(server) / "docs"
    for key, content in {**UPLOADS, "edited": b"price=10", EXCLUDED: b"old"}.items():
        server.s3.put_object(**DOCS, Key=key, Body=content, **DESCRIPTION)
    server.s3.complete_multipart_upload(**begin_upload(server, "parts"))
    unfinished = begin_upload(server, "unfinished")
    before = facts(server, KEPT)
    hidden = facts(server, [EXCLUDED])
    assert server.stop() == 0
    (folder / "edited").write_bytes(b"price=99")
    os.utime(folder / "edited", (2e9, 2e9))
    # An event of a scan needs a new row.
    query = "SELECT key, seq FROM current WHERE CAST(key AS TEXT) != 'edited' ORDER BY key"
    level = feature_level_of(server.data / "metadata.db")
    rows = server.rows(query)
    files = states(folder)

    server.code = {}
    server.start()
    wait_for(lambda: server.log_lines("docs/#recycle"), "the first round")
    assert_unchanged(before, facts(server, KEPT), at_least=100)
    assert server.keys("docs") == sorted([*KEPT, "edited"])
    assert ask(server.s3, "get_object", **DOCS, Key=EXCLUDED)["status"] == 404
    edited = server.s3.get_object(**DOCS, Key="edited")
    assert edited["Body"].read() == b"price=99"
    assert edited["Metadata"] == {}
    assert server.tags("docs", "edited") == {}
    assert server.rows(query) == rows
    assert states(folder) == files
    server.s3.complete_multipart_upload(**unfinished)
    assert server.s3.head_object(**DOCS, Key="unfinished")["Metadata"] == DESCRIPTION["Metadata"]
    new = facts(server, ["unfinished"])
    assert server.stop() == 0
    assert feature_level_of(server.data / "metadata.db") == level

    server.code = environment_of(LAST_RELEASE, tmp_path / "last-release")
    server.start()
    assert_unchanged(before | new, facts(server, [*KEPT, "unfinished"]), at_least=100)

    # The row of the excluded file was kept, with its tags and its ACL.
    server.code = {}
    server.settings["storage"]["files"]["exclude"] = ["!#recycle"]
    server.restart()
    assert_unchanged(hidden, facts(server, [EXCLUDED]), at_least=20)
