"""Earlier releases open a store until it has replication rules or a replica."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest
from bleepstore.metadata.commands import REPLICATION_LEVEL

from tests.support.releases.archives import FIRST, OTHERS, SETTINGS, archive_of, feature_level_of, unpack
from tests.support.releases.release_code import environment_of
from tests.support.releases.store_clients import client
from tests.support.replication import put_rules, rule, versioned_bucket
from tests.support.server import ServerProcess
from tests.support.shell import environment
from tests.support.waiting import PATIENCE

RELEASE = "e4efe20"
"""A release without replication."""


@pytest.fixture(scope="module")
def code(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    return environment_of(RELEASE, tmp_path_factory.mktemp("code"))


def scrub(code: dict[str, str], server: ServerProcess) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "bleepstore", "scrub", str(server.directory / "data")]
    return subprocess.run(command, env=environment() | code, capture_output=True, text=True, timeout=PATIENCE)


@pytest.mark.parametrize("use", ["rule", "replica"])
def test_release_opens_the_store_until_it_uses_replication(
    code: dict[str, str], tmp_path: Path, use: str
) -> None:
    folder = unpack(archive_of(RELEASE), tmp_path / "store", "data", "data.key")
    server = ServerProcess(folder, accounts=(FIRST, *OTHERS), settings=SETTINGS)
    database = folder / "data" / "metadata.db"
    level = feature_level_of(database)
    try:
        s3 = client(server.start().url)
        source = versioned_bucket(s3)
        copy = versioned_bucket(s3)
        s3.put_object(Bucket=source, Key="a")
        s3.delete_object(Bucket=source, Key="a")
        s3.delete_bucket_replication(Bucket=source)
        assert server.stop() == 0
        assert feature_level_of(database) == level
        if use == "rule":  # once is enough
            opened = scrub(code, server)
            assert opened.returncode == 0, opened.stdout + opened.stderr

        s3 = client(server.start().url)
        if use == "rule":
            put_rules(s3, source, rule(copy))
        else:
            header = "x-amz-bleepstore-replica", f"{1:032x} 1000"
            s3.meta.events.register(
                "before-sign.s3", lambda request, **_: request.headers.add_header(*header)
            )
            assert s3.put_object(Bucket=copy, Key="a")["VersionId"] == f"{1:032x}"
        assert server.stop() == 0
    finally:
        server.kill()
    refused = scrub(code, server)
    assert refused.returncode
    assert f"feature level {REPLICATION_LEVEL}" in refused.stderr
