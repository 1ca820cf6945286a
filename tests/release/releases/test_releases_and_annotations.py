"""Earlier releases open a store with renamed objects and websites, but not with annotations."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

from bleepstore.metadata.commands import ANNOTATION_LEVEL

from tests.support.releases.archives import FIRST, OTHERS, SETTINGS, archive_of, feature_level_of, unpack
from tests.support.releases.release_code import environment_of
from tests.support.releases.store_clients import client
from tests.support.replication import versioned_bucket
from tests.support.server import ServerProcess
from tests.support.shell import environment
from tests.support.waiting import PATIENCE

RELEASE = "e4efe20"
"""A release without these features."""


def test_release_opens_the_store_until_it_has_an_annotation(tmp_path: Path) -> None:
    code = environment_of(RELEASE, tmp_path / "code")
    folder = unpack(archive_of(RELEASE), tmp_path / "store", "data", "data.key")
    server = ServerProcess(folder, accounts=(FIRST, *OTHERS), settings=SETTINGS)
    database = folder / "data" / "metadata.db"
    level = feature_level_of(database)

    def scrub() -> subprocess.CompletedProcess[str]:
        command = [sys.executable, "-m", "bleepstore", "scrub", str(folder / "data")]
        return subprocess.run(
            command, env=environment() | code, capture_output=True, text=True, timeout=PATIENCE
        )

    try:
        s3 = client(server.start().url)
        bucket = versioned_bucket(s3)
        note = {"Bucket": bucket, "Key": "new", "AnnotationName": "note"}
        s3.put_bucket_website(Bucket=bucket, WebsiteConfiguration={"IndexDocument": {"Suffix": "new"}})
        s3.put_object(Bucket=bucket, Key="old", Body=bytes(100_000))
        s3.rename_object(Bucket=bucket, Key="new", RenameSource="old")
        s3.delete_object_annotation(**note)
        assert server.stop() == 0
        assert feature_level_of(database) == level
        opened = scrub()
        assert opened.returncode == 0, opened.stdout + opened.stderr

        client(server.start().url).put_object_annotation(**note, AnnotationPayload=b"text")
        assert server.stop() == 0
    finally:
        server.kill()
    refused = scrub()
    assert refused.returncode
    assert f"feature level {ANNOTATION_LEVEL}" in refused.stderr
